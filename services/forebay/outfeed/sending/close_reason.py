"""Reasons for a connection closing: a machine-readable cause and a human-readable message."""

from enum import StrEnum
from typing import NamedTuple


class CloseCause(StrEnum):
    """The cause of a connection closing or failing to open."""

    WANTED = "WANTED"
    """Forebay closed the connection on purpose, for example because it was idle or the peer was paused."""
    CONNECT_FAILED = "CONNECT_FAILED"
    """The host is unknown or unreachable, or refused the connection."""
    CONNECTION_LOST = "CONNECTION_LOST"
    """The peer closed the connection, or it was reset."""
    TIMEOUT = "TIMEOUT"
    """The peer did not respond in time."""
    TLS_FAILED = "TLS_FAILED"
    """The TLS handshake failed, or the peer's certificate is not trusted."""
    AUTH_FAILED = "AUTH_FAILED"
    """The peer requires a login or rejected the credentials."""
    REFUSED = "REFUSED"
    """The peer refused service."""
    PROTOCOL_ERROR = "PROTOCOL_ERROR"
    """The peer violated the NNTP protocol."""
    ARTICLES_FAILED = "ARTICLES_FAILED"
    """The peer replied to every article with an error."""
    INTERNAL_ERROR = "INTERNAL_ERROR"
    """Forebay itself failed, for example to read a body. Neither the peer nor an article is at fault."""


class CloseReason(NamedTuple):
    """The reason that a connection closed."""

    cause: CloseCause
    reason: str
    """Human-readable message, including the peer's reply if there was one."""
