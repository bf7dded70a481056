"""Routes batches of messages to the queues that their exchanges select.

All target queues decide on a batch before any message is enqueued, because a refusal can affect other messages and
queues:

- A message that is too large, invalid or not permitted is refused before any queue sees it.
- A refusal can extend to later messages of the batch with the same message ID, to later messages with the same ordering
  key (see `key_holding`), and to the message's other queues (see `resends`).
- If no queue accepts a message, its sequence number is not recorded. Otherwise its retry would be dropped as a
  duplicate.
- If a forwarder such as a Shovel is going to resend a message, the message is not relayed to MQTT subscribers. They
  would otherwise get a copy with each attempt.

A body that is kept in a message store, rather than in each queue's index, can be shared by its target queues.
"""

import os
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import replace
from itertools import repeat
from operator import attrgetter
from struct import Struct
from typing import Protocol

from forebay.msgstore import Put
from forebay.msgstore.queue_index.marks import MAX_MARKS
from forebay.msgstore.queue_index.records import embeds
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.protocols.store.copy_keys import copies_of
from forebay.store.queueing.commit.group_committer import GroupCommitter
from forebay.store.queueing.publishing import delayed_routes
from forebay.store.queueing.publishing.admission import Admission
from forebay.store.queueing.publishing.delayed_bytes import DelayedBytes
from forebay.store.queueing.publishing.incoming_batch import IncomingBatch
from forebay.store.queueing.publishing.key_holding import hold_back
from forebay.store.queueing.publishing.messages import Messages
from forebay.store.queueing.publishing.pending_confirm import REFUSED, TOO_LARGE, PendingConfirm
from forebay.store.queueing.publishing.resends import hold_in_order, withdraw_refused
from forebay.store.queueing.publishing.topology import DELAYED as DELAYED
from forebay.store.queueing.publishing.topology import KnownMatches, Topology
from forebay.store.queueing.publishing.unstored import explain_unrouted, note_transient
from forebay.store.queueing.queue_process import QueueProcess
from forebay.store.queueing.spec import QueueSpec

_ID = Struct(">8sQ")
"""Binary layout of the Store's internal message IDs: a random prefix chosen at startup, and a counter."""
_IS_ACTIVE = attrgetter("active")
_HELD_KEYS = attrgetter("numbering.held_keys")

Shares = list[tuple[QueueProcess, Sequence[int]]]
Admitted = Sequence[tuple[QueueProcess, Admission]]


class AdmissionRule(Protocol):
    """An extra check of published messages, which can refuse messages that their target queues would accept."""

    active: bool
    """Whether the rule applies. While it is False, the rule is skipped and costs nothing."""

    def review(self, incoming: IncomingBatch, admitted: Admitted) -> None:
        """Change the queues' decisions to accept or refuse a batch, before any message has entered a queue."""
        ...


