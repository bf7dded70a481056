"""Keeps the messages at which a recipient's handler has raised an exception, and decides when to give one up."""

from collections.abc import Sequence
from random import Random

from forebay.common.backoff import Backoff, BackoffSettings
from forebay.common.clock import Clock
from forebay.shovel.endpoints import BATCH_BYTES, BATCH_MESSAGES, Envelope, Outcome, size_of

BACKOFF = BackoffSettings(0.5, 2.0)
MAX_FAILURES = 5
"""Number of retries that must fail, while the handler works for other messages, before a message is undeliverable."""


class FailingMessages:
    """The messages that wait for another attempt after a handler's exception, while later messages pass them.

    An exception can mean a bad message, or an outage behind the handler. Only other messages can tell the two apart.
    """

    def __init__(self, clock: Clock) -> None:
        self.waiting: list[Envelope] = []
        self.handler_works = False
        """Whether the latest news of the handler is a success at the first attempt.

        The success of a retry does not count, because it shows that the handler's exceptions are temporary.
        """
        self.blocker: Envelope | None = None
        """The message that keeps new ones from being tried, after many have passed it. Each of its failures counts."""
        self._has_succeeded = False
        self._failures: dict[int, int] = {}
        """The failures that count toward `MAX_FAILURES`, by the `id` of each message that has raised."""
        self._clock = clock
        self._backoff = Backoff(BACKOFF, clock, Random())  # noqa: S311 only used for jitter
        self._due = 0.0

    @property
    def has_room(self) -> bool:
        """Whether further messages may be tried. One is always allowed, however large the waiting message is."""
        return len(self.waiting) <= BATCH_MESSAGES and size_of(self.waiting[1:]) <= 2 * BATCH_BYTES

    def take_due(self) -> list[Envelope]:
        """Remove and return the messages to try again now. While the handler fails, that is one at a time."""
        self._failures = {id(envelope): self._failures[id(envelope)] for envelope in self.waiting}
        if not self.waiting:
            self._backoff.reset()
        if self._clock.monotonic() < self._due:
            return []
        count = len(self.waiting) if self._has_succeeded else 1
        due, self.waiting = self.waiting[:count], self.waiting[count:]
        return due

    def judge(self, sent: Sequence[Envelope], outcome: Outcome) -> None:
        """Keep each message of `outcome.raised` for a later attempt, or add it to `outcome.undeliverable`."""
        if not (outcome.raised or self._failures):
            return
        problems = {id(envelope): problem for envelope, problem in outcome.raised}
        unhandled = {*map(id, outcome.retry), *(id(envelope) for envelope, _ in outcome.undeliverable)}
        for envelope in sent:
            key = id(envelope)
            if key in problems:
                self._failed(envelope, problems[key], outcome)
            elif key not in unhandled:
                self.handler_works = key not in self._failures
                self._has_succeeded = True

    def _failed(self, envelope: Envelope, problem: str, outcome: Outcome) -> None:
        key = id(envelope)
        self.handler_works &= key in self._failures
        self._has_succeeded = self.handler_works
        self._failures[key] = self._failures.get(key, 0) + (self.handler_works or envelope is self.blocker)
        if self._failures[key] >= MAX_FAILURES:
            outcome.undeliverable.append((envelope, f"{problem}, repeatedly, while other messages succeeded"))
            return
        self.waiting.append(envelope)
        if (now := self._clock.monotonic()) >= self._due:
            self._due = now + self._backoff.fail()
