"""Reads a Store's write-ahead log, which has the most recent changes to its queues.

The log exists only while the Store is running, or after it was killed.
"""

from collections import defaultdict
from collections.abc import Collection
from contextlib import suppress

from forebay.msgstore.record import FILE_HEAD_SIZE
from forebay.msgstore.wal.files import MANIFEST, LogReader, decode_manifest, log_name
from forebay.msgstore.wal.records import Section
from forebay_spark.sources.data_directory import DataDirectory


class MessageLog:
    """The changes to the given queues that are recorded in a Store's write-ahead log.

    The constructor reads the log, and raises `FormatError` if it has a newer format.
    """

    def __init__(self, directory: DataDirectory, queues: Collection[str]) -> None:
        self.sections = defaultdict[str, list[Section]](list)
        self.bodies: set[bytes] = set()
        """The IDs of the message bodies in the write-ahead log. They may not be in a message file yet."""
        self._directory = directory
        self._offsets: dict[int, int] = {}
        listed = self._listed()
        self.damage = self._read(queues)
        missing = listed.intersection(self._listed()).difference(self._offsets)
        self.damage += [f"{log_name(number)} is missing" for number in sorted(missing)]

    def update_bodies(self) -> None:
        """Add to `bodies` the message bodies that a running Store has written to its log since the last read."""
        self._read(())

    def _listed(self) -> set[int]:
        try:
            return set(decode_manifest((self._directory.path / MANIFEST).read_bytes()))
        except FileNotFoundError:
            return set()

    def _read(self, queues: Collection[str]) -> list[str]:
        """Read what was added to the write-ahead log since the last call, and describe any damage found in it."""
        damage = []
        for number in self._directory.log_numbers:
            with suppress(FileNotFoundError), self._directory.open(self._directory.path / log_name(number)) as file:
                reader = LogReader(file, self._offsets.get(number, FILE_HEAD_SIZE))
                for _, commit in reader.commits():
                    self.bodies.update(put.id for put in commit.bodies)
                    for section in commit.sections:
                        if section.directory in queues:
                            self.sections[section.directory].append(section)
                self._offsets[number] = reader.offset
                damage += [found.describe() for found in reader.damages if not found.torn]
        return damage
