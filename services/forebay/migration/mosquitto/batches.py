"""Turns the content of mosquitto.db into the requests that load it. No I/O.

The same file always gives the same requests, by which the Store recognizes one that a crash has interrupted.
"""

from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from typing import TypeVar

from forebay.migration.mosquitto.database import Message, Queued, Session
from forebay.pb.store.v1 import store_pb2 as pb

Entry = TypeVar("Entry", pb.LoadedSession, pb.LoadedMessage)

BATCH_ENTRIES = 500
BATCH_BYTES = 256 << 10
MIN_RECIPIENTS = 32
MAX_RECIPIENTS = 10_000
RECIPIENT_BYTES = 64
"""A stored message names its recipients, and counts in full towards the limit of each."""


def in_batches(entries: Iterable[Entry]) -> Iterator[list[Entry]]:
    """Group entries. A large one gets a batch of its own."""
    batch: list[Entry] = []
    total = 0
    for entry in entries:
        size = entry.ByteSize()
        if batch and (len(batch) == BATCH_ENTRIES or total + size > BATCH_BYTES):
            yield batch
            batch = []
            total = 0
        batch.append(entry)
        total += size
    if batch:
        yield batch


def session_entry(session: Session) -> pb.LoadedSession:
    """Return a session with its subscriptions."""
    return pb.LoadedSession(
        client_id=session.client_id,
        user=session.username,
        expiry_seconds=session.expiry,
        ends_ms=session.ends * 1000,
        subscriptions=(pb.LoadedSubscription(**each._asdict()) for each in session.subscriptions.values()),
        uncompleted=session.uncompleted,
    )


def message_entry(message: Message) -> pb.LoadedMessage:
    """Return a message without recipients, which is a retained one."""
    return pb.LoadedMessage(
        id=message.id,
        topic=message.topic,
        payload=bytes(message.payload),
        qos=message.qos,
        retain=message.retain,
        properties=message.properties,
        expires_ms=message.expires * 1000,
        client_id=message.client_id,
        user=message.username,
    )


def queued_entries(sessions: Iterable[Session]) -> Iterator[pb.LoadedMessage]:
    """Yield the messages that sessions wait for, oldest first. A broadcast is not repeated for each of them."""
    waiting: dict[int, list[Session]] = defaultdict(list)
    for session in sessions:
        for number in session.queued:
            waiting[number].append(session)
    for number, recipients in sorted(waiting.items()):
        message = recipients[0].queued[number].message
        step = min(max(len(message.payload) // RECIPIENT_BYTES, MIN_RECIPIENTS), MAX_RECIPIENTS)
        for start in range(0, len(recipients), step):
            entry = message_entry(message)
            entry.recipients.extend(_recipient(each, each.queued[number]) for each in recipients[start : start + step])
            yield entry


def _recipient(session: Session, queued: Queued) -> pb.MqttRecipient:
    return pb.MqttRecipient(
        client_id=session.client_id,
        user=session.username,
        qos=queued.qos,
        retain=queued.retain,
        identifiers=queued.identifiers,
        packet_id=queued.packet_id,
    )


def unreleased_entries(sessions: Sequence[Session]) -> Iterator[pb.LoadedMessage]:
    """Yield the messages that Mosquitto has acknowledged, but not passed on."""
    for session in sessions:
        for packet_id, message in session.unreleased.items():
            entry = message_entry(message)
            entry.packet_id = packet_id
            yield entry
