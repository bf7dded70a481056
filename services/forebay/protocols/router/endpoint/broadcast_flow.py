"""Asks a router that has a Spill to keep the broadcasts for threads that have fallen behind."""

from forebay.pb.router.v1 import router_pb2 as pb
from forebay.protocols.router.endpoint.flow_gate import ROUTER
from forebay.protocols.router.endpoint.mailbox import Mailbox
from forebay.protocols.router.endpoint.request_buffer import RequestBuffer


class BroadcastFlow:
    """The threads of one process whose broadcasts the router has been asked to hold."""

    def __init__(self, outgoing: RequestBuffer) -> None:
        self.router_holds = False
        """Whether the router honors such requests."""
        self.with_backlog: set[Mailbox] = set()
        """The threads for which broadcasts may be waiting at the router or in its Spill."""
        self._outgoing = outgoing
        self._held: set[Mailbox] = set()

    def restart(self, *, router_holds: bool) -> None:
        """Begin a new attachment, and repeat the requests that still apply."""
        self.router_holds = router_holds
        if not router_holds:
            self._held.clear()
            self.with_backlog.clear()
        for thread in self._held:
            self._outgoing.hold_broadcasts(thread.name, hold=True)

    def received_held(self, parcel: pb.Parcel, thread: Mailbox) -> None:
        """Confirm a parcel from a thread's backlog, or note that the backlog has ended."""
        if parcel.held_ticket:
            self._outgoing.confirm_held(thread.name, parcel.held_ticket)
        if parcel.count:
            self.with_backlog.add(thread)
        elif thread not in self._held:
            self.with_backlog.discard(thread)

    def forget(self, thread: Mailbox) -> None:
        """Discard the state of a thread that has ended."""
        self._held.discard(thread)
        self.with_backlog.discard(thread)

    def received(self, thread: Mailbox) -> None:
        """Have further broadcasts held if a thread now has enough."""
        if self.router_holds and thread not in self._held and thread.queue.broadcast_fill >= 1:
            self._held.add(thread)
            self.with_backlog.add(thread)
            self._outgoing.hold_broadcasts(thread.name, hold=True)
            thread.gate.waiters[ROUTER] = None

    def release(self, thread: Mailbox) -> None:
        """Ask for a thread's broadcasts again if it has caught up, or else go on waiting."""
        if thread.queue.broadcast_fill > 1 / 2:
            thread.gate.waiters[ROUTER] = None
        elif thread in self._held:
            self._held.remove(thread)
            self._outgoing.hold_broadcasts(thread.name, hold=False)
