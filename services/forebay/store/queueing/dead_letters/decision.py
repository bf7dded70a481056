"""Decides what happens to a dead letter, from what its targets answer. No I/O."""

from collections.abc import Container, Iterable, Sequence
from enum import Enum, auto
from typing import Literal, NamedTuple

from forebay.store.queueing.publishing.admission import Admission
from forebay.store.queueing.spec import QueueSpec

LetterKind = Literal["held", "evicted", "abandoned", "refused", "resent"]
"""Why letters are sent.

held: their queue has discarded them.
evicted: they have waited for a route, and a length limit of their queue needs the room.
abandoned: they have waited, and the target has been removed from their queue's own definition.
refused: a full queue has not let them in, so their publisher still has them.
resent: they were set aside, and an administrator sends them again.
"""


class Outcome(Enum):
    """What happens to one letter."""

    DELIVER = auto()
    SET_ASIDE = auto()
    """The targets that accept it get it too."""
    RETURN = auto()
    """It remains with its publisher."""
    WAIT_IN_LINE = auto()
    """It holds up the later letters of its queue."""
    WAIT_FOR_ROOM = auto()
    """A target is full or has crashed."""
    WAIT_FOR_ROUTE = auto()
    DROP_CYCLING = auto()
    DROP_ABANDONED = auto()
    DROP_UNWANTED = auto()
    """It is a delayed message whose queues have been deleted."""


WAITING = (Outcome.WAIT_IN_LINE, Outcome.WAIT_FOR_ROOM, Outcome.WAIT_FOR_ROUTE)
"""No target gets such a letter yet, or each retry would give it another copy."""
STAYING = (*WAITING, Outcome.RETURN)
"""With any other outcome, the letter leaves its source."""


class Strategy(Enum):
    """Which targets must accept a letter."""

    ANY_TARGET = auto()
    """`AtMostOnce`."""
    ALL_TARGETS = auto()
    """`AtLeastOnce`."""
    ALL_IN_ORDER = auto()
    """`AtLeastOnce`, for letters that all have the same targets."""

    @property
    def wait(self) -> Outcome:
        """The outcome of a letter that has to be offered to its targets again."""
        return Outcome.WAIT_IN_LINE if self is Strategy.ALL_IN_ORDER else Outcome.WAIT_FOR_ROOM


class Refusal(NamedTuple):
    """One target's refusal of a letter."""

    queue: QueueSpec
    may_pass_on: bool
    """Whether the target will try to dead-letter it in turn."""


class Answers(NamedTuple):
    """What the targets of one letter answer."""

    targets: int
    """Their number, without those to which the letter would cycle."""
    cycles: bool = False
    """Whether it has only such targets."""
    taken: bool = False
    """Whether a queue keeps it, or has passed it on."""
    refusals: Sequence[Refusal] = ()
    disposable: bool = False
    """Whether it is a delayed message that needs no target."""

    @property
    def missed_by(self) -> list[str]:
        """The durable queues that have refused it."""
        return [queue.name for queue, _ in self.refusals if not (queue.temporary or _only_watches(queue))]


def decide(kind: LetterKind, strategy: Strategy, answers: Answers, *, is_behind: bool = False) -> Outcome:
    """Return the outcome of one letter. `is_behind` says whether an earlier one waits in line."""
    if kind == "abandoned":
        return Outcome.DROP_ABANDONED
    if is_behind:
        return Outcome.WAIT_IN_LINE
    if answers.cycles and kind != "resent":
        return Outcome.DROP_CYCLING
    if strategy is Strategy.ANY_TARGET:
        if kind == "refused":
            return Outcome.DELIVER if answers.taken else Outcome.RETURN
        is_missed = not answers.taken or (answers.refusals and answers.missed_by)
        return Outcome.SET_ASIDE if is_missed else Outcome.DELIVER
    if not answers.targets:
        return Outcome.DROP_UNWANTED if answers.disposable else Outcome.WAIT_FOR_ROUTE
    if answers.refusals and not (answers.targets == 1 and answers.refusals[0].may_pass_on):
        return strategy.wait
    return Outcome.DELIVER


def collect_answers(
    routed: Sequence[int],
    targets: Sequence[int],
    admissions: Iterable[tuple[QueueSpec, Admission]],
    *,
    disposable: Container[int] = (),
    passed_on: Container[int] = (),
) -> list[Answers]:
    """Turn the admissions of each queue into the answers for each letter.

    `routed` and `targets` count the queues of each letter, with and without those to which it would cycle. `passed_on`
    has the positions of the letters that full targets are known to have dead-lettered in turn.
    """
    taken: set[int] = set()
    refusals: dict[int, list[Refusal]] = {}
    for queue, admission in admissions:
        if not _only_watches(queue):
            taken.update(admission.kept, admission.expired)
        refusal = Refusal(queue, queue.overflow == "reject-publish-dead-letter" and not admission.broken)
        for at in admission.refused:
            if refusal.may_pass_on and at in passed_on:
                taken.add(at)
            else:
                refusals.setdefault(at, []).append(refusal)
    return [
        Answers(count, routed[at] > 0 and not count, at in taken, refusals.get(at, ()), at in disposable)
        for at, count in enumerate(targets)
    ]


def _only_watches(queue: QueueSpec) -> bool:
    """Return whether the queue serves MQTT subscribers, which are no destination for a dead letter."""
    return queue.internal and not queue.delays
