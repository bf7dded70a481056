"""Fake connections without sockets, driven by the test."""

from dataclasses import dataclass, field

from forebay.outfeed.sending.close_reason import CloseCause, CloseReason
from forebay.outfeed.sending.feed import Outcome
from support.outfeed.recording_feed import tokens


class FakeConnection:
    """A fake of `forebay.outfeed.sending.connection.Connection`."""

    def __init__(self, feed, settings, login=None) -> None:
        self.feed = feed
        self.settings = settings
        self.login = login
        self.capacity = 0
        self.unanswered = 0
        self.skips_check = False
        self.streams = True
        self.compresses = self.is_secured = False
        self.close_requested = self.failed_internally = False
        self.endpoint: tuple[str, int] | None = None
        self.ended = ""
        self.grace: float | None = None
        self.wakes = 0
        self.polls = 0

    async def connect(self, host: str, port: int) -> None:
        self.endpoint = (host, port)

    def wake(self) -> None:
        self.wakes += 1

    def poll(self, now: float) -> None:
        self.polls += 1

    def close(self, reason: str, grace: float = 0.0) -> None:
        self.close_requested = True
        self.ended, self.grace = reason, grace
        if not grace or not self.unanswered:
            self.end(reason, CloseCause.WANTED)

    # Events that the test triggers

    def open(self, capacity: int = 10) -> None:
        """Simulate a completed handshake."""
        self.capacity = capacity
        self.feed.up(self)

    def answer(self, outcome: Outcome = Outcome.ACCEPTED, reply: str = "239") -> None:
        """Simulate the peer's reply to one article."""
        self.feed.settle(outcome, tokens(1), reply)

    def end(self, reason: str = "the connection broke", cause: CloseCause = CloseCause.CONNECTION_LOST) -> None:
        """Simulate the loss of the connection."""
        self.capacity = 0
        self.feed.down(self, CloseReason(cause, reason))


@dataclass
class FakeConnectionFactory:
    """Creates and records the connections of the pool under test."""

    created: list[FakeConnection] = field(default_factory=list)

    def __call__(self, feed, settings, login=None) -> FakeConnection:
        self.created.append(FakeConnection(feed, settings, login))
        return self.created[-1]

    @property
    def last(self) -> FakeConnection:
        return self.created[-1]
