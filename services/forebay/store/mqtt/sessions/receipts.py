"""Makes sure that each QoS 2 message from a client is published exactly once.

For a persistent session, the message is first saved with its packet identifier and a sequence number. It is then
published under that sequence number. After a crash it is published again, and the queues use the number to discard the
duplicate.
"""

import os
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from functools import partial
from itertools import count
from zlib import crc32

from forebay.pb.store.v1 import store_pb2 as pb
from forebay.store.broker.shared_publisher import OnConfirm, Origin, SharedPublisher
from forebay.store.mqtt.context import Context
from forebay.store.mqtt.records import RECEIPT, StoredReceipt
from forebay.store.mqtt.sessions.session import ClientSession

RECEIVE_MAXIMUM = 1024
RECEIPT_BYTES, ALWAYS_ALLOWED = 1200, 20
"""Two values for the received QoS 2 messages that await PUBREL.

`RECEIPT_BYTES` is the estimated memory for tracking one such message. A session may have `ALWAYS_ALLOWED` of them even
if the memory quota is used up.
"""
_REFUSED_BEFORE = "a queue has refused the message: send it again"


def checksum_of(address: str, payload: bytes | memoryview) -> int:
    """Return a checksum of a message's address and payload.

    It tells a resent QoS 2 message from a new one that reuses the packet identifier.
    """
    return crc32(payload, crc32(address.encode()))


@dataclass(slots=True, eq=False)
class Receipt:
    """The state of a received QoS 2 message, between PUBLISH and PUBREL."""

    session: ClientSession
    packet_id: int
    run: bytes
    """The random ID of the Store process that assigned this QoS 2 message's sequence number.

    Queues use the ID and the number together to discard duplicates.
    """
    number: int
    checksum: int
    refusal: str | None = None

    @property
    def key(self) -> tuple[str, int]:
        """The session ID and packet identifier, under which this QoS 2 message's state is stored."""
        return self.session.id, self.packet_id


class Receipts:
    """The state of all sessions' received QoS 2 messages between PUBLISH and PUBREL, called receipts."""

    def __init__(self, context: Context, publisher: SharedPublisher) -> None:
        self._context = context
        self._publisher = publisher
        self._by_session: dict[ClientSession, dict[int, Receipt]] = {}
        self._run = os.urandom(8)
        self._numbers = count()
        self._interrupted: list[tuple[Receipt, bytes]] = []

    def load(self, sessions: Mapping[str, ClientSession]) -> None:
        """Restore the state of the received QoS 2 messages of these sessions, which are given by ID."""
        for (session_id, packet_id), record in RECEIPT.items(self._context.table):
            if session := sessions.get(session_id):
                run, number, checksum, refused, content = record
                receipt = Receipt(session, packet_id, run, number, checksum, _REFUSED_BEFORE if refused else None)
                self._add(receipt)
                if content:
                    self._interrupted.append((receipt, content))
            else:
                RECEIPT.delete(self._context.table, (session_id, packet_id))

    def resume(self) -> None:
        """After a restart, publish again the received QoS 2 messages whose outcome was not recorded."""
        interrupted = self._interrupted
        self._interrupted = []
        for receipt, content in sorted(interrupted, key=lambda pair: (pair[0].run, pair[0].number)):
            self.publish(receipt, pb.Message.FromString(content), content, lambda: None)

    def find(self, session: ClientSession, packet_id: int, checksum: int) -> Receipt | None:
        """Return the state of a QoS 2 message that the client has sent again, or None.

        The checksum must match, because a client that has lost its state reuses identifiers for other messages.
        """
        receipt = self._by_session.get(session, {}).get(packet_id)
        return receipt if receipt and receipt.checksum == checksum else None

    def has(self, session: ClientSession, packet_id: int) -> bool:
        """Return whether a session has a received QoS 2 message with this packet ID that awaits PUBREL."""
        return packet_id in self._by_session.get(session, ())

    def create(self, session: ClientSession, packet_id: int, checksum: int) -> Receipt:
        """Start tracking a received QoS 2 message until its PUBREL, and return its state.

        The caller must call `store` next. Raises `MqttError` if the memory quota is used up and the session already has
        at least `ALWAYS_ALLOWED` such messages.
        """
        self.remove(session, packet_id)
        if self.count(session) >= ALWAYS_ALLOWED:
            self._context.check_memory(session.key, RECEIPT_BYTES)
        self._add(receipt := Receipt(session, packet_id, self._run, next(self._numbers) if session.id else 0, checksum))
        return receipt

    def count(self, session: ClientSession) -> int:
        """Return the number of a session's received QoS 2 messages that await PUBREL."""
        return len(self._by_session.get(session, ()))

    def _add(self, receipt: Receipt) -> None:
        self._by_session.setdefault(receipt.session, {})[receipt.packet_id] = receipt
        self._context.charge(receipt.session.key, RECEIPT_BYTES)

    def store(self, receipt: Receipt, content: bytes = b"", refusal: str | None = None) -> None:
        """Save the state of a received QoS 2 message, if its session is persistent.

        Before the message is published, pass its `content`. Afterwards, pass the `refusal`, if any.
        """
        receipt.refusal = refusal
        if receipt.session.id and self.is_current(receipt):
            record = StoredReceipt(receipt.run, receipt.number, receipt.checksum, refusal is not None, content)
            RECEIPT.put(self._context.table, receipt.key, record)

    def is_current(self, receipt: Receipt) -> bool:
        """Return whether the session still tracks this received QoS 2 message under its packet identifier."""
        return self.find(receipt.session, receipt.packet_id, receipt.checksum) is receipt

    def publish(
        self,
        receipt: Receipt,
        message: pb.Message,
        content: bytes,
        done: Callable[[], None],
        targets: tuple[str, ...] | None = None,
    ) -> None:
        """Publish a received QoS 2 message whose state has been stored.

        `done` is called once the outcome has been recorded in `receipt`.
        """
        # No StoreUser can have this publisher name. The queues have forgotten which numbers an earlier run had refused.
        origin = Origin(f"mqtt:{receipt.run.hex()}", receipt.number, ordered=receipt.run == self._run)
        sender = OnConfirm(partial(self._finish, receipt, done))
        if targets is None:
            targets = self._context.route(message, message.mqtt.retain)
        self._publisher.publish(sender, message, content, targets, origin if receipt.session.id else None)

    def _finish(self, receipt: Receipt, done: Callable[[], None], refusal: str | None) -> None:
        self.store(receipt, refusal=refusal)
        done()

    def remove(self, session: ClientSession, packet_id: int) -> bool:
        """Forget a session's received QoS 2 message with this packet ID, and return whether there was one."""
        receipts = self._by_session.get(session, {})
        if receipt := receipts.pop(packet_id, None):
            self._context.charge(session.key, -RECEIPT_BYTES)
            RECEIPT.delete(self._context.table, receipt.key)
            if not receipts:
                del self._by_session[session]
        return receipt is not None

    def clear(self, session: ClientSession) -> None:
        """Forget all of a session's received QoS 2 messages that await PUBREL, freeing their packet IDs."""
        for packet_id in list(self._by_session.get(session, ())):
            self.remove(session, packet_id)
