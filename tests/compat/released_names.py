"""The lists of released names, in lines of `compat.surface`.

`python.txt` and `cli.txt` have what the manual of the last release shows. `crd.txt` has the fields of all releases,
because Kubernetes drops a stored field that leaves its CRD. It has each line once, after the first version that had it.
"""

from collections.abc import Iterable
from pathlib import Path


def read_names(file: Path) -> dict[str, str]:
    """Return each line of `crd.txt` with the version of its first release."""
    rows = (row.split(" ", 1) for row in file.read_text().splitlines())
    return {line: version for version, line in rows}


def add_names(file: Path, version: str, lines: Iterable[str]) -> None:
    """Add the lines of a release that `crd.txt` does not have yet."""
    first_releases = dict.fromkeys(lines, version) | read_names(file)
    file.write_text("".join(f"{first_releases[line]} {line}\n" for line in sorted(first_releases)))


def write_names(file: Path, lines: Iterable[str]) -> None:
    """Replace a list with the lines of a release."""
    file.write_text("".join(f"{line}\n" for line in sorted(set(lines))))
