"""Checks segment files for damage after a queue index has been opened.

Recovery does not read the files that the summary file describes, so their damage would otherwise stay unnoticed.
"""

from collections.abc import Collection, Sequence
from contextlib import closing, suppress

from forebay.msgstore.bodies.garbage_collector import yield_gil
from forebay.msgstore.queue_index.damage import IndexDamage
from forebay.msgstore.queue_index.files import IndexDirectory, Kind
from forebay.msgstore.queue_index.segment import Segment
from forebay.msgstore.recovery_report import RecoveryReport
from forebay.msgstore.scan import UNREADABLE, Damage, Scanner


class SegmentVerifier:
    """Scans a queue index's segment files for damage, by verifying the checksum of every record.

    It reports damage, but discards no entries. Lost messages are counted later, when the queue tries to read them. The
    caller must hold the index's disk lock. Methods raise `OSError` for a read error that may be temporary.
    """

    def __init__(
        self, files: IndexDirectory, segments: Sequence[Segment], report: RecoveryReport, damage: IndexDamage
    ) -> None:
        self.waiting = [segment for segment in segments if segment.unverified]
        """The segments whose files still have to be scanned for damage.

        `verify_next` starts from the end of the list, because consumers read the first segments anyway.
        """
        self.recovered_flaws = tuple(segment.number for segment in segments if segment.flawed)
        """The numbers of the segments in which recovery has found damage.

        They are remembered here because a checkpoint deletes a segment that has no readable entry left.
        """
        self._files = files
        self._report = report
        self._damage = damage

    def verify_next(self) -> int:
        """Scan the file of the next unverified segment for damage, and return the number of bytes read."""
        size = self.verify(self.waiting[-1])
        self.waiting.pop()
        return size

    def verify(self, segment: Segment) -> int:
        """Check a segment's file for damage, unless it is already verified. Return the bytes read."""
        if not segment.unverified:
            return 0
        size = self._files.segment_sizes.get(segment.number, 0)
        if size and (damages := self._scan(self._files.name(Kind.SEGMENT, segment.number), size)):
            segment.flawed = True
            self._damage.add_places([damage.place for damage in damages])
            self._report.add(damages)
        segment.unverified = False
        return size

    def locate(self, segment: Segment, offsets: Collection[int]) -> None:
        """Find the damaged byte ranges around `offsets` in a segment's file, and mark them as reported.

        A later scan of the file then does not count them again.
        """
        name = self._files.name(Kind.SEGMENT, segment.number)
        with suppress(OSError):
            damages = self._scan(name, self._files.segment_sizes.get(segment.number, 0))
            met = [damage for damage in damages if any(0 <= offset - damage.offset < damage.size for offset in offsets)]
            self._damage.note_places([damage.place for damage in met])

    def _scan(self, name: str, size: int) -> list[Damage]:
        try:
            file = self._files.disk.open(name)
        except OSError as error:
            if error.errno not in UNREADABLE:
                raise
            return [Damage(name, 0, size, "", torn=False)]
        with closing(file):
            scanner = Scanner(file, self._files.codec, bodies=False)
            for _ in scanner.blocks(yield_gil):
                pass
            # The whole file was synced, so a damaged end is no interrupted write.
            damages = [damage._replace(torn=False) for damage in scanner.damages]
            if file.size() < size:
                damages.append(Damage(name, file.size(), size - file.size(), "", torn=False))
            return damages
