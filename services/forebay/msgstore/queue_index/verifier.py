"""Makes up for the scan that a summary has spared a segment at the start, so that damage does not stay unnoticed."""

from collections.abc import Collection, Sequence
from contextlib import closing, suppress

from forebay.msgstore.bodies.garbage_collector import yield_gil
from forebay.msgstore.queue_index.damage import IndexDamage
from forebay.msgstore.queue_index.files import IndexDirectory, Kind
from forebay.msgstore.queue_index.segment import Segment
from forebay.msgstore.recovery_report import RecoveryReport
from forebay.msgstore.scan import UNREADABLE, Damage, Scanner


class SegmentVerifier:
    """Checks every checksum of segment files. The caller holds the disk lock.

    It discards nothing: the reader counts the lost messages. Methods raise `OSError` if an error may be temporary.
    """

    def __init__(
        self, files: IndexDirectory, segments: Sequence[Segment], report: RecoveryReport, damage: IndexDamage
    ) -> None:
        self.waiting = [segment for segment in segments if segment.unverified]
        """`verify_next` begins at the end, because consumers verify the beginning, or make that unnecessary."""
        self.recovered_flaws = tuple(segment.number for segment in segments if segment.flawed)
        """The segments in which recovery has found damage. A checkpoint deletes those without a readable entry."""
        self._files = files
        self._report = report
        self._damage = damage

    def verify_next(self) -> int:
        """Verify one of the waiting segments, and return the bytes read."""
        size = self.verify(self.waiting[-1])
        self.waiting.pop()
        return size

    def verify(self, segment: Segment) -> int:
        """Scan a segment unless that has been done, and return the bytes read."""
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
        """Note the damaged ranges around entries that the reader has reported."""
        name = self._files.name(Kind.SEGMENT, segment.number)
        with suppress(OSError):
            damages = self._scan(name, self._files.segment_sizes.get(segment.number, 0))
            met = [each for each in damages if any(0 <= offset - each.offset < each.size for offset in offsets)]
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
