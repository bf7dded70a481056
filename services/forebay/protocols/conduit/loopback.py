"""Delivery from local publishers to local subscribers, without using the network."""

from collections.abc import Callable, Hashable, Sequence
from math import inf

from forebay.protocols.conduit.declarations.routing_table import SampleTargets
from forebay.protocols.conduit.reliability.discards import LOCAL
from forebay.protocols.conduit.reliability.receipts import Origin, OriginLog
from forebay.protocols.conduit.reliability.waiters import Obstacle, Waiters
from forebay.protocols.conduit.subscribers import Delivery, Guard, offer, take_or_discard

MAX_SAMPLES = 4096
"""Number of samples that may wait for this node's own subscribers before backpressure starts.

The limit applies to each publisher separately.
"""
MAX_BYTES = 1 << 20
"""Number of payload bytes that may wait for this node's own subscribers before backpressure starts.

The limit applies separately to each publisher, and to each URI that is written without a publisher.
"""
POLL_INTERVAL = 0.01
"""Seconds before a refused sample is offered again."""


class _Backlog:
    """A queue of samples from one local publisher or URI that subscribers on this node have yet to accept."""

    __slots__ = ("base", "due", "nbytes", "origins", "payloads", "reliable", "rid", "taken", "targets", "waiters")

    def __init__(self, rid: int, targets: Callable[[], SampleTargets], *, reliable: bool) -> None:
        self.rid = rid
        self.targets = targets
        self.reliable = reliable
        self.payloads: list[bytes] = []
        self.base = 0
        """Number of samples that have been removed from this backlog so far."""
        self.origins = OriginLog()
        self.nbytes = 0
        self.due = -inf
        self.taken: set[int] = set()
        """The numbers of the local subscriptions that have already accepted the oldest queued sample.

        If that sample is offered again, they are skipped.
        """
        self.waiters = Waiters()
        """The callbacks to wake when `base` reaches their position."""

    @property
    def end(self) -> int:
        return self.base + len(self.payloads)

    def remove(self, count: int) -> None:
        self.nbytes -= sum(map(len, self.payloads[:count]))
        del self.payloads[:count]
        self.base += count
        self.origins.release(self.base)
        self.waiters.wake(self.base)


