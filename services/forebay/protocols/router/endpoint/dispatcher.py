"""Delivers what a client process receives from its router to its Router threads."""

from collections import defaultdict
from collections.abc import Callable, Iterable
from functools import partial
from itertools import groupby
from operator import attrgetter
from typing import Any, Protocol

from google.protobuf.message import DecodeError

from forebay.common.library_log import LibraryLogger
from forebay.pb.router.v1 import router_pb2 as pb
from forebay.protocols.router.address import split
from forebay.protocols.router.endpoint.broadcast_flow import BroadcastFlow
from forebay.protocols.router.endpoint.broadcast_gaps import BroadcastGaps
from forebay.protocols.router.endpoint.outcome_reporter import OutcomeReporter
from forebay.protocols.router.endpoint.thread import Thread
from forebay.protocols.router.endpoint.thread_state import FINISHING, RUNNING, STOPPED, Arrival
from forebay.protocols.router.endpoint.upstream import NO_UPSTREAM, Upstream
from forebay.protocols.router.endpoint.wait_probes import ProbeHost, WaitProbes
from forebay.protocols.router.events import Crashed, Failure
from forebay.protocols.router.flags import (
    CONFIRM,
    MAY_DECLINE,
    MULTICAST,
    REPLY,
    REQUEST,
    RETRANSMITTED,
    SENT_ONCE,
    URGENT,
)
from forebay.protocols.router.groups import GroupFilters
from forebay.protocols.router.message import Message, decode
from forebay.protocols.router.outbox import Outbox
from forebay.protocols.router.receipts import failure_of, receipt_for
from forebay.protocols.router.sequencing import Disposition, SequenceTracker
from forebay.protocols.router.skal import (
    ALARM_GROUP_OVERFLOW,
    BUSY,
    DROP_DISCONNECTED,
    DROP_GROUP_FULL,
    DROP_NO_RECIPIENT,
    DROP_REJECTED,
    DROP_SHUTDOWN,
    DROP_UNREADABLE,
    OUTCOME_UNKNOWN,
)

MAX_RECEIPT_COUNT = 2**32 - 1
_NAME = attrgetter("name")
_IN_DOUBT = Failure(OUTCOME_UNKNOWN, "an earlier member of this name may have received this message")

log = LibraryLogger(__name__)


class DispatchHost(ProbeHost, Protocol):
    """The attributes and methods of a client process that `InboundDispatcher` needs to deliver messages."""

    name: str
    threads: dict[str, Thread]
    filters: GroupFilters


