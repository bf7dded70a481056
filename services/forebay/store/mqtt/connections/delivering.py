"""Sends a session's messages to its client within the client's limits, and handles their acknowledgements."""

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
"""Maximum number and total size in bytes of a session's unacknowledged messages."""
SMALL_WINDOW, SMALL_WINDOW_BYTES = 10, 256 << 10
"""Reduced maximums for the number and the bytes of one session's unacknowledged messages.

`SMALL_WINDOW` applies while the Store has too many unacknowledged MQTT messages in total. `SMALL_WINDOW_BYTES` applies
while the virtual host has no space left for undelivered messages.
"""
SHARE_PER_DELIVERY = 1500
"""Bytes of memory assumed for each unacknowledged MQTT delivery when checking the memory budget.

A delivery really uses about a quarter of this.
"""
BATCH_MESSAGES, BATCH_BYTES = 512, 256 << 10


class Delivering:
    """Sends a session's messages to the client on one MQTT connection, and tracks their acknowledgements.

    A message is given its packet identifier before it is sent. For QoS 2 in a persistent session, sending also waits
    until that identifier has been saved to disk.
    """

    def __init__(
        self, link: Link, context: Context, dispatcher: Dispatcher, budget: TransferBudget, receive_maximum: int
    ) -> None:
        self.delivered = 0
        self.paused = True
        """Whether sending messages is paused until a pending CONNACK or SUBACK has been sent."""
        self.unacknowledged: dict[int, SharedDelivery | None] = {}
        """The messages sent on this connection that the client has not acknowledged, by packet identifier.

        The value is the delivery if the message came from a shared subscription. It is None for the session's own
        messages.
        """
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
        self._assigned: Assigned = deque((packet_id, item, DUP) for packet_id, item in self._outbox.in_flight.items())
        self._overtaking: Overtaking | None = None
        self._releases: list[bytes] = []
        self._parts: list[bytes] = []
        self._size = self._now_ms = self._first_sent = 0
        """Two byte counts and a timestamp for the batch of messages that is being built for the client.

        - `_size` is the total size of the batch's messages, in bytes.
        - `_now_ms` is the time at which the batch was started, in Unix milliseconds. It is used for message expiry.
        - `_first_sent` is the part of `_size` that comes from messages not sent to any client before.
        """
        self._committing = self._shared_first = self._scheduled = False

    def send(self, *, has_turn: bool = False) -> None:
        """Send one batch of the session's pending messages to the client.

        If the Store's memory for deliveries is used up, the connection waits for its turn. `has_turn` means that its
        turn has come, so it sends without that check.
        """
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
        """Schedule more messages to be sent, now that the client has read the buffered output."""
        self._send_soon()

    def _assign(self) -> bool:
        """Take the session's next unsent messages, as far as its limits allow, and return whether any were taken.

        Those with QoS 1 or 2 are given packet identifiers.
        """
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
        """Add messages of the session's non-shared subscriptions to the batch of packets being sent.

        Return whether any progress was made.
        """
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
        """Return whether a message has expired and must not be sent.

        A QoS 2 message that is being resent never counts as expired, because its handshake must be completed.
        """
        return 0 < delivery.entry.expires_ms <= self._now_ms and not (flags and delivery.qos == 2)

    def _is_window_full(self) -> bool:
        """Return whether sending is blocked until the client acknowledges an earlier message.

        The result is only meaningful after an attempt to take more messages from the session's send queue.
        """
        if not self._assigned:
            return self._outbox.has_unsent
        return bool(self._assigned[0][0]) and len(self.unacknowledged) >= self.window and not self._committing

    def _overtake(self) -> bool:
        """Send QoS 0 messages ahead of QoS 1 and 2 messages that wait for the client to acknowledge earlier ones.

        Return whether any messages were moved ahead.
        """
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
        """Add a message to the batch of packets for the client, or drop it if it cannot be delivered.

        Return False if it must be tried again later, for example because it has to be loaded from disk first.
        """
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
            self._log.request((item.entry for _, item, _ in self._assigned if item), self.send)
            return False
        if failure:
            self._drop(packet_id, delivery, failure, maybe_sent=bool(flags))
        elif packet_id:
            self.unacknowledged[packet_id] = None
        else:
            self._log.release(entry)
        return True

    def _add(self, message: Publication, flags: int, packet_id: int, identifiers: Sequence[int]) -> Drop | None:
        """Encode a message as a PUBLISH packet, and add it to the batch that is being sent.

        If it has no valid topic or is too large for the client, return the reason for dropping it instead.
        """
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
        """Handle a PUBACK, PUBREC or PUBCOMP packet. After a series of such packets, call `send` once."""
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
        """Stop delivering, and drop the session's QoS 0 messages that were taken for sending but not sent.

        Its QoS 1 and 2 messages stay unacknowledged. Unacknowledged messages of shared subscriptions return to their
        queues.
        """
        self._budget.release(self)
        self._outbox.held_back = None
        while self._assigned:
            packet_id, delivery, _ = self._assigned.popleft()
            if delivery and not packet_id:
                self._drop(0, delivery, "offline")
        if self.shared:
            self.shared.close()
