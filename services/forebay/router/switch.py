"""The forwarding core: routes each message to a local process, a peer router or another domain."""

from collections import Counter
from collections.abc import Callable, Iterable, Sequence
from dataclasses import replace
from functools import partial
from typing import Protocol

from forebay.common.clock import Clock
from forebay.pb.router.v1 import router_pb2 as pb
from forebay.protocols.router.address import split
from forebay.protocols.router.events import Failure
from forebay.protocols.router.flags import CONFIRM, MULTICAST, NOTIFY_DROP, RETRANSMITTED, SENT_ONCE, URGENT
from forebay.protocols.router.receipts import receipt_for
from forebay.protocols.router.skal import (
    ALARM_DROP_TTL,
    ALARM_RECIPIENT_STALLED,
    ALARM_STALLED,
    CONTROL_TTL,
    DROP_DISCONNECTED,
    DROP_FULL,
    DROP_GROUP_FULL,
    DROP_NAMES,
    DROP_NO_MEMBERS,
    OUTCOME_UNKNOWN,
)
from forebay.router.alarm_board import AlarmBoard
from forebay.router.backlog import BroadcastBacklog
from forebay.router.crash_log import CrashLog, CrashRecord
from forebay.router.group_routes import GroupRoutes
from forebay.router.held_broadcasts import HeldBroadcasts
from forebay.router.output_queue import OutputQueue, OverflowStore, Waiter
from forebay.router.queue_memory import QueueMemory
from forebay.router.registry import ThreadRecord, ThreadRegistry
from forebay.router.settings import RouterSettings
from forebay.router.traces import Tracer
from forebay.router.unknown_recipient_buffer import RESTART_FACTOR, UnknownRecipientBuffer
from forebay.runtime.grpc.refusals import Refusals

DEGRADATIONS = {"TOO_MANY_PROCESSES": "ProcessLimit", "TOO_MANY_THREADS": "ThreadLimit"}


class ThreadObserver(Protocol):
    """An observer of changes to the Router threads and groups at this router.

    The links to the other routers of the domain implement it, in order to announce the changes.
    """

    def thread_added(self, entry: ThreadRecord) -> None:
        """Handle the registration of a Router thread at this router."""
        ...

    def thread_removed(self, name: str) -> None:
        """Handle the removal of a Router thread that was registered at this router."""
        ...

    def threads_moving(self, names: Sequence[str]) -> None:
        """Handle the news that these Router threads will register at another router, because this one is stopping."""
        ...

    def group_changed(self, group: str, *, here: bool) -> None:
        """Handle a group gaining its first local member (`here`) or losing its last."""
        ...