class MessageRouter:
    """Publishes batches to queues. Methods never await, so each call is atomic."""

    def __init__(self, committer: Callable[[QueueSpec], GroupCommitter]) -> None:
        self.queues: dict[str, QueueProcess] = {}
        self.internal: dict[str, QueueProcess] = {}
        """The Store's internal queues, by name. Exchanges do not route to them through bindings."""
        self.topology = Topology(self.queues)
        self.delayed_bytes = DelayedBytes()
        self.rules: list[AdmissionRule] = []
        """Extra checks that can refuse published messages. They run in order, after each queue's own limits.

        They do not apply to dead letters.
        """
        self._committer = committer
        self._start = os.urandom(8)
        self._ids = 0
        self._origins: dict[bytes, int] = {}
        """For each recent publisher, the sequence number after its highest refused or unroutable message.

        It is kept only for publishers that give each message an explicit sequence number.
        """

    def publish(self, incoming: IncomingBatch, confirm: PendingConfirm) -> None:
        """Put a batch of published messages into their target queues.

        Whether each message is stored or refused is recorded in `confirm`.
        """
        shares = self.shares(incoming)
        if incoming.oversized or incoming.messages.faults:
            shares = _without_refused(shares, incoming.oversized, TOO_LARGE, confirm)
            shares = _without_refused(shares, incoming.messages.faults, REFUSED, confirm)
        admitted = self._admit(incoming, shares, confirm)
        held = hold_in_order(incoming.messages.targets or (), admitted, confirm)
        passing: list[int] = []
        has_refusals = False
        are_all_durable = True
        for queue, admission in admitted:
            passing += admission.passing
            has_refusals |= bool(admission.refused)
            are_all_durable &= queue.spec.durable and not admission.repeats_transient
        if has_refusals:
            _extend_refusals(incoming, admitted, confirm)
        targets = fanouts(shares, len(incoming.contents))
        if incoming.numbers or incoming.runs:
            self._record_numbers(incoming, admitted, _takers(targets, admitted, passing, held))
        stays_if_untaken = incoming.messages.forwarding
        if passing and stays_if_untaken:
            _withhold_untaken(admitted, targets)
        self.enter(incoming, confirm, admitted, targets)
        if passing and not stays_if_untaken:
            forwarded = {at for _, admission in admitted for at in admission.forwarded}
            confirm.note_unrouted((at for at in passing if targets[at] == 1), forwarded)
        if incoming.messages.publisher.learns_if_unstored:
            explain_unrouted(incoming.messages, confirm)
            if 1 in incoming.transients or not are_all_durable:
                note_transient(incoming, admitted, confirm)
        confirm.close()

    def _admit(self, incoming: IncomingBatch, shares: Shares, confirm: PendingConfirm) -> Admitted:
        admitted = [(queue, queue.admit(incoming, positions)) for queue, positions in shares]
        for rule in filter(_IS_ACTIVE, self.rules):
            rule.review(incoming, admitted)
        if incoming.runs and any(map(_HELD_KEYS, incoming.runs)):
            self._keep_key_order(incoming, admitted, confirm)
        return admitted

    def _keep_key_order(self, incoming: IncomingBatch, admitted: Admitted, confirm: PendingConfirm) -> None:
        """Refuse the messages that would overtake a refused message with the same ordering key.

        A message that was refused as too large or invalid never reaches its queues, but blocks its key in them too.
        """
        admissions = dict(admitted)
        unfit: dict[QueueProcess, dict[int, bytes]] = {}
        messages = {at: incoming.messages.read[at] for at in incoming.oversized} | incoming.messages.faulty
        for at, message in messages.items():
            content = pb.Message(address=message.address, headers=message.headers).SerializeToString()
            for queue in filter(None, map(self.queues.get, self.route(message))):
                admissions.setdefault(queue, Admission(()))
                unfit.setdefault(queue, {})[at] = content
        for queue, admission in admissions.items():
            if queue.spec.ordering_key:
                hold_back(queue, admission, incoming, unfit.get(queue, {}), confirm)

    def _record_numbers(self, incoming: IncomingBatch, admitted: Admitted, takers: Sequence[int]) -> None:
        """Have each queue record the sequence numbers of the messages that it is about to store, for deduplication.

        `takers` has, for each message, the number of queues that have accepted it.
        """
        # A queue may be bound to an address later, and must not take a message that nobody took for a duplicate then.
        runs_with_untaken = incoming.runs if 0 in takers else ()
        for run in runs_with_untaken:
            run.untaken = [run.base + at for at in run.positions if not takers[at]]
        origin_first = 0
        if incoming.numbers:
            incoming.untaken = [number for number, count in zip(incoming.numbers, takers, strict=True) if not count]
            origin_first = self._origin_first(incoming.origin_name, incoming.numbers, incoming.untaken, admitted)
        for queue, admission in admitted:
            taken = _without_passing(admission, admitted) if admission.passing else admission
            queue.record_sequences(taken, incoming, origin_first)
        for run in runs_with_untaken:
            if run.untaken:
                run.numbering.taken_from = run.untaken[-1] + 1

    def _origin_first(self, name: bytes, numbers: Sequence[int], untaken: Sequence[int], admitted: Admitted) -> int:
        """Return the sequence number after a publisher's highest refused or unroutable message in earlier batches.

        The stored value is then updated with this batch. It is kept by publisher name, because a publisher that numbers
        its messages explicitly may send its batches on different streams.
        """
        first = self._origins.get(name, 0)
        refused = (numbers[result.refused[-1]] for _, result in admitted if result.refused)
        if last_untaken := [*untaken[-1:], *refused]:
            self._origins[name] = max(self._origins.pop(name, 0), max(last_untaken) + 1)
            if len(self._origins) > MAX_MARKS:
                del self._origins[next(iter(self._origins))]
        return first

    def find(self, name: str) -> QueueProcess | None:
        """Return the queue with this name, which may be one of the Store's own."""
        return self.queues.get(name) or self.internal.get(name)

    def shares(self, incoming: IncomingBatch) -> Shares:
        """Route a published batch. Return each target queue with the ascending batch indexes of its messages."""
        messages = incoming.messages
        if messages.targets:
            targets = messages.targets
        elif messages.plain_address is not None:
            targets = [self.topology.route(messages.plain_exchange, messages.plain_address)]
        else:
            targets = messages.routes or list(map(self.route, messages.read))
        shares: Mapping[str, Sequence[int]]
        if targets.count(targets[0]) == len(targets):
            shares = dict.fromkeys(targets[0], incoming.positions)
        else:
            lists: dict[str, list[int]] = {}
            shares = lists
            for position, names in enumerate(targets):
                for name in names:
                    lists.setdefault(name, []).append(position)
        # A queue may have been deleted since a message was routed to it.
        return [
            (queue, positions)
            for name, positions in shares.items()
            if (queue := self.queues.get(name) or self.internal.get(name))
        ]

    def route(
        self, message: pb.Message, known: KnownMatches | None = None, *, watched: bool = False
    ) -> tuple[str, ...]:
        """Return the names of the queues to which a message is routed now.

        A dead letter that would reach only MQTT subscribers, and no ordinary queue, counts as unroutable unless
        `watched` is set. See `Topology.trace` for `known`.
        """
        exchange = message.exchange if message.HasField("exchange") else None
        copies = () if exchange is None else copies_of(message)
        if copies or known is not None:
            targets = self.topology.trace(exchange, message.address, message, copies=copies, known=known).queues
        else:
            targets = self.topology.route(exchange, message.address, message)
        if message.only_queue:
            return (message.only_queue,) if message.only_queue in targets else ()
        if subscribers := self.topology.subscribers:
            if message.retain:
                return targets if subscribers.log in targets else (*targets, subscribers.log)
            if targets == (subscribers.log,) and message.deaths and not watched:
                return ()  # A dead letter waits for a queue, whoever is watching its topic.
        return (DELAYED,) if targets and message.delay_ms else targets

    def enter(
        self, incoming: IncomingBatch, confirm: PendingConfirm, admitted: Admitted, queues: Sequence[int]
    ) -> None:
        """Store a batch's accepted messages in their target queues.

        Bodies that are not kept in a queue's index go to the message stores first. `queues` has the number of target
        queues of each message.
        """
        incoming.ids = self._new_ids(len(incoming.contents))
        if DELAYED in self.internal:
            admitted = self._enter_delayed(incoming, confirm, admitted)
        if embeds(incoming.largest, max(queues)):
            self._enter_together(incoming, confirm, admitted, ())
            return
        temporary = [pair for pair in admitted if pair[0].spec.temporary]
        if not temporary:
            self._enter_together(incoming, confirm, admitted, incoming.embedded(queues))
            return
        if others := [pair for pair in admitted if not pair[0].spec.temporary]:
            self._enter_together(incoming, confirm, others, incoming.embedded(queues))
            incoming.ids = self._new_ids(len(incoming.contents))
        self._enter_together(incoming, confirm, temporary, incoming.embedded([1] * len(incoming.contents)))

    def _enter_delayed(self, incoming: IncomingBatch, confirm: PendingConfirm, admitted: Admitted) -> Admitted:
        """Put a batch's delayed messages into the Store's queue of delayed messages.

        Each is stored as a copy that records its delay. Return `admitted` without that queue's entry, so that the
        caller can enqueue the messages for the remaining queues.
        """
        for queue, admission in admitted:
            if queue.spec.delays:
                messages = list(map(pb.Message.FromString, incoming.contents))
                for position in admission.kept:
                    delayed_routes.hold(self.topology, messages[position], self._is_resource)
                copies = incoming.with_messages(Messages.of(messages))
                copies.ids = self._new_ids(len(messages))
                self._enter_together(copies, confirm, [(queue, admission)], copies.embedded([1] * len(messages)))
                return [pair for pair in admitted if pair[0] is not queue]
        return admitted

    def _is_resource(self, name: str) -> bool:
        return name in self.queues and not self.queues[name].spec.declared

    def _enter_together(
        self, incoming: IncomingBatch, confirm: PendingConfirm, admitted: Admitted, embedded: Sequence[bool]
    ) -> None:
        """Store a batch's accepted messages in a group of queues that are committed together.

        `embedded` says for each message whether its body is kept in the queue's index, rather than in the message
        store. It may be empty if that is so for all.
        """
        if False in embedded:
            self._put(incoming, admitted, embedded)
        for queue, admission in admitted:
            spec = queue.live.core.spec if queue.live else queue.spec  # a claim can suspend the TTL
            arrivals = incoming.arrivals(
                admission.kept,
                embedded,
                ttl_ms=spec.ttl_ms,
                durable=spec.durable,
                priorities=spec.max_priority > 0 and not (spec.high_priority and spec.ordering_key),
                overdue=admission.overdue,
                always_persistent=1 in incoming.transients and _stores_transients(queue),
                delays=spec.delays,
                expires=spec.holds_failed_jobs or not spec.internal,
            )
            if spec.delays:
                self.delayed_bytes.add(incoming.contents[at] for at in admission.kept)
            if spec.high_priority and arrivals.priorities:
                arrivals.priorities = [int(priority >= spec.high_priority) for priority in arrivals.priorities]
            queue.enter(arrivals, admission, incoming, confirm)

    def _put(self, incoming: IncomingBatch, admitted: Admitted, embedded: Sequence[bool]) -> None:
        """Put the message bodies that are not kept in a queue's index into the message stores.

        Queues share a stored body, which gets one reference for each queue that has accepted the message.
        """
        durable: dict[int, int] = {}
        transient: dict[int, int] = {}
        for queue, admission in admitted:
            for position in admission.kept:
                if not embedded[position]:
                    persists = queue.spec.durable and (not incoming.transients[position] or _stores_transients(queue))
                    references = durable if persists else transient
                    references[position] = references.get(position, 0) + 1
        for references, persistent in ((durable, True), (transient, False)):
            puts = [
                Put(incoming.ids[position], (incoming.contents[position],), number)
                for position, number in references.items()
            ]
            if puts:
                self._committer(admitted[0][0].spec).put(puts, persistent=persistent, letters=incoming.letters)

    def _new_ids(self, number: int) -> list[bytes]:
        first = self._ids
        self._ids += number
        if number == 1:
            return [_ID.pack(self._start, first)]
        return list(map(_ID.pack, repeat(self._start), range(first, self._ids)))


