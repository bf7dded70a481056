"""Unpacks tar files on every supported version of Python."""

import tarfile
from pathlib import Path


def extract_all(archive: tarfile.TarFile, directory: Path) -> None:
    """Extract with the `data` filter, which Debian 12's Python lacks."""
    archive.extraction_filter = getattr(tarfile, "data_filter", None)
    archive.extractall(directory)  # noqa: S202
