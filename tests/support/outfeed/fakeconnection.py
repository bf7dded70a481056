"""Connections that never open a socket: the test says what becomes of each."""

from dataclasses import dataclass, field

from forebay.outfeed.sending.close_reason import CloseCause, CloseReason
from forebay.outfeed.sending.feed import Outcome
from support.outfeed.recordingfeed import tokens


class FakeConnection:
    """In the place of `forebay.outfeed.sending.connection.Connection`; every one made is in `Connections.made`."""

    def __init__(self, feed, settings, login=None) -> None:
        self.feed = feed
        self.settings = settings
        self.login = login
        self.capacity = 0
        self.unanswered = 0
        self.skips_check = False
        self.streams = True
        self.compresses = False
        self.close_requested = self.failed_internally = False
        self.place: tuple[str, int] | None = None
        self.ended = ""
        self.grace: float | None = None
        self.wakes = 0
        self.polls = 0

    async def connect(self, host: str, port: int) -> None:
        self.place = (host, port)

    def wake(self) -> None:
        self.wakes += 1

    def poll(self, now: float) -> None:
        self.polls += 1

    def close(self, reason: str, grace: float = 0.0) -> None:
        self.close_requested = True
        self.ended, self.grace = reason, grace
        if not grace or not self.unanswered:
            self.end(reason, CloseCause.WANTED)

    # What the test has happen

    def open(self, capacity: int = 10) -> None:
        """The handshake is done."""
        self.capacity = capacity
        self.feed.up(self)

    def answer(self, outcome: Outcome = Outcome.ACCEPTED, reply: str = "239") -> None:
        """The peer answers about one article."""
        self.feed.settle(outcome, tokens(1), reply)

    def end(self, reason: str = "the connection broke", cause: CloseCause = CloseCause.CONNECTION_LOST) -> None:
        """The connection is gone."""
        self.capacity = 0
        self.feed.down(self, CloseReason(cause, reason))


@dataclass
class Connections:
    """Makes the connections of the lines under test."""

    made: list[FakeConnection] = field(default_factory=list)

    def __call__(self, feed, settings, login=None) -> FakeConnection:
        self.made.append(FakeConnection(feed, settings, login))
        return self.made[-1]

    @property
    def last(self) -> FakeConnection:
        return self.made[-1]
