"""Withdraws a message from all its target queues if one of them refuses it.

No I/O. This applies if the message will be published again, which would otherwise duplicate it in the other queues.
"""

from collections.abc import Iterable, Sequence, Set
from dataclasses import dataclass

from forebay.store.queueing.publishing.admission import Admission
from forebay.store.queueing.publishing.pending_confirm import REFUSED, TOO_LARGE, Full, PendingConfirm
from forebay.store.queueing.queue_process import QueueProcess

Admitted = Sequence[tuple[QueueProcess, Admission]]


@dataclass(slots=True)
class Wait:
    """Whether a publisher that cannot be told of a refusal waits for room."""

    reason: Full | None = None
    """Why a queue has refused one of its messages. Until the publisher clears this, its messages enter no queue."""


class InOrder(tuple[str, ...]):
    """The names of a message's target queues, for a message whose publisher waits for room and keeps its order."""

    wait: Wait

    def of(self, wait: Wait) -> InOrder:
        """Name the publisher's state, and return these targets."""
        self.wait = wait
        return self


class AllOrNone(InOrder):
    """The names of a message's target queues, for a message that must enter all of them or none.

    This is needed if the publisher resends the message after any refusal, and it has no sequence number for
    deduplication. A queue that had accepted it would otherwise get it twice.
    """


class AllOrNoneIfItFits(AllOrNone):
    """Like `AllOrNone`, with one exception: a message that can never fit in one queue still enters the others.

    That is a message larger than the queue's whole size limit. Its publisher does not resend it, so no duplicate
    results.
    """


def hold_in_order(targets: Sequence[tuple[str, ...]], admitted: Admitted, confirm: PendingConfirm) -> Set[int]:
    """Keep the `InOrder` messages of waiting publishers out of all queues, and return their positions in the batch.

    A publisher begins to wait at the first of its messages that a queue has no room for.
    """
    if {tuple}.issuperset(map(type, targets)):
        return frozenset()
    full = {at: a.reason for _, a in admitted if isinstance(a.reason, Full) for at in a.lacks_room}
    held = set()
    for at, names in enumerate(targets):
        if isinstance(names, InOrder) and (reason := names.wait.reason or full.get(at)):
            names.wait.reason = reason
            held.add(at)
            confirm.note([at], REFUSED, reason)

    def others(positions: Iterable[int]) -> list[int]:
        return [at for at in positions if at not in held]

    for _, admission in admitted if held else ():
        counted = held.intersection(admission.lacks_room) if isinstance(admission.reason, Full) else set()
        admission.holds_up = bool(counted)
        admission.kept = others(admission.kept)
        admission.expired = others(admission.expired)
        admission.oversized = others(admission.oversized)
        admission.refused = sorted([*others(admission.refused), *counted])
    return held


def withdraw_refused(targets: Sequence[tuple[str, ...]], admitted: Admitted, confirm: PendingConfirm) -> None:
    """Cancel a message's acceptance by all its target queues if one of them has refused it.

    This applies only to the messages whose `targets` entry is an `AllOrNone`.
    """
    withdrawn = {at for _, a in admitted for at in a.refused if isinstance(targets[at], AllOrNone)}
    withdrawn -= {at for _, a in admitted for at in a.oversized if isinstance(targets[at], AllOrNoneIfItFits)}

    def others(positions: Iterable[int]) -> list[int]:
        return [at for at in positions if at not in withdrawn]

    for queue, admission in admitted if withdrawn else ():
        admission.kept = others(admission.kept)
        admission.expired = others(admission.expired)
        if queue.spec.overflow == "reject-publish-dead-letter":
            for at in withdrawn.intersection(admission.refused):
                confirm.note([at], TOO_LARGE if at in admission.oversized else REFUSED, admission.reason)
            admission.refused = others(admission.refused)
