"""The sliding window of a link: numbers frames, retains them until acknowledged, and detects duplicates and gaps."""

from dataclasses import dataclass

from forebay.pb.router.v1 import router_pb2 as pb

MAX_FRAMES = 256
"""Default limit of unacknowledged frames."""


@dataclass(frozen=True)
class RetrySettings:
    """Retransmission settings of a link."""

    attempts: int = 5
    """Transmissions of a frame after which the link is considered down."""
    interval: float = 1.0
    """Seconds to wait for an acknowledgement."""


@dataclass(slots=True)
class Frame:
    """A numbered message that awaits acknowledgement."""

    request: pb.LinkRequest
    sent: float
    """Monotonic time of the last transmission."""
    tries: int = 1


class LinkWindow:
    """Sequence state for both directions between two routers. It outlives individual streams."""

    def __init__(self, retry: RetrySettings, epoch: int) -> None:
        """`epoch` distinguishes this window's numbers from those of earlier windows."""
        self.received = 0
        """Highest frame number received without a gap."""
        self.limit = MAX_FRAMES
        """Maximum unacknowledged frames; lower for UDP."""
        self.retry = retry
        """May be replaced at any time."""
        self._epoch = epoch
        self._theirs = 0
        """The other side's epoch."""
        self._next = 1
        self._frames: dict[int, Frame] = {}
        """Unacknowledged frames, in order."""

    @property
    def full(self) -> bool:
        """Whether the limit of unacknowledged frames is reached."""
        return len(self._frames) >= self.limit

    def send(self, request: pb.LinkRequest, now: float) -> Frame:
        """Number a message and retain it."""
        request.number, request.epoch = self._next, self._epoch
        frame = self._frames[self._next] = Frame(request, now)
        self._next += 1
        return frame

    @property
    def base(self) -> int:
        """Lowest frame number that may still be sent."""
        return next(iter(self._frames), self._next)

    def acknowledge(self, received: int) -> None:
        """Release all frames up to `received`."""
        while self._frames and (number := next(iter(self._frames))) <= received:
            del self._frames[number]

    def accept(self, request: pb.LinkRequest | pb.LinkResponse) -> bool:
        """Return whether an incoming frame is the next in order. Any other is a duplicate or will be retransmitted."""
        if request.epoch != self._theirs:
            self._theirs, self.received = request.epoch, 0
        self.received = max(self.received, request.base - 1)
        if request.number != self.received + 1:
            return False
        self.received = request.number
        return True

    def overdue(self, now: float) -> list[Frame]:
        """Return all unacknowledged frames if the oldest has timed out."""
        first = next(iter(self._frames.values()), None)
        if first is None or now - first.sent < self.retry.interval:
            return []
        return self.retransmit(now)

    def retransmit(self, now: float) -> list[Frame]:
        """Return all unacknowledged frames, and count the attempt."""
        frames = list(self._frames.values())
        for frame in frames:
            frame.sent = now
            frame.tries += 1
        return frames

    @property
    def exhausted(self) -> bool:
        """Whether the oldest frame has used up its attempts."""
        first = next(iter(self._frames.values()), None)
        return first is not None and first.tries > self.retry.attempts

    def abandon(self) -> list[pb.Freight]:
        """Discard the unacknowledged frames, and return their freight."""
        left = [frame.request.freight for frame in self._frames.values() if frame.request.HasField("freight")]
        self._frames.clear()
        return left
