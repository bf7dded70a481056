"""Limits how many gRPC streams clients can open.

A new stream must fit in the memory budget. If its user has restricted access, it must also fit in its virtual host's
share of the maximum number of streams.
"""

from collections.abc import Iterator
from contextlib import contextmanager

from forebay.common.errors import ResourceExhaustedError
from forebay.runtime.grpc.interceptor import current_client, current_tenant
from forebay.store.access.principal import Principal
from forebay.store.budgets.memory_budget import Owner
from forebay.store.budgets.memory_shares import STREAM_BYTES
from forebay.store.listeners.connections import Connections

RETRY_SECONDS = 1.0


@contextmanager
def counted_stream(connections: Connections, principal: Principal) -> Iterator[None]:
    """Count a gRPC stream against its caller's quota during the `with` block.

    Raises `ResourceExhaustedError` if the quota is used up.
    """
    quota, slots = connections.stream_quota, connections.stream_slots
    owner = Owner(current_tenant() or principal.default_host, principal.name, "")
    problem = quota.check(owner, 1, STREAM_BYTES)
    if principal.restricted and not problem:
        problem = slots.refusal(owner.host, 1, 1)
    if problem:
        connections.refusals.record("TOO_MANY_STREAMS", problem, current_client()[1])
        raise ResourceExhaustedError(problem, reason="TOO_MANY_STREAMS", retry_after=RETRY_SECONDS)
    owner = quota.charge(owner, 1, STREAM_BYTES)
    slots.add(owner.host, 1, 1)
    try:
        yield
    finally:
        quota.charge(owner, -1, -STREAM_BYTES)
        slots.add(owner.host, -1, -1)
