"""Reports corrupt or missing data in a queue index to the data directory's `DamageLog`."""

from collections.abc import Collection, Sequence

from forebay.msgstore.damage_log import DamageLog

MAX_REMEMBERED = 65536
"""Maximum number of unreadable messages remembered. Beyond it, one that is read twice may be counted twice."""


class IndexDamage:
    """Reports the corrupt or missing data of one queue index to a `DamageLog`.

    Each report names the index's directory.
    """

    __slots__ = ("_counted", "_directory", "_log")

    def __init__(self, log: DamageLog | None, directory: str) -> None:
        self._log = log or DamageLog()
        self._directory = directory
        self._counted: set[int] = set()

    def add_messages(self, seqs: Collection[int], ids: Sequence[bytes] = ()) -> None:
        """Report that the messages with these sequence numbers cannot be read.

        A repeated report of a message marks the index as damaged again, but does not increase the count of unreadable
        messages.
        """
        if len(self._counted) > MAX_REMEMBERED:
            self._counted.clear()
        known = dict(zip(seqs, ids, strict=False))
        new = {seq: known.get(seq, b"") for seq in seqs if seq not in self._counted}
        self._counted.update(new)
        self._log.add_messages(self._directory, new)

    def add_places(self, places: Collection[str]) -> None:
        """Report damaged records that stay on disk, given a string that identifies each."""
        self._log.add_places(self._directory, places)

    def note_places(self, places: Collection[str]) -> None:
        """Mark damaged records as already counted, so that a later scan of their file does not count them again.

        `places` has one identifying string per record. Call this after their messages were reported as unreadable.
        """
        if places:
            self._log.add(self._directory, places=places)

    def forget(self, prefix: str) -> None:
        """Forget the known damage in files whose names begin with `prefix`, before they are replaced."""
        self._log.forget(prefix)

    def add_records(self, count: int) -> None:
        """Report damaged or missing records and files, if there are any."""
        if count:
            self._log.add(self._directory, records=count)
