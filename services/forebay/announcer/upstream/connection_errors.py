"""Maps socket and DNS errors to upstream failure causes."""

from __future__ import annotations

import errno
import socket

from forebay.announcer.forwarding.outcome import Cause, UpstreamFailure

_CAUSES = {
    errno.ECONNREFUSED: Cause.CONNECTION_REFUSED,
    errno.EHOSTUNREACH: Cause.NO_ROUTE,
    errno.ENETUNREACH: Cause.NO_ROUTE,
    errno.EHOSTDOWN: Cause.NO_ROUTE,
    errno.ENETDOWN: Cause.NO_ROUTE,
    errno.ETIMEDOUT: Cause.TIMEOUT,
}


def connection_failure(error: OSError) -> UpstreamFailure:
    """Convert an `OSError` to a failure."""
    if isinstance(error, socket.gaierror):
        # An unavailable DNS server is a local problem and says nothing about the tracker.
        temporary = error.errno == socket.EAI_AGAIN
        cause = Cause.NAME_SERVER_AWAY if temporary else Cause.NAME_UNKNOWN
        return UpstreamFailure(cause, f"cannot resolve the host name: {error.strerror or error}")
    cause = _CAUSES.get(error.errno or 0, Cause.CONNECTION_LOST)
    return UpstreamFailure(cause, f"connection failed: {error.strerror or error}")
