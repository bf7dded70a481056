"""The result of recovering a message store or a queue index."""

from collections.abc import Sequence
from dataclasses import dataclass, field
from typing import TYPE_CHECKING

from forebay.msgstore.scan import Damage
from forebay.util.aliases import renamed
from forebay.util.library_log import LibraryLogger

MAX_LISTED = 1000
"""Damaged ranges beyond this number are only counted."""

log = LibraryLogger(__name__)


@renamed(octets="size_bytes")
@dataclass
class RecoveryReport:
    """Statistics and damage found during recovery. All data not listed here is available."""

    clean: bool = False
    """The previous shutdown was clean, so the index was loaded from a snapshot instead of the message files."""
    files: int = 0
    messages: int = 0
    size_bytes: int = 0
    """Total size of the files in bytes."""
    seconds: float = 0.0
    damaged: int = 0
    """Number of damaged ranges that were skipped. Each held, or may have held, records."""
    torn: int = 0
    """Number of files that end in an incomplete write. No confirmed message is affected."""
    missing_files: list[str] = field(default_factory=list)
    damages: list[Damage] = field(default_factory=list)
    """The first 1,000 damaged ranges."""

    if TYPE_CHECKING:  # the former name
        octets: int = field(default=0, kw_only=True)

    def places(self) -> list[str]:
        """Return the places of the listed ranges, except for incomplete writes."""
        return [damage.place for damage in self.damages if not damage.torn]

    def add(self, damages: Sequence[Damage]) -> None:
        """Count, list and log a file's damaged ranges."""
        torn = sum(damage.torn for damage in damages)
        self.torn += torn
        self.damaged += len(damages) - torn
        self.damages += damages[: MAX_LISTED - len(self.damages)]
        for damage in damages:
            report = log.warning if damage.torn else log.error
            report("skipped damaged bytes", file=damage.file, size=damage.size, offset=damage.offset, id=damage.id)
