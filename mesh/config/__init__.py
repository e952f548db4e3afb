"""One frozen dataclass per section of the configuration, read from TOML, the environment and -s.

Each mistake raises a `ConfigError` of one line, which names the key, its source and the expected value.
"""

from mesh.config.rule import MESH_PORT, Address
from mesh.config.secret import read_secrets
from mesh.config.section import Config
from mesh.config.settings import Settings
from mesh.config.source import changes, load
from mesh.config.worker import Inboxes, Worker

__all__ = ["MESH_PORT", "Address", "Config", "Inboxes", "Settings", "Worker", "changes", "load", "read_secrets"]
