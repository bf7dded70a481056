"""Keeps the gRPC streams of one virtual host's users from taking the reserves of the others."""

from collections.abc import Iterator
from contextlib import contextmanager

from forebay.runtime.errors import ResourceExhaustedError
from forebay.runtime.grpc.interceptor import current_client, current_tenant
from forebay.store.access.principal import Principal
from forebay.store.listeners.connections import Connections

RETRY_SECONDS = 1.0


@contextmanager
def counted_stream(connections: Connections, principal: Principal) -> Iterator[None]:
    """Enclose a stream. That of an unrestricted caller belongs to no virtual host. Raises `ResourceExhaustedError`."""
    quota = connections.stream_quota
    host = (current_tenant() or principal.default_host) if principal.restricted else ""
    if host and (problem := quota.refusal(host, 1, 1)):
        connections.refusals.record("TOO_MANY_STREAMS", problem, current_client()[1])
        raise ResourceExhaustedError(problem, reason="TOO_MANY_STREAMS", retry_after=RETRY_SECONDS)
    quota.add(host, 1, 1)
    try:
        yield
    finally:
        quota.add(host, -1, -1)
