"""The settings of a queue, in the form that its process uses."""

from dataclasses import dataclass
from typing import Literal

Overflow = Literal["drop-head", "reject-publish", "reject-publish-dead-letter"]


@dataclass(frozen=True)
class QueueSpec:
    """Settings of one queue. Times are in milliseconds. 0 disables a limit unless noted otherwise."""

    name: str
    uid: str
    """Unique ID. A new queue with the same name has a different one."""
    resource_uid: str = ""
    """UID of the StoreQueue, if it differs from `uid`, which names the data."""
    durable: bool = True
    bindings: tuple[str, ...] = ()
    """Address patterns: `*` matches one word and `#` zero or more."""
    ttl_ms: int | None = None
    """None for no limit; 0 to deliver immediately or not at all."""
    expires_ms: int | None = None
    """Idle time after which the queue is emptied; None for never."""
    max_length: int | None = None
    """Maximum number of messages; None for no limit."""
    max_bytes: int | None = None
    """Maximum total size; None for no limit."""
    overflow: Overflow = "drop-head"
    count_unacked: bool = False
    """Whether unacknowledged messages count toward the limits."""
    max_priority: int = 0
    dead_letter_address: str = ""
    """Empty to disable dead-lettering."""
    delivery_limit: int = 0
    single_active_consumer: bool = False
    implementation: str = "variable"
    """Name of the backing queue implementation."""
    ack_timeout_ms: int = 0
    redelivery_delay_ms: int = 0
    """Delay after the first failed delivery; 0 for none."""
    max_redelivery_delay_ms: int = 0
