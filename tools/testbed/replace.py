"""`copy.replace` of Python 3.13, for older versions."""

import dataclasses
from typing import Any, TypeVar

from msgspec import Struct, structs

T = TypeVar("T")


def replace(value: T, **changes: Any) -> T:
    """A copy of a dataclass or a struct, with other values in some fields."""
    return (structs.replace if isinstance(value, Struct) else dataclasses.replace)(value, **changes)
