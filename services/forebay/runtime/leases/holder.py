"""A service's identity as a lease holder, stored in its data directory so that it survives restarts."""

import secrets
from pathlib import Path

NAME = "holder"
ID_BYTES = 8


def holder(directory: Path) -> str:
    """Return the random ID under which the service that owns this data directory holds leases.

    The ID is stored in a file in the directory, which the caller must have locked. A new ID is created if the file is
    missing, or is empty after a power failure.
    """
    file = directory / NAME
    if file.exists() and (text := file.read_text()):
        return text
    text = secrets.token_hex(ID_BYTES)
    temporary = file.with_suffix(".new")
    temporary.write_text(text)
    temporary.replace(file)
    return text
