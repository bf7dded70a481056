"""The result of forwarding a batch of dead letters, which is reported to the queue that they came from."""

from collections.abc import Callable, Sequence

from forebay.pb.store.v1 import store_pb2 as pb
from forebay.store.queueing.commit.moves import Move
from forebay.store.queueing.dead_letters.decision import STAYING, LetterKind, Outcome
from forebay.store.queueing.publishing.pending_confirm import PendingConfirm
from forebay.store.queueing.spec import QueueSpec


class Forwarded:
    """The result of sending a batch of dead letters, with one outcome for each of them.

    The outcomes are final only after the commit. If a target queue crashes before then, its dead letters are marked for
    a retry, unless they are transferred in one atomic commit (`is_moved`).
    """

    def __init__(self, outcomes: list[Outcome], problem: str = "", wait: Outcome = Outcome.WAIT_IN_LINE) -> None:
        self.outcomes = outcomes
        self.problem = problem
        """The reason why dead letters of this batch could not be delivered to their targets.

        Such dead letters wait for a retry, or are stored in the queue for undeliverable dead letters. The reason is
        empty if they only wait for a configuration change.
        """
        self.confirm = PendingConfirm(0, len(outcomes), 0, self._finish)
        self.listeners: list[Callable[[], None]] = []
        """Callbacks that are called once the outcomes are final."""
        self.is_moved = False
        """Whether the dead letters leave their source queue in the same atomic commit in which they arrive."""
        self.wait = wait
        """The retry outcome that a dead letter is given if its target queue crashes before the commit."""

    def positions(self, *outcomes: Outcome) -> list[int]:
        """Return the positions in the batch of the dead letters that have one of these outcomes."""
        if not any(outcome in self.outcomes for outcome in outcomes):  # much faster, and the usual case
            return []
        return [at for at, outcome in enumerate(self.outcomes) if outcome in outcomes]

    def leaving(self) -> list[int]:
        """Return the positions in the batch of the dead letters that their source queue must remove."""
        return [at for at, outcome in enumerate(self.outcomes) if outcome not in STAYING]

    def join(self, move: Move) -> bool:
        """Return whether the source queue must remove these dead letters within the atomic transfer `move`.

        The result is also stored in `is_moved`. `move` adds the dead letters to their target queues. If it also removes
        them from the source queue, a crash cannot leave them in both places.
        """
        self.is_moved = bool(move.targets) and move.atomic
        return self.is_moved

    def note_losses(self) -> None:
        """If a target queue has lost some of these dead letters in a crash, mark them as waiting for a retry."""
        if self.is_moved or not self.confirm.broken:
            return
        for at in self.confirm.broken:
            self.outcomes[at] = self.wait
        self.problem = next((run.reason for run in self.confirm.outcomes() if run.reason), self.problem)

    def when_final(self, callback: Callable[[], None]) -> None:
        """Call `callback` once the target queues have committed these dead letters, which may be at once.

        The queue that sent them calls this exactly once.
        """
        self.listeners.append(callback)
        self.confirm.close()

    def _finish(self, _: PendingConfirm) -> None:
        self.note_losses()
        listeners, self.listeners = self.listeners, []
        for listener in listeners:
            listener()
        del self.confirm  # It refers to this object, which would otherwise wait for the garbage collector.


Forward = Callable[[QueueSpec, Sequence[pb.Message], LetterKind], Forwarded]
"""Function that sends dead letters of a queue to their targets."""
