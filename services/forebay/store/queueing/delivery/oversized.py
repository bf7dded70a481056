"""Schedules the messages that are held back because they exceed a consumer's receive limit. No I/O."""

from math import inf

from forebay.common.plurals import Count
from forebay.store.backing.run import Run, Span
from forebay.store.queueing.delivery.chosen_messages import ChosenMessages
from forebay.store.queueing.delivery.responses import ENVELOPE_BYTES

FIRST_DELAY = 1.0
MAX_DELAY = 600.0
"""Maximum seconds for which an oversized message is held back before it is offered again."""


def fits(size_bytes: int, receive_limit: float) -> bool:
    """Return whether a response with one message of `size_bytes` fits within a client's `receive_limit`.

    Checking one message is enough, because a large message is sent in a response of its own.
    """
    return size_bytes + ENVELOPE_BYTES <= receive_limit


class OversizedMessages:
    """The messages that a queue holds back because they exceed a consumer's maximum receive size.

    They are offered again after a delay, because a client's real limit may be higher than the one that it declared.
    Each such attempt can break the consumer's stream. So all of these messages share one delay, which grows with each
    attempt, and other messages are delivered meanwhile.
    """

    __slots__ = ("_delay", "_expiries", "due", "sizes")

    def __init__(self) -> None:
        self.sizes: dict[Span, int] = {}
        self._expiries: dict[Span, float] = {}
        self._delay = 0.0
        self.due = -inf
        """The monotonic time at which the oversized messages are offered again."""

    def add(self, message: Run, now: float, expires_at: float) -> None:
        """Hold back a message that is too large for a consumer, and restart the delay that all of them share.

        `now` and `expires_at` are monotonic times.
        """
        is_repeated = now < self.due + MAX_DELAY
        self._delay = min(2 * self._delay, MAX_DELAY) if is_repeated else FIRST_DELAY
        self.due = now + self._delay
        self.sizes[message.span] = message.size_bytes
        self._expiries[message.span] = expires_at

    @property
    def next_due(self) -> float:
        """The monotonic time at which the first held-back oversized message must be requeued.

        That is when the shared retry delay ends or a message's TTL does, whichever comes first.
        """
        return min([self.due, *self._expiries.values()])

    def take(self, receive_limit: float) -> dict[Span, int]:
        """Remove and return the held-back messages that fit a consumer's receive limit, with their sizes."""
        return self._remove([span for span, size in self.sizes.items() if fits(size, receive_limit)])

    def take_due(self, until: float) -> dict[Span, int]:
        """Remove and return the oversized messages that must be requeued by the monotonic time `until`.

        A message is due when its retry delay or its TTL ends. The result maps each message to its size.
        """
        return self._remove([span for span, at in self._expiries.items() if min(self.due, at) <= until])

    def withdraw(self, chosen: ChosenMessages) -> dict[Span, int]:
        """Remove and return the chosen messages, with their sizes."""
        return self._remove(list(filter(chosen.overlaps, self.sizes)))

    def _remove(self, spans: list[Span]) -> dict[Span, int]:
        for span in spans:
            del self._expiries[span]
        return {span: self.sizes.pop(span) for span in spans}

    @property
    def problem(self) -> str:
        """A warning that messages are held back for exceeding a consumer's receive limit, with the remedy.

        It is empty if there are none.
        """
        if not self.sizes:
            return ""
        needed = max(self.sizes.values()) + ENVELOPE_BYTES
        subject = Count(len(self.sizes), "message exceeds", "messages exceed")
        verb = "is" if subject.number == 1 else "are"
        return (
            f"{subject} a consumer's receive limit, and {verb} held back: "
            f"raise the limit of its gRPC channel and its max_response_bytes to at least {needed}"
        )