def _stores_transients(queue: QueueProcess) -> bool:
    """Return whether a queue must store the arriving transient messages durably, like persistent ones."""
    return queue.spec.always_persistent or (queue.live is not None and queue.live.claim.admit_transients())


def fanouts(shares: Sequence[tuple[object, Sequence[int]]], count: int) -> list[int]:
    """Return, for each of a batch's `count` messages, the number of queues that it is routed to.

    `shares` pairs each queue with the batch indexes of its messages.
    """
    if len(shares) == 1 and len(shares[0][1]) == count:
        return [1] * count
    partial_shares = [positions for _, positions in shares if len(positions) < count]
    numbers = [len(shares) - len(partial_shares)] * count
    for positions in partial_shares:
        for position in positions:
            numbers[position] += 1
    return numbers


def _without_refused(shares: Shares, reasons: Mapping[int, str], outcome: int, confirm: PendingConfirm) -> Shares:
    """Record some messages of a batch as refused in `confirm`, and return `shares` without them.

    `reasons` has the reason for each, by batch index. `shares` pairs each target queue with the indexes of its
    messages.
    """
    for at, reason in reasons.items():
        confirm.note([at], outcome, reason)
    return [(queue, [at for at in positions if at not in reasons]) for queue, positions in shares]


def _extend_refusals(incoming: IncomingBatch, admitted: Admitted, confirm: PendingConfirm) -> None:
    """Refuse further messages of a batch as a consequence of the refusals that its target queues have made.

    A queue that deduplicates by message ID also refuses the later messages of the batch that repeat a refused message's
    ID. A message that must reach all its target queues or none is withdrawn from all of them if one has refused it. See
    `AllOrNoneIfItFits` for the exception.
    """
    for _, admission in admitted:
        admission.refuse_repetitions()
    if incoming.messages.targets:
        withdraw_refused(incoming.messages.targets, admitted, confirm)