class Loopback:
    """Delivers samples from this node's publishers to this node's subscribers, without the network.

    Each publisher has its own ordered queue, so a slow subscriber delays only the publishers that it subscribes to.
    Subscribers' handlers are called from `housekeep`. They run on the thread that writes, but never during a write.
    """

    def __init__(self, own_id: bytes, admits: Callable[[Guard], bool], wake: Callable[[], None]) -> None:
        """Create the queues from this node's publishers to its own subscribers.

        `wake` asks the node to call `housekeep` soon, which delivers the queued samples.
        """
        self._own_id = own_id
        self._admits = admits
        self._wake = wake
        self._backlogs: dict[Hashable, _Backlog] = {}
        """The non-empty queues of samples that wait for local subscribers.

        The key is the publisher, or the URI for samples that are written without one.
        """

    def has_room(self, writer: Hashable) -> bool:
        """Return whether more samples from `writer` may be queued for this node's own subscribers.

        `writer` is a publisher, or a URI for samples that are written without one.
        """
        backlog = self._backlogs.get(writer)
        return backlog is None or (len(backlog.payloads) < MAX_SAMPLES and backlog.nbytes < MAX_BYTES)

    def undelivered(self, rid: int) -> int:
        """Return how many samples of a resource local subscribers have not accepted yet."""
        return sum(len(backlog.payloads) for backlog in self._backlogs.values() if rid and backlog.rid == rid)

    def obstacle(self, rid: int) -> Obstacle | None:
        """Return an object to wait on until local subscribers accept the queued samples of a resource.

        Return None if no such sample is queued.
        """
        for backlog in self._backlogs.values() if rid else ():
            if backlog.rid == rid and backlog.payloads:
                return Obstacle(backlog.waiters, backlog.end)
        return None

    def receipt(self, writer: Hashable) -> Callable[[], Obstacle | None]:
        """Return a function that tells whether the samples that `writer` has queued so far are still waiting.

        The function returns an object to wait on, or None once each of them was accepted or discarded. Later samples
        and other writers do not prolong the wait.
        """
        if (backlog := self._backlogs.get(writer)) is None:
            return lambda: None
        end = backlog.end
        return lambda: Obstacle(backlog.waiters, end) if backlog.base < end else None

    def add(
        self,
        writer: Hashable,
        rid: int,
        targets: Callable[[], SampleTargets],
        samples: Sequence[bytes],
        origin: Origin | None = None,
        position: int = 0,
        *,
        reliable: bool,
    ) -> None:
        """Queue samples for the subscribers on this node. Unreliable samples are dropped if the queue is full.

        Each `writer`, which is a publisher or a URI, has its own queue. `rid` is the resource ID, or 0 if the samples
        were written with only a URI. `targets` is called at delivery time to look up the subscribers.
        """
        if not samples or not (reliable or self.has_room(writer)):
            return
        backlog = self._backlogs.get(writer)
        if backlog is None:
            backlog = self._backlogs[writer] = _Backlog(rid, targets, reliable=reliable)
        # Writes by URI share a backlog, whatever their reliability.
        backlog.reliable |= reliable
        if origin:
            backlog.origins.add(origin, backlog.end, backlog.end + len(samples), position)
        backlog.payloads += samples
        backlog.nbytes += sum(map(len, samples))
        self._wake()

    def housekeep(self, now: float) -> None:
        """Deliver the queued samples, once to each subscriber."""
        for writer, backlog in list(self._backlogs.items()):
            if backlog.due <= now:
                # Set this first, so that a handler that raises is not retried immediately.
                backlog.due, base = now + POLL_INTERVAL, backlog.base
                try:
                    self._serve(backlog)
                except Exception:
                    # Schedule another pass for the work that this exception skips.
                    self._wake()
                    raise
                if not backlog.payloads:
                    del self._backlogs[writer]
                elif backlog.base > base:
                    # Take turns, or the first writer would get all the room that a slow subscriber makes.
                    self._backlogs[writer] = self._backlogs.pop(writer)

    def flush(self, now: float) -> None:
        """Offer all queued samples to the local subscribers now.

        Samples that were just refused are offered again without the usual delay.
        """
        for backlog in self._backlogs.values():
            backlog.due = -inf
        self.housekeep(now)

    def discard_all(self) -> None:
        """Discard all samples that wait for local subscribers. They are counted as if the subscribers had left."""
        for backlog in self._backlogs.values():
            count = len(backlog.payloads)
            if backlog.reliable and count:
                backlog.origins.discard(LOCAL, backlog.base, backlog.base + count)
            backlog.remove(count)

    def due(self) -> float:
        """Return the time at which queued samples must next be offered to local subscribers."""
        return min((backlog.due for backlog in self._backlogs.values()), default=inf)

    def _serve(self, backlog: _Backlog) -> None:
        payloads, targets = backlog.payloads[:], backlog.targets()
        count, delivery = len(payloads), Delivery(self._own_id, backlog.rid, targets.uri, payloads)
        if backlog.reliable:
            taken, discarded = take_or_discard(delivery, targets.own, self._admits, backlog.taken)
            if discarded:
                backlog.origins.discard(LOCAL, backlog.base + taken, backlog.base + count)
            backlog.remove(taken + discarded)
            if taken + discarded < count:
                return
        else:
            # Remove them first, so that nobody gets them twice if a handler raises.
            backlog.remove(count)
            offer(delivery, targets.own, self._admits)
        if backlog.payloads:
            # Handlers have written more.
            backlog.due = -inf
            self._wake()
