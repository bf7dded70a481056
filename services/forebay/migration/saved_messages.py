"""Keeps on disk the messages that their broker would discard if a migration returned them."""

import json
import time
from collections import defaultdict
from contextlib import suppress
from hashlib import sha256
from pathlib import Path

from forebay.migration.directory import write_file
from forebay.util.command_errors import CliError

DIRECTORY = "unconfirmed-messages"


class SavedMessages:
    """One file for each message: a line with the queue's name in JSON, and then the serialized `Message`."""

    def __init__(self, directory: Path, broker: str) -> None:
        """Find what earlier runs have saved for the broker with this name. Raises `CliError`."""
        self.directory = directory
        self.files: dict[str, list[Path]] = defaultdict(list)
        """By queue, the oldest first."""
        self._suffix = "." + sha256(broker.encode()).hexdigest()[:12]
        self._number = time.time_ns()
        for file in sorted(directory.glob(f"*{self._suffix}")):
            self.files[_read(file)[0]].append(file)

    def count(self, queue: str) -> int:
        """Return how many messages of a queue are saved."""
        return len(self.files.get(queue, ()))

    def add(self, queue: str, content: bytes) -> Path:
        """Save a message so that it outlasts a kill, and return its file. Raises `OSError`."""
        self._number += 1
        file = self.directory / f"{self._number:020}{self._suffix}"
        self.directory.mkdir(mode=0o700, exist_ok=True)
        write_file(file, json.dumps(queue).encode() + b"\n" + content, is_private=True)
        self.files[queue].append(file)
        return file

    def read(self, file: Path) -> bytes:
        """Return a serialized message. Raises `CliError`."""
        return _read(file)[1]

    def remove(self, queue: str, file: Path) -> None:
        """Forget a message that the Store has confirmed."""
        file.unlink(missing_ok=True)
        self.files[queue].remove(file)
        with suppress(OSError):  # It has other files.
            self.directory.rmdir()


def _read(file: Path) -> tuple[str, bytes]:
    try:
        name, content = file.read_bytes().split(b"\n", 1)
        return str(json.loads(name)), content
    except (OSError, ValueError) as error:
        cause = error.strerror if isinstance(error, OSError) else "it is damaged"
        raise CliError(f"cannot read the saved message {file}: {cause}", "Restore it, or move it away.") from None
