"""Receives each QoS 2 message exactly once.

For a persistent session, the packet identifier is first stored together with the message and a sequence number. The
message is then published under that number. After a crash it is published again, and the queues deduplicate it.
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
"""Estimated memory of a receipt, and the number that a session gets even if others have used up the memory."""
_REFUSED_BEFORE = "a queue has refused the message: send it again"


def checksum_of(address: str, payload: bytes | memoryview) -> int:
    """Return what tells a repeated message from another with the same packet identifier."""
    return crc32(payload, crc32(address.encode()))


@dataclass(slots=True, eq=False)
class Receipt:
    """A packet identifier between PUBLISH and PUBREL."""

    session: ClientSession
    packet_id: int
    run: bytes
    """Identifies the process that numbered it."""
    number: int
    checksum: int
    refusal: str | None = None

    @property
    def key(self) -> tuple[str, int]:
        """The key of its record."""
        return self.session.id, self.packet_id


class Receipts:
    """The receipts of all sessions."""

    def __init__(self, context: Context, publisher: SharedPublisher) -> None:
        self._context = context
        self._publisher = publisher
        self._by_session: dict[ClientSession, dict[int, Receipt]] = {}
        self._run = os.urandom(8)
        self._numbers = count()
        self._interrupted: list[tuple[Receipt, bytes]] = []

    def load(self, sessions: Mapping[str, ClientSession]) -> None:
        """Restore the receipts of these sessions, given by ID."""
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
        """Publish the messages whose outcome was not recorded."""
        interrupted = self._interrupted
        self._interrupted = []
        for receipt, content in sorted(interrupted, key=lambda each: (each[0].run, each[0].number)):
            self.publish(receipt, pb.Message.FromString(content), content, lambda: None)

    def find(self, session: ClientSession, packet_id: int, checksum: int) -> Receipt | None:
        """Return the receipt of a repeated message. A client that has lost its state reuses identifiers for others."""
        receipt = self._by_session.get(session, {}).get(packet_id)
        return receipt if receipt and receipt.checksum == checksum else None

    def has(self, session: ClientSession, packet_id: int) -> bool:
        """Return whether a packet identifier is in use."""
        return packet_id in self._by_session.get(session, ())

    def create(self, session: ClientSession, packet_id: int, checksum: int) -> Receipt:
        """Add a receipt, which `store` must follow. Raises `MqttError` at a limit."""
        self.remove(session, packet_id)
        if self.count(session) >= ALWAYS_ALLOWED:
            self._context.check_memory(session.key, RECEIPT_BYTES)
        self._add(receipt := Receipt(session, packet_id, self._run, next(self._numbers) if session.id else 0, checksum))
        return receipt

    def count(self, session: ClientSession) -> int:
        """Return the number of a session's receipts."""
        return len(self._by_session.get(session, ()))

    def _add(self, receipt: Receipt) -> None:
        self._by_session.setdefault(receipt.session, {})[receipt.packet_id] = receipt
        self._context.charge(receipt.session.key, RECEIPT_BYTES)

    def store(self, receipt: Receipt, content: bytes = b"", refusal: str | None = None) -> None:
        """Record a message that is about to be published, or else its outcome."""
        receipt.refusal = refusal
        if receipt.session.id and self.is_current(receipt):
            record = StoredReceipt(receipt.run, receipt.number, receipt.checksum, refusal is not None, content)
            RECEIPT.put(self._context.table, receipt.key, record)

    def is_current(self, receipt: Receipt) -> bool:
        """Return whether a receipt has been neither removed nor replaced."""
        return self.find(receipt.session, receipt.packet_id, receipt.checksum) is receipt

    def publish(
        self,
        receipt: Receipt,
        message: pb.Message,
        content: bytes,
        done: Callable[[], None],
        targets: tuple[str, ...] = (),
    ) -> None:
        """Publish a message whose record is durable, and call `done` when the receipt has the outcome."""
        # No StoreUser can have this publisher name. The queues have forgotten which numbers an earlier run had refused.
        origin = Origin(f"mqtt:{receipt.run.hex()}", receipt.number, ordered=receipt.run == self._run)
        sender = OnConfirm(partial(self._finish, receipt, done))
        targets = targets or self._context.route(message, message.mqtt.retain)
        self._publisher.publish(sender, message, content, targets, origin if receipt.session.id else None)

    def _finish(self, receipt: Receipt, done: Callable[[], None], refusal: str | None) -> None:
        self.store(receipt, refusal=refusal)
        done()

    def remove(self, session: ClientSession, packet_id: int) -> bool:
        """Free a packet identifier, and return whether it was in use."""
        receipts = self._by_session.get(session, {})
        if receipt := receipts.pop(packet_id, None):
            self._context.charge(session.key, -RECEIPT_BYTES)
            RECEIPT.delete(self._context.table, receipt.key)
            if not receipts:
                del self._by_session[session]
        return receipt is not None

    def clear(self, session: ClientSession) -> None:
        """Free all identifiers of a session."""
        for packet_id in list(self._by_session.get(session, ())):
            self.remove(session, packet_id)
