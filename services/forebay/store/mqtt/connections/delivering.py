"""The receiving side of a connection: sends a session's messages within the client's limits, and settles them."""

import asyncio
from collections import deque
from collections.abc import Sequence
from functools import partial

from forebay.pb.store.v1 import store_pb2 as pb
from forebay.runtime.transfer_budget import TransferBudget
from forebay.store.mqtt.backlogs.dispatcher import Dispatcher
from forebay.store.mqtt.backlogs.feed import Delivery
from forebay.store.mqtt.connections.link import Link
from forebay.store.mqtt.connections.overtaking import Assigned, Overtaking
from forebay.store.mqtt.connections.shared_consumer import SharedConsumer, SharedDelivery
from forebay.store.mqtt.context import Context, Drop
from forebay.store.mqtt.wire.errors import Reason
from forebay.store.mqtt.wire.messages import Publication
from forebay.store.mqtt.wire.packets import DUP, PUBACK, PUBCOMP, PUBREC, PUBREL

MAX_WINDOW, MAX_WINDOW_BYTES = 1000, 4 << 20
"""Unacknowledged messages of a session."""
SMALL_WINDOW, SMALL_WINDOW_BYTES = 10, 256 << 10
"""The same while all sessions together have too many, and while the backlogs are full."""
SHARE_PER_DELIVERY = 1500
"""Memory for held messages per unacknowledged delivery of all sessions, which takes about a quarter of it."""
BATCH_MESSAGES, BATCH_BYTES = 512, 256 << 10