def _withhold_untaken(admitted: Admitted, targets: Sequence[int]) -> None:
    """Do not relay refused or unroutable messages to MQTT subscribers, if their publisher will resend them.

    The subscribers would otherwise get a copy with each retry.
    """
    refused = {at for _, admission in admitted for at in admission.refused}
    for _, admission in admitted:
        unaddressed = admission.passing - admission.forwarded
        withheld = (admission.passing & refused) | {at for at in unaddressed if targets[at] == 1}
        if withheld:
            admission.kept = [at for at in admission.kept if at not in withheld]


def _without_passing(admission: Admission, admitted: Admitted) -> Admission:
    """Leave out the messages that are only relayed, except refused ones, whose resend the subscribers must skip."""
    unrecorded = admission.passing - {at for _, other in admitted for at in other.refused}
    return replace(admission, kept=[at for at in admission.kept if at not in unrecorded])


def _takers(targets: list[int], admitted: Admitted, passing: Iterable[int], held: Iterable[int]) -> list[int]:
    """Return, for each message, the number of target queues that accept it for storage.

    That is its count in `targets`, minus the queues that refuse it or only relay it to MQTT subscribers. No queue
    accepts the messages in `held`.
    """
    takers = targets.copy()
    for position in passing:
        takers[position] -= 1
    for _, admission in admitted:
        for position in admission.refused:
            takers[position] -= 1
    for position in held:
        takers[position] = 0
    return takers
