"""Withdraws a message from all its target queues if one of them refuses it.

No I/O. This applies if the publisher will send the message again, which would otherwise duplicate it in the other
queues.
"""

from collections.abc import Iterable, Sequence

from forebay.store.queueing.publishing.admission import Admission
from forebay.store.queueing.publishing.pending_confirm import REFUSED, TOO_LARGE, PendingConfirm
from forebay.store.queueing.queue_process import QueueProcess


class AllOrNone(tuple[str, ...]):
    """The names of a message's target queues, for a message that must enter all of them or none.

    This is needed if the publisher resends the message after any refusal, and it has no sequence number for
    deduplication. A queue that had accepted it would otherwise get it twice.
    """

    __slots__ = ()


class AllOrNoneIfItFits(AllOrNone):
    """Like `AllOrNone`, with one exception: a message that can never fit in one queue still enters the others.

    That is a message larger than the queue's whole size limit. Its publisher does not resend it, so no duplicate
    results.
    """

    __slots__ = ()


def withdraw_refused(
    targets: Sequence[tuple[str, ...]], admitted: Sequence[tuple[QueueProcess, Admission]], confirm: PendingConfirm
) -> None:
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