class InboundDispatcher:
    """Passes incoming messages, flow control signals, receipts and crash notices to Router threads."""

    def __init__(self, process: DispatchHost) -> None:
        self.broadcasts = BroadcastFlow(process.outgoing)
        self.gaps = BroadcastGaps()
        self.wait_probes = WaitProbes(process)
        self.subscription: pb.Subscription | None = None
        """The request of the gRPC `Subscribe` caller on whose behalf the router runs this client, or None.

        It is None in an application's own client. If it is set, the caller may already have received some messages on
        an earlier `Subscribe` stream.
        """
        self._process = process
        self._sequences = SequenceTracker()
        self._overflowing: set[Thread] = set()
        """The Router threads that have raised an alarm because their full queues made them miss broadcasts."""
        self._parts: dict[str, Callable[[Any], None]] = {
            "parcels": self._parcels,
            "signals": self._signals,
            "receipts": self._receipts,
            "obituaries": self._obituaries,
        }

    def reconnected(self, *, router_holds: bool) -> None:
        """After a reconnect to a router, start counting missed broadcasts and restore their buffering.

        `router_holds` is whether that router can buffer broadcasts for a Router thread that has
        fallen behind. If it can, the requests for buffering are sent again. If not, the broadcasts that such threads
        are known to have missed are reported as lost.
        """
        slow = [thread.name for thread in self.broadcasts.with_backlog]
        self.gaps.reconnected(slow)
        self.broadcasts.restart(router_holds=router_holds)
        if not router_holds:
            self._report_missed(sum(map(self.gaps.backlog_ended, slow)))

    def freight(self, freight: pb.Freight) -> None:
        """Pass the contents of one response from the router to their handlers.

        A response can contain messages, delivery receipts and flow control signals.
        """
        # ListFields returns only the fields that are set, in field number order.
        for part, value in freight.ListFields():
            self._parts[part.name](value)

    def _parcels(self, parcels: Iterable[pb.Parcel]) -> None:
        for parcel in parcels:
            timeout_ms = parcel.timeout_ms
            try:
                messages = decode(parcel, timeout_ms and self._process.clock.monotonic() + timeout_ms / 1000)
            except DecodeError as error:
                self._unreadable(parcel, error)
                continue
            if parcel.flags & MULTICAST:
                self._multicast(parcel, messages)
            elif messages:
                self._parcel(parcel, messages)
            else:
                self._probe(parcel)

    def _signals(self, signals: Iterable[pb.Signal]) -> None:
        for signal in signals:
            self.signal(signal)

    def _obituaries(self, obituaries: Iterable[pb.Obituary]) -> None:
        for obituary in obituaries:
            self._obituary(obituary)

    def _parcel(self, parcel: pb.Parcel, messages: list[Message]) -> None:
        process = self._process
        thread = process.local(parcel.recipient)
        if thread is None:
            failure = Failure(DROP_NO_RECIPIENT, f"in process {process.name}", is_conclusive=_is_new_job(parcel))
            self._refuse(parcel, pb.OUTCOME_NO_RECIPIENT, failure)
            return
        if thread.state is not RUNNING and not self._accepts_late(parcel, thread):
            # Until it has stopped, the thread would still accept a copy.
            is_conclusive = thread.state >= STOPPED and _is_new_job(parcel)
            failure = Failure(DROP_SHUTDOWN, f"in process {process.name}", is_conclusive=is_conclusive)
            self._refuse(parcel, pb.OUTCOME_SHUTDOWN, failure)
            return
        if parcel.group and not process.filters.is_member(parcel.group, thread.name):
            self._refuse(
                parcel, pb.OUTCOME_NO_RECIPIENT, Failure(DROP_NO_RECIPIENT, f"{thread.address} has left the group")
            )
            return
        if not (thread.has_handler or parcel.flags & REPLY):
            self._sequences.check(parcel)  # A reply that follows this batch must not wait for it.
            self._refuse(parcel, pb.OUTCOME_SHUTDOWN, thread.no_handler)
            return
        self._accept(parcel, messages, thread)

    def _accepts_late(self, parcel: pb.Parcel, thread: Thread) -> bool:
        if thread.accepts_late(parcel):
            return True
        upstream = self._upstream_of(parcel, thread)
        return bool(upstream) and thread.accepts(Arrival.LOCAL, upstream)

    def _upstream_of(self, parcel: pb.Parcel, member: Thread) -> Upstream:
        """Return the endpoints of this process whose handlers led to a load-balanced message being sent.

        This is used to break message loops during a shutdown. The result is empty unless this process is shutting down
        and the message's sender belongs to it.
        """
        if member.state is not FINISHING or not (parcel.group or parcel.flags & MULTICAST):
            return NO_UPSTREAM
        sender = self._process.local(parcel.sender)
        return sender.upstream_of(parcel) if sender and sender.ending else NO_UPSTREAM

    def _accept(self, parcel: pb.Parcel, messages: list[Message], thread: Thread) -> None:
        process, flags = self._process, parcel.flags
        disposition, skip, expected = self._sequences.check(parcel)
        if disposition is Disposition.GAP:
            self._answer(parcel, pb.OUTCOME_GAP, expected, 1)
            return
        settlements = thread.settlements
        if flags & MAY_DECLINE and disposition is Disposition.TAKE and self._declines(parcel, thread):
            return
        if disposition is Disposition.TAKE or settlements.member.takes_after_all(parcel):
            del messages[:skip]
            if flags & RETRANSMITTED:
                self._take_copy(parcel, messages, thread)
            else:
                self._take(parcel, messages, thread)
        if flags & RETRANSMITTED:
            settlements.note_retransmission(parcel)
        if not (settlements.manual and settlements.withholds(parcel)):
            process.outgoing.received(parcel)

    def _take(self, parcel: pb.Parcel, messages: list[Message], thread: Thread) -> None:
        flags, settlements = parcel.flags, thread.settlements
        if (flags & CONFIRM or settlements.manual) and not flags & REPLY:
            reports_parts = self.subscription is not None and parcel.count > 1 and not flags & SENT_ONCE
            settlements.track(parcel, messages, reports_parts=reports_parts)
        if thread.state is FINISHING:
            thread.note_upstream(messages, self._upstream_of(parcel, thread))
        if thread.deliver(messages, parcel.sender, flags, len(parcel.messages)):
            self._process.outgoing.signal(thread.address, parcel.sender, pb.SIGNAL_KIND_XOFF)

    def _take_copy(self, copy: pb.Parcel, messages: list[Message], thread: Thread) -> None:
        """Deliver a retransmitted batch, skipping the messages that its sender lists as already acknowledged.

        An earlier endpoint with the same name may have received the original batch. In that case, load-balanced
        messages are refused. For a named `Subscribe` stream, other messages are marked as redelivered.
        """
        settled = set(copy.settled)
        messages = [message for message in messages if message.sequence not in settled]
        if not messages:
            return
        if self._is_in_doubt(copy, thread):
            if copy.group:
                for message in messages:
                    self._process.outgoing.settled(message, _IN_DOUBT, thread.load)
                return
            head = messages[0].head._replace(is_in_doubt=True)
            for message in messages:
                message.head = head
        self._take(copy, messages, thread)

    def _is_in_doubt(self, copy: pb.Parcel, thread: Thread) -> bool:
        if not (copy.group or (self.subscription and self.subscription.name)) or copy.member == thread.incarnation:
            return False
        return self._sequences.may_have_reached_predecessor(copy)

    def _declines(self, parcel: pb.Parcel, thread: Thread) -> bool:
        """Return whether a busy group member declines a load-balanced message, and if so, tell its sender."""
        if not (thread.load and thread.settlements.member.declines(parcel)):
            return False
        receipt = receipt_for(parcel, pb.OUTCOME_SHUTDOWN, Failure(BUSY, ""))
        receipt.load = thread.load
        self._process.outgoing.receipt(receipt)
        return True

    def _probe(self, probe: pb.Parcel) -> None:
        """Handle a probe: a sender's query about messages for which it still awaits an acknowledgement or reply.

        An answer tells the sender which messages to retransmit, or which to stop waiting for. The first matching case
        applies:

        - If the recipient does not exist, the probe is refused. A `MULTICAST` probe gets no answer in that case.
        - A `REQUEST` probe is answered only if messages may have gone to an earlier thread with the recipient's name.
        - A `CONFIRM` probe is answered only if the queried range starts with 1 to `MAX_RECEIPT_COUNT` messages that are
          no longer pending here. Their acknowledgement is taken to be lost, so their outcome is reported as unknown.
        - Any other probe is always answered, with the first missing message or with how far messages are acknowledged.
        """
        thread = self._process.local(probe.recipient)
        if thread is None:
            self._refuse(probe, pb.OUTCOME_NO_RECIPIENT, Failure(DROP_NO_RECIPIENT, f"in process {self._process.name}"))
        elif probe.flags & REQUEST:
            # An earlier thread of this name received the messages before this thread's first.
            if (last := min(probe.first, self._sequences.first_received(probe) - 1)) > 0:
                replaced = Failure(DROP_NO_RECIPIENT, f"another thread has taken the name {thread.name}")
                self._answer(probe, pb.OUTCOME_NO_RECIPIENT, last, 0, replaced)
        elif probe.flags & CONFIRM:
            if 0 < (count := thread.settlements.first_unsettled(probe) - probe.first) <= MAX_RECEIPT_COUNT:
                lost = Failure(OUTCOME_UNKNOWN, "the recipient's receipt was lost")
                self._answer(probe, pb.OUTCOME_SHUTDOWN, probe.first, count, lost)
        elif (decision := self._sequences.check(probe)).disposition is Disposition.GAP:
            self._answer(probe, pb.OUTCOME_GAP, decision.expected, 1)
        else:
            self._answer(probe, pb.OUTCOME_RECEIVED, thread.settlements.first_withheld(probe), 0)

    def _answer(
        self, parcel: pb.Parcel, outcome: pb.Outcome, first: int, count: int, failure: Failure | None = None
    ) -> None:
        receipt = receipt_for(parcel, outcome, failure)
        receipt.first, receipt.count = first, count
        self._process.outgoing.receipt(receipt)

    def _refuse(self, parcel: pb.Parcel, outcome: pb.Outcome, failure: Failure) -> None:
        outgoing = self._process.outgoing
        if parcel.count:
            outgoing.count(failure.notice, min(parcel.count, len(parcel.messages) + 1))
        if not parcel.flags & MULTICAST:
            outgoing.receipt(receipt_for(parcel, outcome, failure))

    def _unreadable(self, parcel: pb.Parcel, error: DecodeError) -> None:
        log.error("cannot decode a batch of received messages", sender=parcel.sender, recipient=parcel.recipient)
        if thread := self._process.threads.get(parcel.held_for):  # Otherwise the rest of its backlog would never come.
            self.broadcasts.received_held(parcel, thread)
        extra = f"process {self._process.name} cannot decode the parcel: {error}"
        self._refuse(parcel, pb.OUTCOME_NO_RECIPIENT, Failure(DROP_UNREADABLE, extra))

    def _multicast(self, parcel: pb.Parcel, messages: list[Message]) -> None:
        """Deliver a batch of broadcasts to each group member in this process whose filter matches.

        Broadcasts never pause their sender. A batch that the router had buffered for a slow member goes only to that
        member. A batch without messages may be a search for group members, which is answered once for each matching
        member that accepts load-balanced messages.
        """
        process, group = self._process, split(parcel.recipient)[0]
        held_for = parcel.held_for
        if held_for in process.threads:
            self.broadcasts.received_held(parcel, process.threads[held_for])
        if held_for and not messages:
            self._report_missed(self.gaps.backlog_ended(held_for), thread=held_for)
            return
        if not messages:
            for name in process.filters.matching_threads(group, parcel.probe_name):
                self._answer_as_member(parcel, process.threads[name])
            return
        disposition, skip, _ = self._sequences.check(parcel, held_for and f"{held_for}@{process.domain}")
        if disposition is not Disposition.TAKE:
            return
        if held_for and not process.filters.is_member(group, held_for):
            process.outgoing.count(DROP_GROUP_FULL, len(messages) - skip)  # The thread has left meanwhile.
        else:
            self._check_gap(parcel, group)
            self._share(parcel, group, messages[skip:])

    def _check_gap(self, parcel: pb.Parcel, group: str) -> None:
        if parcel.flags & URGENT and not parcel.held_for and self._has_slow_member(group):
            self.gaps.overtook(parcel, group)
        elif missed := self.gaps.missed_before(parcel, group):
            self._report_missed(missed, group=group, sender=parcel.sender)

    def _has_slow_member(self, group: str) -> bool:
        return any(self._process.filters.is_member(group, thread.name) for thread in self.broadcasts.with_backlog)

    def _report_missed(self, messages: int, **context: str) -> None:
        if messages:
            log.warning("missed group messages while reconnecting", messages=messages, **context)
            self._process.outgoing.count(DROP_DISCONNECTED, messages)

    def _share(self, parcel: pb.Parcel, group: str, messages: list[Message]) -> None:
        process = self._process
        held_for = parcel.held_for
        shares: defaultdict[str, list[Message]] = defaultdict(list)
        for message_name, run in groupby(messages, _NAME):
            named_alike = list(run)
            for name in process.filters.matching_threads(group, message_name):
                shares[name] += named_alike
        for name in parcel.except_threads:
            shares.pop(name, None)
        sender = process.local(parcel.sender)
        if sender and messages:
            sender.note_echo(messages[-1])
        nbytes = len(parcel.messages)
        urgent = parcel.flags & URGENT != 0
        for name, matching in shares.items():
            thread = process.threads[name]
            if held_for and name != held_for:
                continue
            if not thread.has_handler:
                process.outgoing.count(DROP_REJECTED, len(matching))
                continue
            share = matching if thread.state is RUNNING else self._late_share(matching, thread, sender)
            if not share:
                continue
            if refused := thread.queue.offer(share, nbytes, urgent=urgent, router_holds=self.broadcasts.router_holds):
                self._overflow(thread, parcel.recipient, refused)
            self.broadcasts.received(thread)
            thread.gate.wake()

    def _late_share(self, messages: list[Message], member: Thread, local_sender: Thread | None) -> list[Message]:
        """Return the broadcasts in `messages` that a group member accepts in its current state.

        A running member accepts all of them. A member that is shutting down accepts only broadcasts from its own
        process that it did not cause itself.
        """
        if member.accepts(Arrival.BROADCAST):
            return messages
        if local_sender is None:
            return []
        share = [
            message for message in messages if member.admit_local(message, local_sender.upstream_of_multicast(message))
        ]
        if refused := len(messages) - len(share):
            self._process.outgoing.count(DROP_SHUTDOWN, refused)
        return share

    def _answer_as_member(self, probe: pb.Parcel, thread: Thread) -> None:
        member = thread.settlements.member
        upstream = self._upstream_of(probe, thread)
        if not thread.accepts(Arrival.LOCAL if upstream else Arrival.JOB, upstream):
            return
        if member.defers and member.defers(probe):
            member.defer(probe, partial(self._answer_as_member, probe, thread))
        else:
            receipt = receipt_for(probe, pb.OUTCOME_MEMBER)
            receipt.recipient, receipt.member, receipt.load = thread.address, thread.incarnation, thread.load
            receipt.prefetch, receipt.concurrent = min(member.prefetch, MAX_RECEIPT_COUNT), member.concurrent
            receipt.sequential = not thread.settlements.manual
            self._process.outgoing.receipt(receipt)

    def _overflow(self, thread: Thread, group: str, refused: int) -> None:
        self._process.outgoing.count(DROP_GROUP_FULL, refused)
        if thread not in self._overflowing:
            self._overflowing.add(thread)
            log.warning("dropping group messages: the thread's queue is full", thread=thread.address, group=group)
            comment = f"{thread.address} handles messages too slowly, and is missing those to {group}"
            thread.raise_alarm(ALARM_GROUP_OVERFLOW, comment, auto_off=True)

    def clear_overflows(self) -> None:
        """Clear the "missed broadcasts" alarm of each Router thread whose queue is empty again.

        A thread raises that alarm when its queue is too full for a broadcast.
        """
        for thread in [thread for thread in self._overflowing if not len(thread.queue)]:
            self._overflowing.discard(thread)
            thread.clear_alarm(ALARM_GROUP_OVERFLOW)

    def signal(self, signal: pb.Signal) -> None:
        """Handle a flow control signal for a Router thread, such as pause, resume or a deadlock probe."""
        thread = self._process.local(signal.recipient)
        if signal.kind == pb.SIGNAL_KIND_NTF_XON:
            if thread is None or thread.admits(signal.sender):
                self._process.outgoing.signal(signal.recipient, signal.sender, pb.SIGNAL_KIND_XON)
            else:
                thread.gate.waiters[signal.sender] = None
        elif thread is None:
            return
        elif signal.kind == pb.SIGNAL_KIND_XOFF:
            thread.gate.pause(signal.sender)
        elif signal.kind == pb.SIGNAL_KIND_XON:
            thread.gate.resume(signal.sender)
        elif signal.kind == pb.SIGNAL_KIND_PROBE:
            self.wait_probes.received(thread, signal)
        elif signal.kind == pb.SIGNAL_KIND_WORKING:
            thread.gate.answered(signal.sender, signal.stalled_seconds if signal.HasField("stalled_seconds") else None)

    def _receipts(self, receipts: Iterable[pb.Receipt]) -> None:
        outboxes = self._process.outboxes
        for receipt in receipts:
            if not receipt.count and receipt.flags & REQUEST:
                self._request_probe_answered(receipt)
            elif owned := outboxes.get(receipt.incarnation):
                outbox, thread = owned
                if receipt.outcome == pb.OUTCOME_GAP:
                    outbox.gap(receipt.first, self._process.clock.monotonic())
                elif receipt.count:
                    resolve = self._resolve_part if receipt.part_of else self._resolve
                    resolve(receipt, outbox, thread)
                elif not receipt.flags & CONFIRM:
                    self._probe_answered(receipt, outbox)
                elif receipt.outcome != pb.OUTCOME_RECEIVED:
                    thread.report_unconfirmed(outbox, range(outbox.floor), receipt.extra)
                if outbox.waiting:
                    self._process.outgoing.ready(outbox)
            elif balancing := outboxes.balancers.get(receipt.incarnation):
                balancing[0].probe_answered(receipt)

    def _probe_answered(self, receipt: pb.Receipt, outbox: Outbox) -> None:
        if receipt.outcome == pb.OUTCOME_RECEIVED or not outbox.awaits_refusals(self._process.clock.monotonic()):
            outbox.probe_answered(receipt.first)

    def _request_probe_answered(self, receipt: pb.Receipt) -> None:
        if receipt.outcome == pb.OUTCOME_NO_RECIPIENT and (sender := self._process.local(receipt.sender)):
            sender.recipient_ended(receipt)

    def _resolve_part(self, receipt: pb.Receipt, outbox: Outbox, thread: OutcomeReporter) -> None:
        if (part := outbox.settle_part(receipt.part_of, receipt.first, receipt.count)) is None:
            return
        if receipt.outcome == pb.OUTCOME_RECEIVED:
            outbox.confirmations.received(part.first, part.first + part.count)
        elif receipt.outcome == pb.OUTCOME_HANDLED:
            outbox.confirmations.settle(part.first, part.first + part.count, None)
        else:
            thread.report_dropped(outbox, [part], failure_of(receipt))

    def _resolve(self, receipt: pb.Receipt, outbox: Outbox, thread: OutcomeReporter) -> None:
        first, outcome = receipt.first, receipt.outcome
        end = first + receipt.count
        if outcome != pb.OUTCOME_RECEIVED:
            if first < outbox.retransmitted and receipt.notice == BUSY:
                return  # the member takes the copy
            outbox.recipient_load = receipt.load
        chunks = outbox.resolve(first, receipt.count)
        if outcome == pb.OUTCOME_HANDLED:
            outbox.confirmations.settle(first, end, None)
        elif outcome != pb.OUTCOME_RECEIVED:
            thread.drop_receipt(outbox, chunks, receipt)
        elif outbox.confirmations:
            outbox.confirmations.received(first, end)
        thread.gate.received(outbox)

    def _obituary(self, obituary: pb.Obituary) -> None:
        """Handle a crash notice: stop waiting for the crashed Router threads, and fail the messages to them.

        The sequence numbers received from them are kept, because a process that was only disconnected comes back and
        retransmits.
        """
        names = frozenset(obituary.threads)
        failure = Failure(DROP_NO_RECIPIENT, f"process {obituary.process} has crashed: {obituary.reason}")
        for balancer, _ in self._process.outboxes.balancers.values():
            balancer.crashed(names)
        for outbox, thread in self._process.outboxes.to(names):
            thread.abandon(outbox, failure)
        event = Crashed(obituary.process, tuple(obituary.threads), obituary.reason)
        for thread in self._process.threads.values():
            for name in names.intersection(thread.gate.blockers):
                thread.gate.resume(name)
            thread.abandon_requests(names, failure.extra)
            thread.notify(event)

    def forget(self, address: str) -> None:
        """Forget the sequence numbers of the messages received for a Router thread that has ended."""
        self._sequences.forget_recipient(address)


def _is_new_job(parcel: pb.Parcel) -> bool:
    """Return whether a batch is the first transmission of load-balanced messages."""
    return bool(parcel.group) and not parcel.flags & RETRANSMITTED
