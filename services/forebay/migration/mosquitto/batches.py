"""Converts the content of mosquitto.db into the requests that load it into a Store. No I/O.

The same file always gives the same requests. The Store can therefore recognize a request that is sent again after a
crash.
"""

from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence

from forebay.migration.mosquitto.database import Message, Queued, Session
from forebay.pb.store.v1 import store_pb2 as pb

BATCH_ENTRIES = 500
BATCH_BYTES = 256 << 10
MIN_RECIPIENTS = 32
MAX_RECIPIENTS = 10_000
RECIPIENT_BYTES = 64
"""Assumed number of bytes that one recipient adds to a stored MQTT message.

A stored message lists all sessions that are to receive it, and its full size counts toward the byte limit of each of
those sessions. This estimate is used to keep the list small relative to the payload.
"""


def in_batches[Entry: (pb.LoadedSession, pb.LoadedMessage)](entries: Iterable[Entry]) -> Iterator[list[Entry]]:
    """Group entries into batches of limited count and size. A large entry gets a batch of its own."""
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
    """Convert a Mosquitto session, with its subscriptions, to an entry of a load request."""
    return pb.LoadedSession(
        client_id=session.client_id,
        user=session.username,
        expiry_seconds=session.expiry,
        ends_ms=session.ends * 1000,
        subscriptions=(pb.LoadedSubscription(**sub._asdict()) for sub in session.subscriptions.values()),
        uncompleted=session.uncompleted,
    )


def message_entry(message: Message) -> pb.LoadedMessage:
    """Convert a Mosquitto message to an entry of the request that loads it into a Store.

    The entry has no recipients. A retained message is loaded like this, and for a queued message the caller adds them.
    """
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
    """Yield the messages queued for Mosquitto's sessions, oldest first, as entries to load into a Store.

    A message that is queued for many sessions is not copied for each session. Instead, one entry lists several sessions
    as its recipients.
    """
    waiting: dict[int, list[Session]] = defaultdict(list)
    for session in sessions:
        for number in session.queued:
            waiting[number].append(session)
    for number, recipients in sorted(waiting.items()):
        message = recipients[0].queued[number].message
        step = min(max(len(message.payload) // RECIPIENT_BYTES, MIN_RECIPIENTS), MAX_RECIPIENTS)
        for start in range(0, len(recipients), step):
            entry = message_entry(message)
            entry.recipients.extend(_recipient(one, one.queued[number]) for one in recipients[start : start + step])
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
    """Yield the QoS 2 messages that Mosquitto has received but not forwarded, because it still awaits PUBREL."""
    for session in sessions:
        for packet_id, message in session.unreleased.items():
            entry = message_entry(message)
            entry.packet_id = packet_id
            yield entry
