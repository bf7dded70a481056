"""`OutboxRegistry`: the sent but unacknowledged messages of all Router threads of a process."""

from collections.abc import Container

from forebay.protocols.router.endpoint.balancer import Balancer
from forebay.protocols.router.endpoint.outcome_reporter import OutcomeReporter
from forebay.protocols.router.endpoint.request_buffer import RequestBuffer
from forebay.protocols.router.events import Failure
from forebay.protocols.router.outbox import Outbox, OutboxSettings

OwnedOutbox = tuple[Outbox, OutcomeReporter]


class OutboxRegistry:
    """The send buffers (outboxes) and load balancers of all Router threads of a process, even ended ones."""

    def __init__(self, outgoing: RequestBuffer, settings: OutboxSettings) -> None:
        self.balancers: dict[int, tuple[Balancer, OutcomeReporter]] = {}
        """Each load balancer and the Router thread that uses it, by the ID of the balancer's message stream."""
        self._settings = settings
        self._outgoing = outgoing
        self._outboxes: dict[int, OwnedOutbox] = {}

    def add(self, outbox: Outbox, thread: OutcomeReporter) -> None:
        """Register a send buffer (outbox), together with the Router thread that sends through it."""
        self._outboxes[outbox.incarnation] = outbox, thread

    def remove(self, outbox: Outbox) -> None:
        """Unregister a send buffer (outbox), if it is registered."""
        self._outboxes.pop(outbox.incarnation, None)

    def remove_balancer(self, balancer: Balancer) -> None:
        """Unregister a load balancer that has no messages left, and its send buffers for the group's members."""
        del self.balancers[balancer.incarnation]
        balancer.close()

    def get(self, incarnation: int) -> OwnedOutbox | None:
        """Return the send buffer (outbox) of a message stream, and the Router thread that owns it.

        `incarnation` is the stream's ID. Returns None if it is unknown.
        """
        return self._outboxes.get(incarnation)

    def to(self, recipients: Container[str]) -> list[OwnedOutbox]:
        """Return the send buffers (outboxes) whose recipient is one of the endpoints in `recipients`."""
        return [
            owned for owned in self._outboxes.values() if owned[0].recipient in recipients and not owned[0].multicast
        ]

    def rewind(self, now: float) -> None:
        """Schedule all unacknowledged messages for retransmission, after a reconnect."""
        for balancer, _ in self.balancers.values():
            balancer.reconnected(now)
        for outbox, _ in self._outboxes.values():
            outbox.rewind()
            if outbox.waiting:
                self._outgoing.ready(outbox)

    def tick(self, now: float) -> None:
        """Ask about messages whose receipts are overdue, and let the load balancers look for group members."""
        for outbox, thread in list(self._outboxes.values()):
            if probe := outbox.probe(now):
                self._outgoing.probe(probe)
            if not outbox.confirmations:
                continue
            if not outbox.multicast:
                if inquiry := outbox.inquiry(now):
                    self._outgoing.probe(inquiry)
            elif outbox.confirmations.overdue(now, self._settings.max_probe_interval):
                thread.report_unconfirmed(outbox, range(outbox.transmitted), "no router has confirmed the message")
        for balancer, _ in list(self.balancers.values()):
            balancer.tick(now)

    def prune(self) -> None:
        """Remove the empty send buffers and load balancers of the Router threads that have ended.

        A thread keeps all of them while one of its load balancers has unfinished messages.
        """
        busy = {owner for balancer, owner in self.balancers.values() if not balancer.empty}
        for balancer, owner in list(self.balancers.values()):
            if owner.ended.done() and owner not in busy:
                self.remove_balancer(balancer)
        for outbox, owner in list(self._outboxes.values()):
            if owner.ended.done() and owner not in busy and outbox.empty:
                self.remove(outbox)

    def abandon(self, failure: Failure, senders: Container[OutcomeReporter] | None = None) -> None:
        """Fail all unacknowledged messages of the Router threads in `senders`, by default of all threads.

        Nothing then waits for their acknowledgements.
        """
        outboxes = [owned for owned in self._outboxes.values() if senders is None or owned[1] in senders]
        # A balancer hands an abandoned message to its next member, until none is left.
        while pending := [owned for owned in outboxes if not owned[0].empty]:
            for outbox, thread in pending:
                thread.abandon(outbox, failure)
        for balancer, thread in self.balancers.values():
            if senders is None or thread in senders:
                balancer.drop_backlog(balancer.next, failure)

    def withdraw_jobs(self, failure: Failure, groups: Container[str] | None = None) -> None:
        """Fail the load-balanced messages that are still waiting to be assigned to a group member.

        If `groups` is given, only the messages to those groups fail.
        """
        for balancer, _ in self.balancers.values():
            if groups is None or balancer.recipient in groups:
                balancer.drop_backlog(balancer.next, failure)

    def unresolved(self) -> int:
        """Return a lower bound on the number of this process's outgoing messages that have no outcome yet."""
        sent = sum(outbox.unresolved for outbox, _ in self._outboxes.values())
        return sent + sum(balancer.waiting for balancer, _ in self.balancers.values())

    @property
    def empty(self) -> bool:
        """Whether all of this process's outgoing messages have been acknowledged or have failed."""
        return all(pending.empty for table in (self._outboxes, self.balancers) for pending, _ in table.values())
