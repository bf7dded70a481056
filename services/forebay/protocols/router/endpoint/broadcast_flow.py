"""Asks the router to buffer broadcasts for a Router thread that cannot keep up.

This requires a router that can spill messages to Redis.
"""

from forebay.pb.router.v1 import router_pb2 as pb
from forebay.protocols.router.endpoint.flow_gate import ROUTER
from forebay.protocols.router.endpoint.mailbox import Mailbox
from forebay.protocols.router.endpoint.request_buffer import RequestBuffer


class BroadcastFlow:
    """Tracks a process's Router threads that are so far behind that the router buffers their broadcasts."""

    def __init__(self, outgoing: RequestBuffer) -> None:
        self.router_holds = False
        """Whether the router can buffer the broadcasts for a Router thread that has fallen behind."""
        self.with_backlog: set[Mailbox] = set()
        """The Router threads that may still have buffered broadcasts waiting, in the router's memory or in Redis."""
        self._outgoing = outgoing
        self._held: set[Mailbox] = set()

    def restart(self, *, router_holds: bool) -> None:
        """After a reconnect, ask the router again to buffer the broadcasts for slow Router threads.

        `router_holds` is whether the new router can do that.
        """
        self.router_holds = router_holds
        if not router_holds:
            self._held.clear()
            self.with_backlog.clear()
        for thread in self._held:
            self._outgoing.hold_broadcasts(thread.name, hold=True)

    def received_held(self, parcel: pb.Parcel, thread: Mailbox) -> None:
        """Handle a batch of broadcasts that the router had buffered for a slow Router thread.

        Acknowledge it if required. An empty batch means that the router has no more.
        """
        if parcel.held_ticket:
            self._outgoing.confirm_held(thread.name, parcel.held_ticket)
        if parcel.count:
            self.with_backlog.add(thread)
        elif thread not in self._held:
            self.with_backlog.discard(thread)

    def forget(self, thread: Mailbox) -> None:
        """Stop tracking the buffered broadcasts of a Router thread that has ended."""
        self._held.discard(thread)
        self.with_backlog.discard(thread)

    def received(self, thread: Mailbox) -> None:
        """Check a Router thread's queue after broadcasts have arrived.

        If the queue has reached its limit, and the router can buffer broadcasts, ask it to buffer the thread's later
        ones.
        """
        if self.router_holds and thread not in self._held and thread.queue.broadcast_fill >= 1:
            self._held.add(thread)
            self.with_backlog.add(thread)
            self._outgoing.hold_broadcasts(thread.name, hold=True)
            thread.gate.waiters[ROUTER] = None

    def release(self, thread: Mailbox) -> None:
        """Ask the router to resume sending broadcasts to a slow endpoint once its queue is at most half full.

        If the queue is still fuller than that, arrange for this method to be called again when the queue has drained.
        """
        if thread.queue.broadcast_fill > 1 / 2:
            thread.gate.waiters[ROUTER] = None
        elif thread in self._held:
            self._held.remove(thread)
            self._outgoing.hold_broadcasts(thread.name, hold=False)