class Switch:
    """Holds the routing tables and forwards messages, receipts, signals and crash notices. No I/O."""

    def __init__(self, settings: RouterSettings, clock: Clock) -> None:
        self.settings = settings
        self.clock = clock
        self.registry = ThreadRegistry()
        self.groups = GroupRoutes()
        self.routes: dict[str, OutputQueue] = {}
        """The next hop to each other domain."""
        self.alarms = AlarmBoard(clock, settings.router)
        self.crashes = CrashLog()
        self.refusals = Refusals(clock, DEGRADATIONS)
        """Counts the processes, threads and links that were refused."""
        self.queue_memory = QueueMemory()
        self.traces = Tracer()
        self.unknown_recipients = UnknownRecipientBuffer(clock, settings.grace, settings.grace_bytes)
        self.output_queues: set[OutputQueue] = set()
        """The output queues of the local processes."""
        self.links: set[OutputQueue] = set()
        """The output queues of all linked routers."""
        self.peers: set[OutputQueue] = set()
        """The subset of `links` that leads to routers of this domain."""
        self.observers: set[ThreadObserver] = set()
        self.awaited_groups: set[str] = set()
        """The groups whose members are expected to reconnect to another router, because this one is stopping.

        This router does not announce that such a group has lost its last local member, so that senders of load-balanced
        messages wait for the members to return.
        """
        self._moving: set[str] = set()
        self.on_vacated: Callable[[str], None] = lambda _: None
        """A callback that receives the name of each endpoint that is removed from the registry."""
        self.messages = 0
        """Number of messages forwarded."""
        self.dropped: Counter[str] = Counter()
        """Number of dropped messages for each drop reason, such as `skal-drop-no-recipient`."""
        self.group_loss_at: float | None = None
        """Monotonic time at which a group member last missed messages because of a full queue or a disconnect.

        It is None if that has not happened.
        """
        self.overflows: Callable[[OutputQueue], OverflowStore | None] = lambda _: None
        """Creates the Redis storage that takes the excess messages of an output queue at its memory limit.

        It returns None if spilling is not possible.
        """
        self.has_spill = False
        self.held_broadcasts = HeldBroadcasts(
            self.groups, self.registry, settings.router, clock, partial(self.count, DROP_GROUP_FULL)
        )
        self._stalls: dict[OutputQueue, float] = {}
        """The output queues that became full and have not drained since, with the time at which each became full."""

    @property
    def stalled(self) -> int:
        """Number of output queues to client processes or linked routers that became full and have not drained since."""
        return len(self._stalls)

    def configure(self, settings: RouterSettings) -> None:
        """Apply new settings, except the name and domain."""
        previous = self.settings
        self.settings = settings = replace(settings, router=previous.router, domain=previous.domain)
        self.unknown_recipients.configure(settings.grace, settings.grace_bytes)
        self._limit_queues()

    def _limit_queues(self) -> None:
        output_queues = self.output_queues | self.links
        backlogs = self.held_broadcasts.queues()
        limits = self.queue_memory.limits(output_queues | backlogs, self.settings)
        for backlog in backlogs:
            backlog.limits = limits
        for output_queue in output_queues:
            if output_queue.limits is not limits:
                output_queue.set_limits(limits)

    def output_queue(self, name: str) -> OutputQueue:
        """Create an output queue to a process or router."""
        return self.connect(OutputQueue(name, self.settings.output_queues))

    def connect[OutputQueueT: OutputQueue](self, output_queue: OutputQueueT) -> OutputQueueT:
        """Connect an output queue to this switch, and return the queue.

        The queue then uses the switch's clock, and calls the switch to resume its paused senders when it drains.
        """
        output_queue.release, output_queue.monotonic = self._low, self.clock.monotonic
        return output_queue

    # Messages.

    def parcels(self, parcels: Iterable[pb.Parcel], source: OutputQueue | None) -> None:
        """Forward batches of messages from a process or link."""
        for parcel in parcels:
            if parcel.ttl:
                parcel.ttl -= 1
                self._route(parcel, source)
            else:
                self._ttl_expired(parcel, source)

    def reroute(self, parcels: Iterable[pb.Parcel], *, transmitted: bool) -> None:
        """Reroute or drop the messages that were queued for a link that has failed permanently.

        `transmitted` means that the messages were already sent and may have arrived. The router never forwards such
        messages again itself, but leaves retransmission to their sender. The sender thus always knows whether a
        duplicate may exist, and so whether a later report of a drop really means that the message was not delivered.
        """
        extra = f"router {self._here()} lost the link that carried the message"
        for parcel in parcels:
            if self._to_own_group(parcel):
                # Members at other routers have received it, so the sender gets no notice.
                self._discard(parcel, OUTCOME_UNKNOWN if transmitted else DROP_NAMES[pb.OUTCOME_NO_NETWORK])
            elif not transmitted:
                self._route(parcel, None)
            elif parcel.flags & SENT_ONCE or self._next_hop(parcel.recipient) is None:
                self.drop(parcel, pb.OUTCOME_NO_NETWORK, extra, OUTCOME_UNKNOWN)
            elif parcel.count:
                self.receipts([receipt_for(parcel, pb.OUTCOME_GAP)])

    def _to_own_group(self, parcel: pb.Parcel) -> bool:
        return bool(parcel.flags & MULTICAST) and split(parcel.recipient)[1] == self.settings.domain

    def _route(self, parcel: pb.Parcel, source: OutputQueue | None) -> None:
        name, domain = split(parcel.recipient)
        if domain != self.settings.domain:
            if output_queue := self.routes.get(domain):
                self._send(parcel, output_queue)
            else:
                self._hold_or_drop(f"@{domain}", parcel)
        elif parcel.flags & MULTICAST:
            self._fan_out(parcel, name, source)
        elif entry := self.registry.entries.get(name):
            self._send(parcel, entry.output_queue)
        elif self._is_for_former_member(name, parcel):
            self._drop_unroutable(parcel)
        else:
            self._hold_or_drop(name, parcel)

    def _is_for_former_member(self, name: str, parcel: pb.Parcel) -> bool:
        """Return whether to refuse a load-balanced message at once instead of buffering it.

        The message is for `name`, a member of a group, which is not in this router's registry. After a refusal, the
        sender chooses another member. Otherwise the message may be buffered in case this member reconnects.
        """
        if parcel.flags & RETRANSMITTED:
            return False
        if parcel.group in self.awaited_groups:
            return True  # It could be lost with this router, and the subscriber would refuse its retransmission.
        return not self.unknown_recipients.expects(name) and bool(self.groups.output_queues(parcel.group))

    def _hold_or_drop(self, name: str, parcel: pb.Parcel) -> None:
        if self.unknown_recipients.hold(name, parcel):
            return
        if self.unknown_recipients.awaits(name) and not parcel.flags & SENT_ONCE:
            self.count(DROP_FULL, parcel.count)  # The sender gets no receipt, and retransmits.
        else:
            self._drop_unroutable(parcel)

    def _drop_unroutable(self, parcel: pb.Parcel) -> None:
        domain = split(parcel.recipient)[1]
        if domain != self.settings.domain:
            self.drop(parcel, pb.OUTCOME_NO_NETWORK, f"router {self._here()} has no route to domain {domain}")
        elif parcel.flags & MULTICAST:
            self.drop(parcel, pb.OUTCOME_NO_RECIPIENT, f"group {parcel.recipient} has no members", DROP_NO_MEMBERS)
        else:
            self.drop(parcel, pb.OUTCOME_NO_RECIPIENT, f"router {self._here()} knows no thread {parcel.recipient}")

    def _here(self) -> str:
        return f"{self.settings.router}@{self.settings.domain}"

    def _send(self, parcel: pb.Parcel, output_queue: OutputQueue) -> bool:
        """Add a batch of messages to an output queue, and return whether there was room for it."""
        if parcel.timeout_ms > 0:
            parcel.queued_ms = int(self.clock.monotonic() * 1000)
        elif parcel.queued_ms:
            parcel.queued_ms = 0
        if not (output_queue.spilling or output_queue.at_limit):
            output_queue.parcel(parcel)
        elif not parcel.count:
            return False  # the sender repeats its probe
        elif not self._spill(parcel, output_queue):
            # The sender gets no receipt and retransmits, unless the parcel is sent only once.
            self.count(DROP_FULL, parcel.count, group=bool(parcel.flags & MULTICAST))
            self._pause(parcel, output_queue)
            return False
        self.messages += parcel.count
        if self.traces:
            self.traces.record(parcel, output_queue.name)
        if output_queue.full or output_queue.spilling:
            self._pause(parcel, output_queue)
        return True

    def _spill(self, parcel: pb.Parcel, output_queue: OutputQueue) -> bool:
        """Put a batch of messages into the Redis overflow queue of the output queue `output_queue`.

        Return False if there is no overflow queue, or if it refuses the batch.
        """
        overflow = output_queue.overflow or self.overflows(output_queue)
        if overflow is None:
            return False
        if parcel.flags & MULTICAST and overflow.is_congested:
            # This lasts until the sender's first ntf-xon, and so slows it to the speed of Redis.
            self._signal(parcel.recipient, parcel.sender, pb.SIGNAL_KIND_XOFF)
        return overflow.put(parcel)

    def _pause(self, parcel: pb.Parcel, output_queue: OutputQueue) -> None:
        """Tell the sender of a batch to pause if the output queue is full or is spilling to Redis.

        The sender of a multicast is not paused.
        """
        if output_queue.full or output_queue.spilling:
            self._stalls.setdefault(output_queue, self.clock.monotonic())
            if not parcel.flags & MULTICAST:
                output_queue.wait(parcel.sender, parcel.recipient)
                self._signal(parcel.recipient, parcel.sender, pb.SIGNAL_KIND_XOFF)

    def _fan_out(self, parcel: pb.Parcel, group: str, source: OutputQueue | None) -> None:
        """Forward a broadcast to every local process and peer router that has members of the group.

        A broadcast that came from a peer router is not forwarded to peers.
        """
        output_queues = self.groups.output_queues(group)
        is_held = bool(self.held_broadcasts.detached) and self._keep_for_absent_members(parcel, group)
        is_kept = self.unknown_recipients.is_recovering and self._keep_for_returning_members(
            parcel, group, was_forwarded=is_held or bool(output_queues) or source in self.peers
        )
        if source in self.peers:
            for output_queue in [output_queue for output_queue in output_queues if output_queue not in self.peers]:
                self._broadcast(parcel, group, output_queue)
        elif output_queues:
            accepted = False
            for output_queue in output_queues:
                accepted |= self._broadcast(parcel, group, output_queue)
            if accepted and parcel.flags & CONFIRM:
                self.receipts([receipt_for(parcel, pb.OUTCOME_RECEIVED)])
            elif not (accepted or is_kept or is_held) and parcel.count and parcel.flags & (NOTIFY_DROP | CONFIRM):
                extra = f"the queues of router {self._here()} to all members of {parcel.recipient} are full"
                self.receipts([receipt_for(parcel, pb.OUTCOME_NO_RECIPIENT, Failure(DROP_FULL, extra))])
        elif is_held:
            self._report_absent_members(parcel)
        elif not is_kept and (parcel.count or not (self.unknown_recipients.is_open or group in self.awaited_groups)):
            # A probe gets no answer while members may still be attaching.
            self._drop_unroutable(parcel)

    def _keep_for_absent_members(self, parcel: pb.Parcel, group: str) -> bool:
        return parcel.count > 0 and self._add_to_backlogs(parcel, self.held_broadcasts.absent_members(group))

    def _report_absent_members(self, parcel: pb.Parcel) -> None:
        if parcel.flags & (NOTIFY_DROP | CONFIRM):
            extra = f"the members of {parcel.recipient} are disconnected, and get the message only if they return"
            self.drop(parcel, pb.OUTCOME_NO_RECIPIENT, extra, OUTCOME_UNKNOWN)

    def _keep_for_returning_members(self, parcel: pb.Parcel, group: str, *, was_forwarded: bool) -> bool:
        if not parcel.count:
            return False
        is_kept = self.unknown_recipients.keep_broadcast(group, parcel, was_forwarded=was_forwarded)
        if self.unknown_recipients.pauses(group):
            self._signal(parcel.recipient, parcel.sender, pb.SIGNAL_KIND_XOFF)
        return is_kept

    def _broadcast(self, parcel: pb.Parcel, group: str, output_queue: OutputQueue) -> bool:
        """Queue a broadcast for the group members at one client process or linked router.

        Return whether any queue had room for it. A slow member gets the broadcast through a separate queue, its
        backlog, unless the batch is urgent or has no messages.
        """
        if output_queue not in self.held_broadcasts.processes or not parcel.count or parcel.flags & URGENT:
            return self._send(parcel, output_queue)
        backlogs, shared = self.held_broadcasts.split(parcel, group, output_queue)
        accepted = shared is not None and self._send(shared, output_queue)
        return self._add_to_backlogs(parcel, backlogs) or accepted

    def _add_to_backlogs(self, parcel: pb.Parcel, backlogs: Iterable[BroadcastBacklog]) -> bool:
        accepted = False
        for backlog in backlogs:
            if backlog.is_congested:
                self._signal(parcel.recipient, parcel.sender, pb.SIGNAL_KIND_XOFF)
            if backlog.put(parcel):
                accepted = True
                self.messages += parcel.count
                if self.traces:
                    self.traces.record(parcel, backlog.thread.name)
            else:
                self.count(DROP_FULL, parcel.count, group=True)
        return accepted

    def replay_broadcasts(self, group: str, output_queue: OutputQueue) -> None:
        """Send a reconnected process the broadcasts to a group that it missed during a router restart."""
        for recent in self.unknown_recipients.broadcasts(group):
            if self._broadcast(recent.parcel, group, output_queue) and not recent.was_forwarded:
                recent.was_forwarded = True
                if recent.parcel.flags & CONFIRM:
                    self.receipts([receipt_for(recent.parcel, pb.OUTCOME_RECEIVED)])

    def _ttl_expired(self, parcel: pb.Parcel, source: OutputQueue | None) -> None:
        here = self._here()
        self.alarms.raise_(
            ALARM_DROP_TTL, here, pb.SEVERITY_WARNING, f"a message to {parcel.recipient} exceeded its ttl"
        )
        if source in self.peers and self._to_own_group(parcel):
            # Members at other routers have received it, so the sender gets no notice.
            self._discard(parcel, DROP_NAMES[pb.OUTCOME_TTL])
        else:
            self.drop(parcel, pb.OUTCOME_TTL, f"ttl expired at router {here}: send the message with a higher ttl")

    def drop(self, parcel: pb.Parcel, outcome: pb.Outcome, extra: str, notice: str = "") -> None:
        """Drop a batch of messages, and notify its sender. A multicast's sender is notified only on request.

        `notice` is the code for the reason of the drop. By default, it is derived from `outcome`.
        """
        notice = notice or DROP_NAMES[outcome]
        notify = not parcel.flags & MULTICAST or parcel.flags & (NOTIFY_DROP | CONFIRM)
        if notify:
            self.receipts([receipt_for(parcel, outcome, Failure(notice, extra))])
        # A sender counts the unknown outcomes that it learns of.
        if not (notify and notice == OUTCOME_UNKNOWN):
            self._discard(parcel, notice)

    def _discard(self, parcel: pb.Parcel, notice: str) -> None:
        self.count(notice, parcel.count)
        if self.traces:
            self.traces.record(parcel, notice)

    def count(self, notice: str, messages: int, *, group: bool = False) -> None:
        """Add `messages` to the counter for the drop reason `notice`.

        Set `group` if they were multicasts that did not fit into a queue, so that the router reports the loss in its
        status.
        """
        if messages:
            self.dropped[notice] += messages
            if group or notice in (DROP_GROUP_FULL, DROP_DISCONNECTED):
                self.group_loss_at = self.clock.monotonic()

    # Receipts, signals and crashes.

    def receipts(self, receipts: Iterable[pb.Receipt]) -> None:
        """Forward delivery receipts to the senders of the messages that they report on.

        A receipt for an unknown sender is buffered if that sender is expected to reconnect, and is otherwise discarded.
        """
        for receipt in receipts:
            if receipt.ttl and (output_queue := self._next_hop(receipt.sender)):
                receipt.ttl -= 1
                output_queue.receipt(receipt)
            elif receipt.ttl:
                name, domain = split(receipt.sender)
                self.unknown_recipients.hold_receipt(name if domain == self.settings.domain else f"@{domain}", receipt)

    def signals(self, signals: Iterable[pb.Signal]) -> None:
        """Forward flow control signals, which pause and resume senders, toward their recipients.

        If a paused sender asks about a recipient that is unknown and is not expected to reconnect, the router itself
        tells the sender to resume. The exception is a group whose broadcasts must stay paused, because a buffer for its
        members is filling up.
        """
        for signal in signals:
            output_queue = self._next_hop(signal.recipient)
            asks = signal.kind == pb.SIGNAL_KIND_NTF_XON
            if output_queue is None:
                name = split(signal.recipient)[0]
                may_return = self.unknown_recipients.is_open and self.unknown_recipients.awaits(name)
                if asks and (not may_return or self.groups.output_queues(name)) and not self._pauses_broadcasts(name):
                    self._signal(signal.recipient, signal.sender, pb.SIGNAL_KIND_XON)
            elif asks and (output_queue.full or output_queue.spilling):
                output_queue.wait(signal.sender, signal.recipient)
            elif signal.ttl:
                signal.ttl -= 1
                output_queue.signal(signal)

    def _pauses_broadcasts(self, group: str) -> bool:
        return self.unknown_recipients.pauses(group) or self.held_broadcasts.is_congested(group)

    def _next_hop(self, address: str) -> OutputQueue | None:
        name, domain = split(address)
        if domain != self.settings.domain:
            return self.routes.get(domain)
        entry = self.registry.entries.get(name)
        return entry.output_queue if entry else None

    def _signal(self, sender: str, recipient: str, kind: pb.SignalKind) -> None:
        if output_queue := self._next_hop(recipient):
            output_queue.signal(pb.Signal(sender=sender, recipient=recipient, kind=kind, ttl=CONTROL_TTL))

    def _low(self, output_queue: OutputQueue, waiters: Iterable[Waiter]) -> None:
        if self._stalls.pop(output_queue, None) is not None:
            self.alarms.clear_if_raised(ALARM_STALLED, output_queue.name)
        self.release(waiters)

    def release(self, waiters: Iterable[Waiter]) -> None:
        """Send a resume signal (XON) to each of these senders, which flow control has paused."""
        for sender, recipient in waiters:
            self._signal(recipient, sender, pb.SIGNAL_KIND_XON)

    def obituary(self, obituary: pb.Obituary, source: OutputQueue | None) -> None:
        """Forward the notice of a crashed process to the client processes and linked routers.

        A notice that this router has already seen is ignored.
        """
        if obituary.id in self.crashes.arrivals or (obituary.late and not self._trim(obituary)):
            return
        record = self.crashes.add(obituary, self.clock.monotonic())
        # The process may only have lost its connection.
        addresses = map(split, obituary.threads)
        self.unknown_recipients.expect(name for name, domain in addresses if domain == self.settings.domain)
        for output_queue in self.output_queues | self.links:
            is_too_old = obituary.late and record.crashed_at < output_queue.crashes_since
            if output_queue.wants_obituaries and output_queue is not source and not is_too_old:
                output_queue.obituary(obituary)

    def repeat_obituary(self, record: CrashRecord, output_queue: OutputQueue) -> None:
        """Resend the notice of a crashed process to a linked router that may have missed it."""
        obituary = record.late_notice(self.clock.monotonic())
        if self._trim(obituary):
            output_queue.obituary(obituary)

    def _trim(self, obituary: pb.Obituary) -> bool:
        """Remove the endpoints that are running again from a delayed crash notice.

        Return False if this removes all of its endpoints, so that the notice should not be sent. If those endpoints
        stayed in the notice, the clients that receive it would fail their pending messages to them.
        """
        if not obituary.threads:
            return True
        obituary.threads[:] = [thread for thread in obituary.threads if not self._runs_again(thread, obituary.since_ms)]
        return bool(obituary.threads)

    def _runs_again(self, address: str, since_ms: int) -> bool:
        entry = self.find_thread(address)
        # A peer's entry may be the crashed one, whose removal has yet to arrive.
        return entry is not None and (entry.output_queue in self.output_queues or entry.since_ms > since_ms)

    def find_thread(self, address: str) -> ThreadRecord | None:
        """Look up a registered Router thread by its address, `name@domain`.

        Returns None if the name is unknown, or if the address is in another domain.
        """
        name, domain = split(address)
        return self.registry.entries.get(name) if domain == self.settings.domain else None

    # Threads and groups of this router.

    def add_thread(self, entry: ThreadRecord) -> None:
        """Register a local thread, and announce it to peers."""
        self.learn_thread(entry)
        for observer in self.observers:
            observer.thread_added(entry)

    def learn_thread(self, entry: ThreadRecord) -> None:
        """Register a local or remote Router thread, and forward the messages that were waiting for it."""
        self.registry.add(entry)
        self._forward_held(entry.name, entry.output_queue)

    def set_routes(self, routes: dict[str, OutputQueue]) -> None:
        """Replace the routes to other domains, and forward the messages that were waiting for a route."""
        self.routes = routes
        for domain, output_queue in routes.items():
            self._forward_held(f"@{domain}", output_queue)

    def _forward_held(self, name: str, output_queue: OutputQueue) -> None:
        held = self.unknown_recipients.claim(name)
        for parcel in held.parcels:
            self._send(parcel, output_queue)
        self.receipts(held.receipts)

    def remove_thread(self, name: str, output_queue: OutputQueue) -> None:
        """Unregister a local thread, and announce that to peers unless it was already announced as moving."""
        self.held_broadcasts.discard(output_queue, name)
        for group in self.groups.drop(name, output_queue):
            self._group_changed(group, here=False)
        if self.registry.remove(name, output_queue):
            # A thread that has crashed cannot clear this alarm. One that returns raises it again.
            self.alarms.clear_if_raised(ALARM_RECIPIENT_STALLED, f"{name}@{self.settings.domain}")
            if name not in self._moving:
                for observer in self.observers:
                    observer.thread_removed(name)
            self.on_vacated(name)

    def announce_moving(self, names: Sequence[str]) -> None:
        """Announce that these Router threads will leave this router and register at another one.

        The routers of the domain buffer messages for them in the meantime.
        """
        self._moving.update(names)
        self.unknown_recipients.expect(names, RESTART_FACTOR)
        for observer in self.observers:
            observer.threads_moving(names)

    def forget_thread(self, name: str, output_queue: OutputQueue) -> None:
        """Remove a remote thread from the registry if it is reached through this output queue."""
        if self.registry.remove(name, output_queue):
            self.alarms.forget(ALARM_RECIPIENT_STALLED, f"{name}@{self.settings.domain}")
            self.on_vacated(name)

    def join(self, group: str, thread: str, output_queue: OutputQueue) -> None:
        """Add a local thread to a group."""
        if self.groups.join(group, thread, output_queue):
            self._group_changed(group, here=True)

    def leave(self, group: str, thread: str, output_queue: OutputQueue) -> None:
        """Remove a local thread from a group."""
        if self.groups.leave(group, thread, output_queue):
            self._group_changed(group, here=False)

    def _group_changed(self, group: str, *, here: bool) -> None:
        if not here and group in self.awaited_groups:
            return
        for observer in self.observers:
            observer.group_changed(group, here=here)

    def tick(self) -> None:
        """Drop the messages whose unknown recipients never appeared, and raise alarms for stalled queues.

        Call this several times per second.
        """
        self._limit_queues()
        self._check_stalls()
        self.held_broadcasts.tick()
        for parcel in self.unknown_recipients.expired():
            self._drop_unroutable(parcel)

    def _check_stalls(self) -> None:
        late = self.clock.monotonic() - self.settings.output_queues.stalled
        for output_queue, since in list(self._stalls.items()):
            if output_queue not in self.output_queues and output_queue not in self.links:
                del self._stalls[output_queue]
                self.alarms.clear_if_raised(ALARM_STALLED, output_queue.name)
            elif since < late:
                comment = f"{output_queue.name} reads too slowly: its senders are paused"
                self.alarms.raise_(ALARM_STALLED, output_queue.name, pb.SEVERITY_WARNING, comment, auto_off=True)
