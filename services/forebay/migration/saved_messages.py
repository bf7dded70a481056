"""Saves messages to disk during a broker migration, so that an interruption cannot lose them.

This is needed for a message that has reached its queue's delivery limit, because the source broker would discard it
instead of requeuing it. Its file is deleted once the target broker has confirmed the message.
"""

import json
import time
from collections import defaultdict
from contextlib import suppress
from hashlib import sha256
from pathlib import Path

from forebay.common.command_errors import CliError
from forebay.migration.directory import write_file

DIRECTORY = "unconfirmed-messages"


class SavedMessages:
    """Stores messages on disk during a migration, in one file for each message.

    A file's first line is the queue's name as a JSON string. The rest of the file is the serialized `Message`. The
    migration also uses this class, with another directory, to store the bindings that it has yet to declare.
    """

    def __init__(self, directory: Path, broker: str) -> None:
        """Index the message files that earlier migration runs saved for this broker. Raises `CliError`."""
        self.directory = directory
        self.files: dict[str, list[Path]] = defaultdict(list)
        """Maps each queue's name to the files of its saved messages, oldest first."""
        self._suffix = "." + sha256(broker.encode()).hexdigest()[:12]
        self._number = time.time_ns()
        for file in sorted(directory.glob(f"*{self._suffix}")):
            self.files[_read(file)[0]].append(file)

    def count(self, queue: str) -> int:
        """Return how many messages of a queue are saved."""
        return len(self.files.get(queue, ()))

    def add(self, queue: str, content: bytes) -> Path:
        """Write a serialized message to a new file, so that it survives a crash, and return the file.

        Raises `OSError`.
        """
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
        """Delete the file of a message that the target has confirmed."""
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
