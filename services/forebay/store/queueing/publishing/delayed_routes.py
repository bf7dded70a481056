"""Routing for messages that an exchange delays because of their `x-delay` header.

No I/O. The delaying exchanges are recorded in the message. When the delay is over, routing continues from those
exchanges.
"""

from collections.abc import Callable

from forebay.pb.store.v1 import store_pb2 as pb
from forebay.protocols.store.copy_keys import copies_of
from forebay.store.queueing.publishing import delays
from forebay.store.queueing.publishing.topology import Topology


def hold(topology: Topology, message: pb.Message, is_resource: Callable[[str], bool]) -> None:
    """Prepare a message to wait in the Store's queue of delayed messages.

    If exchanges delay it because of its `x-delay` header, that delay and the exchanges' names are written into the
    message. If the message also has its own `delay_ms`, it waits for that delay first, and the header is not applied
    yet. The exception is a message published directly to a delaying exchange, whose header replaces its `delay_ms`.
    """
    message.ClearField("held")  # A publisher must not choose the exchanges.
    message.retain = False
    origin = message.exchange if message.HasField("exchange") else None
    if not (delay_ms := delays.requested_ms(message)):
        return
    exchanges = set(topology.trace(origin, message.address, message, copies=copies_of(message)).delayed_by)
    if message.delay_ms and origin not in exchanges:
        return  # Its own delay comes first.
    message.delay_ms = delay_ms
    message.held.exchanges.extend(sorted(exchanges))
    # Clients delete their queues on purpose, but a missing StoreQueue may only be detached.
    message.held.disposable = not any(map(is_resource, _targets(topology, message)))


def release(topology: Topology, message: pb.Message) -> tuple[str, ...] | None:
    """Return the target queues of a delayed message whose delay has ended.

    Routing continues from the exchanges that delayed it. Returns None if the message has no record of those exchanges,
    and must be routed like a new message.
    """
    origin = topology.exchanges.get(message.exchange)
    if not message.HasField("held"):
        if origin and origin.delayed:  # as stored by release 0.3.0
            delays.mark_elapsed(message)
        return None
    delays.mark_elapsed(message)
    targets = _targets(topology, message)
    if targets:
        message.ClearField("held")
    return targets


def destinations(topology: Topology, message: pb.Message) -> tuple[str, ...]:
    """Return the queues that a delayed message would reach if it were due now."""
    if message.HasField("held"):
        return _targets(topology, message)
    origin = message.exchange if message.HasField("exchange") else None
    return topology.trace(origin, message.address, message, delay=False, copies=copies_of(message)).queues


def _targets(topology: Topology, message: pb.Message) -> tuple[str, ...]:
    copies = copies_of(message)
    traces = (
        topology.trace(name, message.address, message, delay=False, copies=copies) for name in message.held.exchanges
    )
    return tuple(dict.fromkeys(name for trace in traces for name in trace.queues))
