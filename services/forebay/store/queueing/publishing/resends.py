"""Keeps a message out of all its queues if one refuses it and its publisher will send it again. No I/O."""

from collections.abc import Iterable, Sequence

from forebay.store.queueing.publishing.admission import Admission
from forebay.store.queueing.publishing.pending_confirm import REFUSED, TOO_LARGE, PendingConfirm
from forebay.store.queueing.queue_process import QueueProcess


class AllOrNone(tuple[str, ...]):
    """The targets of a message that is sent again after any refusal, without a number to deduplicate it by."""

    __slots__ = ()


class AllOrNoneIfItFits(AllOrNone):
    """The same for a message that is not sent again if it exceeds the whole size limit of a queue."""

    __slots__ = ()


def withdraw_refused(
    targets: Sequence[tuple[str, ...]], admitted: Sequence[tuple[QueueProcess, Admission]], confirm: PendingConfirm
) -> None:
    """Change the admissions so that those messages have no effect."""
    withdrawn = {at for _, each in admitted for at in each.refused if isinstance(targets[at], AllOrNone)}
    withdrawn -= {at for _, each in admitted for at in each.oversized if isinstance(targets[at], AllOrNoneIfItFits)}

    def others(positions: Iterable[int]) -> list[int]:
        return [at for at in positions if at not in withdrawn]

    for queue, admission in admitted if withdrawn else ():
        admission.kept = others(admission.kept)
        admission.expired = others(admission.expired)
        if queue.spec.overflow == "reject-publish-dead-letter":
            for at in withdrawn.intersection(admission.refused):
                confirm.note([at], TOO_LARGE if at in admission.oversized else REFUSED, admission.reason)
            admission.refused = others(admission.refused)
