"""Classifies a service as ready, degraded or not ready, for both the command line and the console."""

from forebay.pb.config.v1 import config_pb2 as pb

READY = "ready"
DEGRADED = "degraded"
NOT_READY = "not ready"
UNKNOWN = "unknown"
UNREACHABLE = "unreachable"


def state_of(status: pb.GetStatusResponse) -> str:
    """Return whether a service is ready, degraded or not ready, according to its status response.

    A service that reports itself as ready counts as degraded if it has any degradation or rejected resource. Warnings
    have no effect.
    """
    if not status.ready:
        return NOT_READY
    has_refused = any(result.violations for result in status.resources)
    return DEGRADED if status.degradations or has_refused else READY
