"""Exceptions raised by the outfeed service."""


class OutfeedError(Exception):
    """Base class of outfeed errors."""


class ArticleError(OutfeedError):
    """An article is invalid. `reason` names the header or limit, in one line of printable ASCII."""

    def __init__(self, reason: str) -> None:
        super().__init__(reason)
        self.reason = reason


class CompressionError(OutfeedError):
    """Data from a peer cannot be decompressed."""


class PatternError(OutfeedError, ValueError):
    """A newsgroup pattern or another routing rule cannot be parsed."""


class MigrationError(OutfeedError):
    """An INN configuration file cannot be parsed. The message gives the file, line and remedy."""

    def __init__(self, location: tuple[str, int], problem: str) -> None:
        super().__init__(f"{location[0]}:{location[1]}: {problem}")


class HistoryFullError(OutfeedError):
    """There is no disk space to record more message IDs."""


class LogFullError(OutfeedError):
    """The feed log is full: too many of its records are neither delivered to a peer nor queued in Redis."""


class IntakeFullError(OutfeedError):
    """No articles can be accepted right now. The sender should keep them and retry."""
