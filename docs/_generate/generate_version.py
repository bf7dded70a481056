"""Copy the version in pyproject.toml to the files that cannot read it from there."""

import re
import tomllib
from functools import partial
from pathlib import Path

from generated_page import main

ROOT = Path(__file__).parents[2]
VERSION = tomllib.loads((ROOT / "pyproject.toml").read_text())["project"]["version"]
IMAGE = r"/forebay(?:-spark)?:"
PREFIXES = {
    "services/pyproject.toml": r'^version = "',
    "services/forebay/__init__.py": r'^__version__ = "',
    "services/forebay/runtime/mixed_installation.py": r'^VERSION = "',
    "spark/pyproject.toml": r'^version = "|"forebay-client==',
    "uv.lock": r'^name = "forebay"\nversion = "',
    "charts/forebay/Chart.yaml": r'^version: |^appVersion: "',
    "docs/operations/compaction.md": IMAGE,
    "docs/operations/host.md": IMAGE,
    "docs/operations/installation.md": IMAGE,
    "docs/tour.md": IMAGE,
}
"""The text that precedes the version in each file."""


def with_version(path: Path, prefix: str) -> str:
    """Return the text of a file with the current version."""
    return re.sub(rf"({prefix})\d+\.\d+\.\d+", rf"\g<1>{VERSION}", path.read_text(), flags=re.MULTILINE)


if __name__ == "__main__":
    for name, prefix in PREFIXES.items():
        main(ROOT / name, partial(with_version, ROOT / name, prefix), Path(__file__), __doc__)
