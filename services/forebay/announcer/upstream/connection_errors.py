"""Maps socket and DNS errors to upstream failure causes."""

import errno
import socket

from forebay.announcer.forwarding.outcome import FailureCause, UpstreamFailure

_CAUSES = {
    errno.ECONNREFUSED: FailureCause.CONNECTION_REFUSED,
    errno.EHOSTUNREACH: FailureCause.NO_ROUTE,
    errno.ENETUNREACH: FailureCause.NO_ROUTE,
    errno.EHOSTDOWN: FailureCause.NO_ROUTE,
    errno.ENETDOWN: FailureCause.NO_ROUTE,
    errno.ETIMEDOUT: FailureCause.TIMEOUT,
}


def connection_failure(error: OSError) -> UpstreamFailure:
    """Convert an `OSError` to a failure."""
    if isinstance(error, socket.gaierror):
        # An unavailable DNS server is a local problem and says nothing about the tracker.
        temporary = error.errno == socket.EAI_AGAIN
        cause = FailureCause.NAME_SERVER_AWAY if temporary else FailureCause.NAME_UNKNOWN
        return UpstreamFailure(cause, f"cannot resolve the host name: {error.strerror or error}")
    cause = _CAUSES.get(error.errno or 0, FailureCause.CONNECTION_LOST)
    return UpstreamFailure(cause, f"connection failed: {error.strerror or error}")
