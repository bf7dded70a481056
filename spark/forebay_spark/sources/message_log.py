"""Reads the write-ahead log of a Store that is running or was killed. It has the newest changes of the queues."""

from collections import defaultdict
from collections.abc import Collection
from contextlib import suppress

from forebay.msgstore.record import FILE_HEAD_SIZE
from forebay.msgstore.wal.files import MANIFEST, LogReader, decode_manifest, log_name
from forebay.msgstore.wal.records import Section
from forebay_spark.sources.data_directory import DataDirectory


class MessageLog:
    """The log's sections of some queues, as they are when it is created. Raises `FormatError` for a newer format."""

    def __init__(self, directory: DataDirectory, queues: Collection[str]) -> None:
        self.sections = defaultdict[str, list[Section]](list)
        self.bodies: set[bytes] = set()
        """The IDs of the bodies in the log, which need not be in a message file."""
        self._directory = directory
        self._offsets: dict[int, int] = {}
        listed = self._listed()
        self.damage = self._read(queues)
        missing = listed.intersection(self._listed()).difference(self._offsets)
        self.damage += [f"{log_name(number)} is missing" for number in sorted(missing)]

    def update_bodies(self) -> None:
        """Include the bodies that a running Store has logged meanwhile."""
        self._read(())

    def _listed(self) -> set[int]:
        try:
            return set(decode_manifest((self._directory.path / MANIFEST).read_bytes()))
        except FileNotFoundError:
            return set()

    def _read(self, queues: Collection[str]) -> list[str]:
        """Read the new records, and return descriptions of the damage among them."""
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
                damage += [each.describe() for each in reader.damages if not each.torn]
        return damage
