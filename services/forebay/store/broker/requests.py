"""Represents gRPC publish requests, and merges several of them into one batch. No I/O."""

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
    """Collects the result, such as confirmed or refused, of each message in the request.

    It also has the first message's sequence number, and the total size of the messages.
    """
    numbering: Numbering | None
    """The publisher name and deduplication state of the stream that sent this request.

    It is None if the messages are not deduplicated by that stream's publisher name.
    """


def merge(requests: Sequence[Request]) -> Messages:
    """Combine the messages of several gRPC publish requests into one batch.

    If there is more than one request, each must already have its target queues in `targets`.
    """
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
    """Give each publish request the outcomes of its own messages, out of those of the merged `batch`."""
    start = 0
    for confirm in confirms:
        confirm.adopt(start, batch)
        start += confirm.count
