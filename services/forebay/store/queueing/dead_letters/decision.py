"""Decides what happens to a dead letter, based on whether its target queues accept it. No I/O."""

from collections.abc import Container, Iterable, Sequence
from enum import Enum, auto
from typing import Literal, NamedTuple

from forebay.store.queueing.publishing.admission import Admission
from forebay.store.queueing.spec import QueueSpec

LetterKind = Literal["held", "evicted", "refused", "resent", "failed"]
"""The reason why a batch of dead letters is being sent.

- held: their queue has discarded the messages, for example because they were rejected or have expired.
- evicted: they were waiting for a route, but must now leave because their queue has reached its length limit.
- refused: a full queue has refused the messages, so their publisher still has them.
- resent: they were in a queue of undeliverable dead letters, and an administrator is sending them again.
- failed: they are failed jobs, which stay with their queue; see `failed_jobs`.
"""


class Outcome(Enum):
    """What happens to one dead letter."""

    DELIVER = auto()
    SET_ASIDE = auto()
    """The dead letter is stored in the queue for undeliverable dead letters.

    Any target queue that has accepted it also gets a copy.
    """
    RETURN = auto()
    """The dead letter is not stored, and its publisher gets a refusal.

    This happens to a new message that a full queue has refused and no dead-letter target has accepted.
    """
    WAIT_IN_LINE = auto()
    """The dead letter waits in its queue's ordered list of dead letters to send, and later ones may not overtake it."""
    WAIT_FOR_ROOM = auto()
    """The dead letter waits and is retried, because a target queue is full or has crashed."""
    WAIT_FOR_ROUTE = auto()
    DROP_CYCLING = auto()
    DROP_UNWANTED = auto()
    """The message is dropped, because it is a delayed message that has no target queue when it is due.

    This does not happen to a message that was meant for a StoreQueue, which waits for a route instead.
    """


WAITING = (Outcome.WAIT_IN_LINE, Outcome.WAIT_FOR_ROOM, Outcome.WAIT_FOR_ROUTE)
"""The outcomes in which a dead letter stays in its source queue for a retry.

No target queue gets it meanwhile, because each retry would give that queue another copy.
"""
STAYING = (*WAITING, Outcome.RETURN)
"""The outcomes in which a dead letter is neither forwarded nor dropped.

It waits for a retry, or its publisher is refused.
"""


class Strategy(Enum):
    """Which target queues must accept a dead letter."""

    ANY_TARGET = auto()
    """A dead letter is delivered to the target queues that accept it, without waiting for the others.

    This implements the strategy `AtMostOnce`.
    """
    ALL_TARGETS = auto()
    """Every target queue must accept the dead letter. It implements the dead-letter strategy `AtLeastOnce`."""
    ALL_IN_ORDER = auto()
    """Every target queue must accept the dead letters, in order.

    It implements `AtLeastOnce` for dead letters that all have the same targets.
    """

    @property
    def wait(self) -> Outcome:
        """The way in which a dead letter waits for a retry under this strategy.

        With `ALL_IN_ORDER` it holds up later dead letters, and otherwise they may overtake it.
        """
        return Outcome.WAIT_IN_LINE if self is Strategy.ALL_IN_ORDER else Outcome.WAIT_FOR_ROOM


class Refusal(NamedTuple):
    """One target queue's refusal of a dead letter."""

    queue: QueueSpec
    may_pass_on: bool
    """Whether the refusing queue will try to forward the message to its own dead-letter target."""


class Answers(NamedTuple):
    """How the target queues of one dead letter have responded to it."""

    targets: int
    """The number of target queues, not counting those in which the dead letter would form a cycle."""
    cycles: bool = False
    """Whether the dead letter would form a cycle in every one of its target queues."""
    taken: bool = False
    """Whether some target queue has accepted the dead letter, or forwarded it to its own dead-letter target.

    Acceptance by the internal queue for MQTT subscribers does not count.
    """
    refusals: Sequence[Refusal] = ()
    disposable: bool = False
    """Whether the message is dropped, instead of waiting for a route, if it has no target queue.

    This applies to some delayed messages, which are sent like dead letters when they are due.
    """

    @property
    def missed_by(self) -> list[str]:
        """The names of the target queues that have refused the dead letter.

        Temporary queues and the queues of MQTT subscribers are left out.
        """
        return [queue.name for queue, _ in self.refusals if not (queue.temporary or _serves_mqtt_subscribers(queue))]


def decide(
    kind: LetterKind, strategy: Strategy, answers: Answers, *, is_behind: bool = False, drops_cycles: bool = False
) -> Outcome:
    """Decide whether one dead letter is delivered, kept for later or dropped.

    `answers` has the responses of its target queues. `is_behind` is True if an earlier dead letter of the same queue
    has to wait, and this one may not overtake it. `drops_cycles` is True if that queue drops a dead letter that would
    form a cycle, as RabbitMQ does.
    """
    if is_behind:
        return Outcome.WAIT_IN_LINE
    if answers.cycles:
        if drops_cycles:
            return Outcome.DROP_CYCLING
        return Outcome.RETURN if kind == "refused" else Outcome.SET_ASIDE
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
    """Convert the target queues' decisions on a batch of dead letters into one `Answers` per dead letter.

    `routed` has the number of queues to which each dead letter is routed. `targets` has the same numbers without the
    queues that would form a dead-letter cycle. `passed_on` has the positions of the dead letters that a full target has
    refused, but has forwarded to its own dead-letter target.
    """
    taken: set[int] = set()
    refusals: dict[int, list[Refusal]] = {}
    for queue, admission in admissions:
        if not _serves_mqtt_subscribers(queue):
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


def _serves_mqtt_subscribers(queue: QueueSpec) -> bool:
    """Return whether this is an internal queue that holds messages for MQTT subscribers.

    With the strategy `AtMostOnce`, a dead letter that only such a queue accepts does not count as delivered.
    """
    return queue.internal and not queue.delays