class Delivering:
    """A message first gets its packet identifier. With QoS 2 that is stored before the message is sent."""

    def __init__(
        self, link: Link, context: Context, dispatcher: Dispatcher, budget: TransferBudget, receive_maximum: int
    ) -> None:
        self.delivered = 0
        self.paused = True
        """Set while messages would overtake a CONNACK or SUBACK."""
        self.unacknowledged: dict[int, SharedDelivery | None] = {}
        """The identifiers that this connection has sent. None for those of the outbox."""
        self.shared: SharedConsumer | None = None
        self.window = min(receive_maximum, MAX_WINDOW)
        self._link = link
        self._principal = link.access.principal
        self._session = link.session
        self._exchange = link.session.key.exchange
        self._outbox = link.session.outbox
        self._dispatcher = dispatcher
        self._context = context
        self._log = self._dispatcher.log
        self._budget = budget
        self._assigned: Assigned = deque((packet_id, each, DUP) for packet_id, each in self._outbox.in_flight.items())
        self._overtaking: Overtaking | None = None
        self._releases: list[bytes] = []
        self._parts: list[bytes] = []
        self._size = self._now_ms = self._first_sent = 0
        """`_first_sent` is the part of the batch's size that no other connection shares."""
        self._committing = self._shared_first = self._scheduled = False

    def send(self, *, has_turn: bool = False) -> None:
        """Send one batch. With `has_turn`, it does not wait for the Store's budget."""
        link = self._link
        shared = self.shared
        if self._releases and not link.closed:
            releases = b"".join(self._releases)
            self._releases = []
            self._dispatcher.commit(self._session, partial(link.reply, releases))
        if (
            link.closed
            or self.paused
            or not (link.output.ready and (self._assigned or self._outbox.has_unsent or (shared and shared.unsent)))
        ):
            return
        if not self._dispatcher.may_deliver(self._send_soon):
            return
        if not (has_turn or self._budget.available):
            self._budget.wait(self, partial(self.send, has_turn=True))
            return
        self._now_ms = self._context.now_ms
        self._shared_first = not self._shared_first
        progressed = bool(shared and self._shared_first and self._add_shared(shared))
        progressed |= self._add_own()
        progressed |= bool(shared and self._add_shared(shared))
        link.write_messages(self._parts)
        size = self._first_sent
        self._parts = []
        self._size = 0
        self._first_sent = 0
        if not link.output.ready:
            self._budget.hold(self, size + link.transport.get_write_buffer_size())
        elif progressed and (self._assigned or self._outbox.has_unsent or self._releases or shared):
            self._send_soon()

    def _send_soon(self) -> None:
        if not self._scheduled:
            self._scheduled = True
            asyncio.get_running_loop().call_soon(self._send_scheduled)

    def _send_scheduled(self) -> None:
        self._scheduled = False
        self._link.output.flush()
        if self._link.output.ready:
            self._link.unread_replies = 0
            self._budget.release(self)
        self.send()

    def resume(self) -> None:
        """Continue after the client has read its data."""
        self._send_soon()

    def _assign(self) -> bool:
        """Take the next messages from the outbox, and return whether there were any."""
        outbox = self._outbox
        taken = 0
        size = 0
        exactly_once = False
        is_crowded = self._log.in_flight * SHARE_PER_DELIVERY > self._context.shares().held
        window = min(self.window, SMALL_WINDOW) if is_crowded else self.window
        window_bytes = SMALL_WINDOW_BYTES if self._session.key.host in self._dispatcher.space.full else MAX_WINDOW_BYTES
        while outbox.has_unsent:
            room = min(BATCH_MESSAGES - taken, window - len(outbox.in_flight))
            room_bytes = min(BATCH_BYTES - size, window_bytes - outbox.in_flight_bytes)
            if room <= 0 or room_bytes <= 0:
                break
            for delivery in outbox.take(room, room_bytes):
                entry, qos, _, _ = delivery
                packet_id = 0
                taken += 1
                if 0 < entry.expires_ms <= self._now_ms:
                    self._drop(0, delivery, "expired")
                    continue
                if qos:
                    outbox.start(packet_id := outbox.next_id(self.unacknowledged), delivery)
                self._assigned.append((packet_id, delivery, 0))
                size += entry.size
                exactly_once |= qos == 2
        if taken:
            self._dispatcher.assigned += taken
            self._dispatcher.unsaved.add(self._session)
        if exactly_once and self._session.id:
            self._committing = True
            self._dispatcher.commit(self._session, self._committed)
        return bool(taken)

    def _committed(self) -> None:
        self._committing = False
        self._send_soon()

    def _add_own(self) -> bool:
        """Add the outbox's messages to the batch, and return whether that has changed anything."""
        assigned = self._assigned
        in_flight = self._outbox.in_flight
        progressed = not assigned and self._assign()
        if not progressed and self._is_window_full():
            progressed = self._overtake()
        while assigned and not self._committing and self._size < BATCH_BYTES:
            packet_id, delivery, flags = assigned[0]
            if packet_id and in_flight.get(packet_id, ()) is not delivery:
                pass  # The client has acknowledged what an earlier connection sent.
            elif delivery is None:
                self._parts.append(self._link.codec.ack(PUBREL, packet_id))
                self.unacknowledged[packet_id] = None
            elif self._has_expired(delivery, flags):
                self._drop(packet_id, delivery, "expired")
            elif (packet_id and len(self.unacknowledged) >= self.window) or not self._add_cached(
                packet_id, delivery, flags
            ):
                break
            assigned.popleft()
            progressed = True
        return progressed

    def _has_expired(self, delivery: Delivery, flags: int) -> bool:
        """Return whether a message must not be sent any more. An exchange with QoS 2 that has begun is completed."""
        return 0 < delivery.entry.expires_ms <= self._now_ms and not (flags and delivery.qos == 2)

    def _is_window_full(self) -> bool:
        """Return whether the next message waits for an acknowledgement. Call it after an attempt to assign one."""
        if not self._assigned:
            return self._outbox.has_unsent
        return bool(self._assigned[0][0]) and len(self.unacknowledged) >= self.window and not self._committing

    def _overtake(self) -> bool:
        """Assign messages with QoS 0, which no window limits, and return whether there were any."""
        outbox = self._outbox
        if not (outbox.transient or outbox.snapshots or any(not packet_id for packet_id, _, _ in self._assigned)):
            return False
        self._overtaking = self._overtaking or Overtaking(self._log, outbox, self._assigned, self._send_soon)
        before = len(self._assigned)
        if not self._overtaking.advance(BATCH_MESSAGES, BATCH_BYTES):
            return False
        self._dispatcher.assigned += len(self._assigned) - before
        self._dispatcher.unsaved.add(self._session)
        return True

    def _add_cached(self, packet_id: int, delivery: Delivery, flags: int) -> bool:
        """Add or drop a message. Returns False if it has to wait."""
        entry, qos, retain, identifiers = delivery
        if message := self._log.cached(entry):
            allowed = self._principal.may_receive(self._exchange, message.address)
            if not (allowed or self._link.client.is_current):
                return False  # The connection is about to end, and the next one has the new permissions.
            failure = (
                self._add(message, flags | qos << 1 | retain, packet_id, identifiers) if allowed else "not-authorized"
            )
        elif entry.damaged:
            failure = "damaged"
        else:
            self._log.request((each.entry for _, each, _ in self._assigned if each), self.send)
            return False
        if failure:
            self._drop(packet_id, delivery, failure, maybe_sent=bool(flags))
        elif packet_id:
            self.unacknowledged[packet_id] = None
        else:
            self._log.release(entry)
        return True

    def _add(self, message: Publication, flags: int, packet_id: int, identifiers: Sequence[int]) -> Drop | None:
        """Add a PUBLISH packet, or return why the client cannot have it."""
        link = self._link
        if not message.topic:
            return "unrouted"
        header = message.header(link.codec.version, flags, packet_id, identifiers, self._now_ms)
        if (size := len(header) + len(message.payload)) > link.codec.max_packet_bytes:
            return "too-large"
        self._parts += header, message.payload
        self._size += size
        self._first_sent += size * (not message.sent)
        message.sent = True
        self.delivered += 1
        return None

    def _drop(self, packet_id: int, delivery: Delivery, cause: Drop, *, maybe_sent: bool = False) -> None:
        self._dispatcher.dropped(self._session, cause)
        if not packet_id:
            self._log.release(delivery.entry)
        elif maybe_sent and delivery.qos == 2:
            self.acknowledge(PUBREC, packet_id, 0)  # The client may hold the identifier until it gets PUBREL.
        else:
            self._settle(packet_id)

    def _add_shared(self, shared: SharedConsumer) -> bool:
        before = len(shared.unsent)
        waiting = []
        waiting_topics = set()
        has_qos_0 = False
        while shared.unsent and self._size < BATCH_BYTES:
            is_full = len(self.unacknowledged) >= self.window
            if is_full and not shared.may_overtake:
                break
            delivery, message = shared.unsent.popleft()
            if not (subscription := self._session.subscriptions.get(delivery.source.consumer.name)):
                delivery.settle(pb.DISPOSITION_REQUEUE)
                continue
            qos = min(message.qos, subscription.options.qos)
            if message.topic in waiting_topics or (qos and is_full):
                waiting.append((delivery, message))
                waiting_topics.add(message.topic)
                has_qos_0 |= not qos
                continue
            retain = message.retain and subscription.options.retain_as_published
            packet_id = self._outbox.next_id(self.unacknowledged) if qos else 0
            failure: Drop | None = "expired" if 0 < message.expires_ms <= self._now_ms else None
            if failure := failure or self._add(message, qos << 1 | retain, packet_id, subscription.identifiers):
                self._dispatcher.dropped(self._session, failure)
            if failure or not qos:
                delivery.settle()
            else:
                self.unacknowledged[packet_id] = delivery
        if not shared.unsent:
            shared.may_overtake = has_qos_0
        shared.unsent.extendleft(reversed(waiting))
        if before and not shared.unsent:
            shared.wake()
        return len(shared.unsent) < before

    def acknowledge(self, head: int, packet_id: int, code: int) -> None:
        """Handle PUBACK, PUBREC or PUBCOMP. Call `send` after the last one."""
        in_flight = self._outbox.in_flight
        failed = code != 0 and code >= Reason.UNSPECIFIED_ERROR
        if head == PUBACK and (shared := self.unacknowledged.get(packet_id)):
            del self.unacknowledged[packet_id]
            shared.settle()
        elif packet_id not in in_flight:
            if head == PUBREC and not failed:
                self._link.reply(self._link.codec.ack(PUBREL, packet_id, Reason.PACKET_ID_NOT_FOUND))
        elif head != ((PUBACK if delivery.qos == 1 else PUBREC) if (delivery := in_flight[packet_id]) else PUBCOMP):
            return  # Some clients repeat their packets.
        elif head == PUBREC and not failed:
            self._outbox.settle(packet_id, awaits_completion=True)
            self._dispatcher.unsaved.add(self._session)
            self._releases.append(self._link.codec.ack(PUBREL, packet_id))
        else:
            self._settle(packet_id)

    def _settle(self, packet_id: int) -> None:
        self._outbox.settle(packet_id)
        self.unacknowledged.pop(packet_id, None)
        if not self.unacknowledged:
            self.unacknowledged.clear()  # This frees its memory.
        self._dispatcher.unsaved.add(self._session)

    def close(self) -> None:
        """Drop the assigned messages with QoS 0. The others stay in flight."""
        self._budget.release(self)
        self._outbox.held_back = None
        while self._assigned:
            packet_id, delivery, _ = self._assigned.popleft()
            if delivery and not packet_id:
                self._drop(0, delivery, "offline")
        if self.shared:
            self.shared.close()
