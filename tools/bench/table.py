"""Tables of results."""

from collections.abc import Iterable

from rich.console import Console
from rich.table import Table


def tell(title: str, columns: Iterable[str], rows: Iterable[Iterable[str]]) -> None:
    """Print a table of results, and before it each row as soon as it is known."""
    table, console = titled(title, *columns), Console()
    for row in rows:
        cells = list(row)
        table.add_row(*cells)
        console.print(*cells, style="dim", highlight=False)
    console.print(table)


def titled(title: str, *columns: str) -> Table:
    """An empty table. A name that begins with ">" marks a column of numbers."""
    table = Table(title=title)
    for column in columns:
        table.add_column(column.lstrip(">"), justify="right" if column.startswith(">") else "left")
    return table
