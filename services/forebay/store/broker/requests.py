"""Publish requests, whose senders number their messages and get every outcome, and how they share a batch. No I/O."""

from collections.abc import Sequence
from dataclasses import dataclass
from operator import attrgetter

from forebay.store.queueing.publishing.messages import Messages
from forebay.store.queueing.publishing.numbering import NumberedRun, Numbering
from forebay.store.queueing.publishing.pending_confirm import PendingConfirm

_VERIFIED = attrgetter("verified")


@dataclass(slots=True)
class Request:
    """The messages of one gRPC request."""

    messages: Messages
    confirm: PendingConfirm
    """It has the number of the first message and the size of all, and receives their outcomes."""
    numbering: Numbering | None
    """None unless they are deduplicated by the name of their stream."""


def merge(requests: Sequence[Request]) -> Messages:
    """Return one batch with the messages of requests. If there are several, each must have its `targets`."""
    runs = []
    start = 0
    for request in requests:
        stop = start + request.confirm.count
        if request.numbering:
            runs.append(NumberedRun(request.numbering, range(start, stop), request.confirm.first - start))
        start = stop
    if len(requests) == 1:
        merged = requests[0].messages
    else:
        parts = [request.messages for request in requests]
        read = [message for part in parts for message in part.read]
        merged = Messages([content for part in parts for content in part.contents], read.copy)
        merged.verified = any(map(_VERIFIED, parts))
        merged.targets = [names for part in parts for names in part.targets or ()]
    merged.runs = runs
    return merged


def share_outcomes(confirms: Sequence[PendingConfirm], batch: PendingConfirm) -> None:
    """Give the confirms of merged requests their parts of the batch's outcomes."""
    start = 0
    for confirm in confirms:
        confirm.adopt(start, batch)
        start += confirm.count
