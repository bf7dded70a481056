"""The lists of released Python names, commands and CRD fields.

A list has each distinct line of `compat.surface` once, after the first version that had it. A name whose signature
has changed therefore has several lines.
"""

from collections.abc import Iterable
from pathlib import Path


def read_names(file: Path) -> dict[str, str]:
    """Return each line of a list with the version of its first release."""
    rows = (row.split(" ", 1) for row in file.read_text().splitlines())
    return {line: version for version, line in rows}


def add_names(file: Path, version: str, lines: Iterable[str]) -> None:
    """Add the lines of a release that a list does not have yet."""
    first_releases = dict.fromkeys(lines, version) | read_names(file)
    file.write_text("".join(f"{first_releases[line]} {line}\n" for line in sorted(first_releases)))
