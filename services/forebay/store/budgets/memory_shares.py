"""Divides a Store's memory limit among everything that grows with its workload."""

from dataclasses import dataclass

from forebay.api.v1alpha1 import StoreSpec
from forebay.runtime.memory import CLIENTS_SHARE, headroom

MESSAGE_COPIES = 12
"""Headroom per byte of the largest message. Receiving, storing, replicating and sending it each take copies."""
STREAM_BYTES = 36 << 10
"""Memory of an idle stream, without its connection."""
QUEUE_BYTES, IDLE_QUEUE_BYTES = 80 << 10, 40 << 10
"""Headroom per declared queue or priority level, and what it uses while it is idle."""
MAX_CHECK_BYTES = 8 << 20
WORKING_BYTES = 48 << 20
"""Memory that the state of clients leaves below 70% of the headroom, so that it cannot raise the pressure alone."""


@dataclass(frozen=True)
class MemoryShares:
    """Limits in bytes, except for `streams` and `declared_levels`."""

    messages: int
    """Memory of messages at which the alarm is raised."""
    cache: int
    """Memory of messages at which queues page them out."""
    held: int
    """Metadata of unacknowledged, delayed and dead-lettered messages, which cannot be paged out."""
    publishers: int
    """Deduplication state."""
    intake: int
    """Published messages that are being received or await their confirm."""
    deliveries: int
    """Messages that are being read from disk, sent or dead-lettered."""
    largest_message: int
    check_after: int
    """Growth after which memory is measured again."""
    streams: int
    definitions: int
    """Exchanges and bindings that clients declare."""
    declared_levels: int
    """Queues that clients declare, counting each priority level."""
    clients: int
    """MQTT sessions, backlogs and retained messages, together with everything else that cannot be paged out."""

    @classmethod
    def of(cls, spec: StoreSpec) -> "MemoryShares":
        """Return the shares of a Store."""
        space, watermark = headroom(spec.memory.limit), spec.memory.high_watermark
        return cls(
            messages=int(spec.memory.limit * watermark),
            cache=int(space * watermark / 2),
            held=int(space * min(0.1, watermark / 2)),
            publishers=space // 10,
            intake=space // 16,
            deliveries=space // 32,
            largest_message=space // MESSAGE_COPIES,
            check_after=min(space // 64, MAX_CHECK_BYTES),
            streams=int(space * CLIENTS_SHARE / STREAM_BYTES),
            definitions=space // 10,
            declared_levels=space // QUEUE_BYTES,
            clients=max(space // 4, min(space * 13 // 20, space * 7 // 10 - WORKING_BYTES)),
        )
