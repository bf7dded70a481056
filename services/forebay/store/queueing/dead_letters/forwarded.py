"""The result of sending a batch of dead letters, as its source sees it."""

from collections.abc import Callable, Sequence

from forebay.pb.store.v1 import store_pb2 as pb
from forebay.store.queueing.commit.moves import Move
from forebay.store.queueing.dead_letters.decision import STAYING, LetterKind, Outcome
from forebay.store.queueing.publishing.pending_confirm import PendingConfirm
from forebay.store.queueing.spec import QueueSpec


class Forwarded:
    """The outcome of each letter of a batch. Until the commit, a crash of a target can still make a letter wait."""

    def __init__(self, outcomes: list[Outcome], problem: str = "", wait: Outcome = Outcome.WAIT_IN_LINE) -> None:
        self.outcomes = outcomes
        self.problem = problem
        """Reason why letters wait or are set aside; empty if they only wait for a change of the configuration."""
        self.confirm = PendingConfirm(0, len(outcomes), 0, self._finish)
        self.listeners: list[Callable[[], None]] = []
        """Called once the outcomes are final."""
        self.is_moved = False
        """Whether the letters leave their source in the move in which they arrive."""
        self.wait = wait
        """The outcome of the letters that a target loses."""

    def positions(self, *outcomes: Outcome) -> list[int]:
        """Return the positions of the letters with one of these outcomes."""
        if not any(outcome in self.outcomes for outcome in outcomes):  # much faster, and the usual case
            return []
        return [at for at, outcome in enumerate(self.outcomes) if outcome in outcomes]

    def leaving(self) -> list[int]:
        """Return the positions of the letters that their source is to remove."""
        return [at for at, outcome in enumerate(self.outcomes) if outcome not in STAYING]

    def join(self, move: Move) -> bool:
        """Return whether the source is to remove the letters with this move. No crash can then bring them back."""
        self.is_moved = bool(move.targets) and move.atomic
        return self.is_moved

    def note_losses(self) -> None:
        """Make the letters wait that a target has lost so far."""
        if self.is_moved or not self.confirm.broken:
            return
        for at in self.confirm.broken:
            self.outcomes[at] = self.wait
        self.problem = next((each.reason for each in self.confirm.outcomes() if each.reason), self.problem)

    def when_final(self, callback: Callable[[], None]) -> None:
        """Call back once the targets have committed, which may be at once. The source calls this exactly once."""
        self.listeners.append(callback)
        self.confirm.close()

    def _finish(self, _: PendingConfirm) -> None:
        self.note_losses()
        listeners, self.listeners = self.listeners, []
        for listener in listeners:
            listener()
        del self.confirm  # It refers to this object, which would otherwise wait for the garbage collector.


Forward = Callable[[QueueSpec, Sequence[pb.Message], LetterKind], Forwarded]
"""Sends dead letters of a queue to their targets."""
