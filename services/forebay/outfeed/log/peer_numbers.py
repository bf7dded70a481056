"""Assigns each peer a small, stable number: its bit position in the feed log's bitmaps."""

import json
from collections.abc import Iterable

from forebay.feed_log_format.frames import VERSION
from forebay.msgstore.disk import Disk
from forebay.msgstore.errors import FormatError
from forebay.outfeed.errors import OutfeedError
from forebay.outfeed.log.disk_files import read_file, sync_names, write_fresh

NAME = "peers.json"
MAX_PEERS = 255 * 8
"""Maximum number of peers, since a record's bitmap has at most 255 bytes."""


class PeerNumbers:
    """Peer numbers by UID, persisted in a small file that is replaced atomically."""

    def __init__(self, disk: Disk, numbers: dict[str, int]) -> None:
        self._disk = disk
        self._numbers = numbers

    @classmethod
    def open(cls, disk: Disk) -> PeerNumbers:
        """Load the file, or start empty if it is missing.

        Raises `FormatError` if it is unreadable, because the bitmaps cannot be interpreted without it.
        """
        if not disk.exists(NAME):
            return cls(disk, {})
        try:
            content = json.loads(read_file(disk, NAME))
            version, numbers = content["version"], {str(uid): int(n) for uid, n in content["peers"].items()}
        except (ValueError, KeyError, TypeError, AttributeError) as error:
            raise FormatError(
                f"{NAME} is damaged ({error}): restore it, or remove it together with the feed log"
            ) from error
        if version != VERSION:
            raise FormatError(f"{NAME} has format version {version}; this release reads {VERSION}")
        return cls(disk, numbers)

    def __getitem__(self, uid: str) -> int:
        return self._numbers[uid]

    def __contains__(self, uid: str) -> bool:
        return uid in self._numbers

    def __len__(self) -> int:
        return len(self._numbers)

    def items(self) -> dict[str, int]:
        """Return a new dictionary that maps each peer's UID to its number in the feed log's bitmaps."""
        return dict(self._numbers)

    def add(self, uid: str) -> int:
        """Return a peer's number, durably assigning the lowest free one to a new peer."""
        self.add_all([uid])
        if uid not in self._numbers:
            raise OutfeedError(f"peer {uid}: the feed log supports at most {MAX_PEERS} peers; remove one first")
        return self._numbers[uid]

    def add_all(self, uids: Iterable[str]) -> None:
        """Assign numbers to new peers in one write, for as long as numbers are free."""
        taken = set(self._numbers.values())
        free = (number for number in range(MAX_PEERS) if number not in taken)
        new = dict(zip((uid for uid in uids if uid not in self._numbers), free, strict=False))
        if new:
            self._save({**self._numbers, **new})

    def remove(self, uid: str) -> None:
        """Durably free the number of a peer that needs no more articles."""
        self._save({other: number for other, number in self._numbers.items() if other != uid})

    def _save(self, numbers: dict[str, int]) -> None:
        write_fresh(self._disk, f"{NAME}.new", [json.dumps({"version": VERSION, "peers": numbers}, indent=2).encode()])
        self._disk.rename(f"{NAME}.new", NAME)
        sync_names(self._disk)
        self._numbers = numbers
