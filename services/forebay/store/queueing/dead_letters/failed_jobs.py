"""Defines where a queue without a dead-letter target keeps its failed jobs, and in which form. No I/O.

They are dead letters in an internal queue of their own, which is created for the first of them. Its data ID is derived
from that of their queue, so it needs no record, and follows that data through every change of name or owner.
"""

from forebay.pb.store.v1 import store_pb2 as pb
from forebay.store.queueing.dead_letters import deaths
from forebay.store.queueing.spec import QueueSpec

SUFFIX = ".failed"
"""End of the data ID of a queue's failed jobs. No other ID has a dot, so the catalog never lists this data."""
LABEL = " (failed jobs)"
REASONS = deaths.REJECTED, deaths.DELIVERY_LIMIT


def keeper_spec(queue: QueueSpec) -> QueueSpec:
    """Return the settings of the internal queue that keeps the failed jobs of `queue`."""
    return QueueSpec(
        queue.name + LABEL, queue.uid + SUFFIX, internal=True, holds_failed_jobs=True, always_persistent=True
    )


def as_failed(content: bytes, queue: str, reason: deaths.Reason, expiry_ms: int, now_ms: int) -> pb.Message:
    """Build the failed job for a stored message. It keeps its route and, if it was rejected, its time of expiry."""
    job = deaths.make_dead_letter(content, queue, reason, None, now_ms)
    if job.deaths[0].HasField("exchange"):
        job.exchange = job.deaths[0].exchange
    if expiry_ms and reason == deaths.REJECTED:
        job.ttl_ms = max(1, expiry_ms - now_ms)
    return job


def as_replayed(job: pb.Message) -> pb.Message:
    """Turn a failed job back into the message that it was, in place."""
    job.ClearField("ttl_ms")
    if job.deaths[0].HasField("original_ttl_ms"):
        job.ttl_ms = job.deaths[0].original_ttl_ms
    del job.deaths[0]
    return job
