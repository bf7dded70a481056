"""The one rule by which the commands and the console name the state of a service."""

from forebay.pb.config.v1 import config_pb2 as pb

READY = "ready"
DEGRADED = "degraded"
NOT_READY = "not ready"
UNKNOWN = "unknown"
UNREACHABLE = "unreachable"


def state_of(status: pb.GetStatusResponse) -> str:
    """Return the state of a service that has answered. A problem of any of its parts counts, but no warning."""
    if not status.ready:
        return NOT_READY
    has_refused = any(result.violations for result in status.resources)
    return DEGRADED if status.degradations or has_refused else READY
