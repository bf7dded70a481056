"""Reports the damage of one queue index."""

from collections.abc import Collection, Sequence

from forebay.msgstore.damage_log import DamageLog

MAX_REMEMBERED = 65536
"""Beyond this number, an unreadable message that is read twice may be counted twice."""


class IndexDamage:
    """Passes findings to a `DamageLog`, under the index's directory."""

    __slots__ = ("_counted", "_directory", "_log")

    def __init__(self, log: DamageLog | None, directory: str) -> None:
        self._log = log or DamageLog()
        self._directory = directory
        self._counted: set[int] = set()

    def add_messages(self, seqs: Collection[int], ids: Sequence[bytes] = ()) -> None:
        """Report unreadable messages. Those that were reported before are damage again, but are counted once."""
        if len(self._counted) > MAX_REMEMBERED:
            self._counted.clear()
        known = dict(zip(seqs, ids, strict=False))
        new = {seq: known.get(seq, b"") for seq in seqs if seq not in self._counted}
        self._counted.update(new)
        self._log.add_messages(self._directory, new)

    def add_places(self, places: Collection[str]) -> None:
        """See `DamageLog`."""
        self._log.add_places(self._directory, places)

    def note_places(self, places: Collection[str]) -> None:
        """Tell where the messages that were just reported are, so that no scan counts them again."""
        if places:
            self._log.add(self._directory, places=places)

    def forget(self, prefix: str) -> None:
        """See `DamageLog`."""
        self._log.forget(prefix)

    def add_records(self, count: int) -> None:
        """Report damaged or missing records and files, if there are any."""
        if count:
            self._log.add(self._directory, records=count)
