"""Exceptions raised by the announcer.

AnnouncerError
├── BencodeError           invalid bencoding
├── ForwardersFileError    invalid list of trackers
├── HttpError              invalid or truncated HTTP response from an upstream tracker
├── RequestError           malformed client request
└── RefusedError           valid request that the tracker declines
    └── TableFullError     the peer or swarm limit is reached
"""


class AnnouncerError(Exception):
    """Base class of the announcer's errors."""


class BencodeError(AnnouncerError, ValueError):
    """Data is not valid bencoding. The message gives the problem and its offset."""


class ForwardersFileError(AnnouncerError, ValueError):
    """A list of trackers is invalid. The message names the file and the remedy."""


class HttpError(AnnouncerError):
    """An upstream tracker sent an invalid or truncated HTTP response."""


class RequestError(AnnouncerError, ValueError):
    """A client's request is malformed. The message is ASCII and is sent to the client."""


class RefusedError(AnnouncerError):
    """A valid request is declined. The message is ASCII and is sent to the client."""

    def __init__(self, reason: str, retry_after: float | None = None) -> None:
        """Create the error.

        `retry_after` is the number of seconds until the client may retry, or None if retrying will not help.
        """
        super().__init__(reason)
        self.retry_after = retry_after


class TableFullError(RefusedError):
    """The swarm table has reached its limit of peers or swarms."""
