"""The limits of a queue's length: what still fits, and what has to go."""

from collections.abc import Iterable
from typing import NamedTuple

from forebay.store.queueing.spec import QueueSpec


class QueueDepth(NamedTuple):
    """What a queue holds now."""

    ready: int
    """Messages that may be delivered, and those that are on their way to be."""
    ready_bytes: int
    unacked: int
    """Messages that consumers hold."""
    unacked_bytes: int


def has_limit(spec: QueueSpec) -> bool:
    """Whether the queue has a limit at all."""
    return spec.max_length is not None or spec.max_bytes is not None


def count_fitting(spec: QueueSpec, depth: QueueDepth, sizes: Iterable[int]) -> int:
    """How many of the messages of these sizes a queue takes that refuses what is too much; the first ones."""
    count, size_bytes = _counted(spec, depth)
    number = 0
    for size in sizes:
        count += 1
        size_bytes += size
        if _over(spec, count, size_bytes):
            break
        number += 1
    return number


def excess(spec: QueueSpec, depth: QueueDepth, largest: int) -> int:
    """How many ready messages have to go for sure; 0 when nothing has to. Ask again when they are gone.

    largest: octets of no message are more than that.
    """
    count, size_bytes = _counted(spec, depth)
    if not depth.ready or not _over(spec, count, size_bytes):
        return 0
    too_many = count - spec.max_length if spec.max_length is not None else 0
    excess_bytes = size_bytes - spec.max_bytes if spec.max_bytes is not None else 0
    return min(depth.ready, max(too_many, excess_bytes // max(largest, 1), 1))


def refusal_reason(spec: QueueSpec) -> str:
    """Why a message is refused, with the remedy."""
    limits = [
        f"{limit} {unit}"
        for limit, unit in ((spec.max_length, "messages"), (spec.max_bytes, "bytes"))
        if limit is not None
    ]
    return f"queue {spec.name} is full ({' and '.join(limits)}): consume from it or raise its limit, then republish"


def _counted(spec: QueueSpec, depth: QueueDepth) -> tuple[int, int]:
    """Messages and octets that the limits are about."""
    if spec.count_unacked:
        return depth.ready + depth.unacked, depth.ready_bytes + depth.unacked_bytes
    return depth.ready, depth.ready_bytes


def _over(spec: QueueSpec, count: int, size_bytes: int) -> bool:
    too_many = spec.max_length is not None and count > spec.max_length
    return too_many or (spec.max_bytes is not None and size_bytes > spec.max_bytes)
