"""Delivers MQTT messages that were imported from another broker.

Each such message lists the sessions that must receive it. It goes to those sessions regardless of their subscriptions.
"""

from collections.abc import Callable, Iterable, Iterator

from forebay.pb.store.v1 import store_pb2 as pb
from forebay.store.access.scope import Scope
from forebay.store.mqtt.backlogs.feed import FEED_BYTES, Delivery, Feed, FeedKey, Reader
from forebay.store.mqtt.backlogs.message_log import Entry, MessageLog
from forebay.store.mqtt.sessions.session import ClientSession
from forebay.store.mqtt.wire.messages import ClientKey
from forebay.store.mqtt.wire.packets import Options

FindSession = Callable[[ClientKey], ClientSession | None]


def pass_to_recipients(
    log: MessageLog,
    entry: Entry,
    recipients: Iterable[pb.MqttRecipient],
    find_session: FindSession,
    is_behind: Callable[[ClientSession, int], bool] = lambda *_: False,
) -> Iterator[ClientSession]:
    """Queue a message imported from another broker for the sessions in `recipients`, and yield those sessions.

    A session is skipped if it no longer exists or has already received the message.

    After a restart, recovery calls this again. It then passes `is_behind(session, position)`, which returns whether the
    session has earlier messages that recovery has yet to restore.
    """
    for recipient in recipients:
        session = find_session(ClientKey(entry.host, recipient.user, recipient.device, recipient.client_id))
        if session and session.id == recipient.session and session.outbox.backlog.cursor <= entry.position:
            if _can_keep_packet_id(session, recipient.packet_id) and not is_behind(session, entry.position):
                delivery = Delivery(log.hold(entry), recipient.qos, recipient.retain, tuple(recipient.identifiers))
                session.outbox.start(recipient.packet_id, delivery)
                session.outbox.backlog.cursor = entry.position + 1
            else:
                _append(log, entry, session, recipient)
            yield session


def _can_keep_packet_id(session: ClientSession, packet_id: int) -> bool:
    """Return whether a message imported from another broker can keep its original packet ID.

    The client uses that ID to recognize a QoS 2 message that it has already received.
    """
    outbox = session.outbox
    is_untouched = not (session.connection or outbox.last_id or outbox.has_unsent)
    return bool(packet_id) and is_untouched and packet_id not in outbox.in_flight


def _append(log: MessageLog, entry: Entry, session: ClientSession, recipient: pb.MqttRecipient) -> None:
    backlog = session.outbox.backlog
    for number, identifier in enumerate(recipient.identifiers or (0,)):
        feed = _own_feed(log, session, Options(2, retain_as_published=True, identifier=identifier))
        for reader in feed.append(log, entry, recipient.qos, recipient.retain):
            backlog.wake(reader, entry.position)
        if number:
            backlog.note_repeated(entry.size)


def _own_feed(log: MessageLog, session: ClientSession, options: Options) -> Feed[ClientSession]:
    """Return a message list (feed) that only this session reads, for messages from another broker.

    Unlike other feeds, it does not belong to a topic filter. It exists until the session has read all of its messages.
    """
    for _, reader in session.outbox.backlog.heads:
        if not reader.feed.key.filter and reader.options == options:
            return reader.feed
    feed = Feed[ClientSession](FeedKey(session.key.host, "", Scope(""), True, True, None))
    feed.open(Reader(session, options, feed))
    log.feed_bytes[session.key.host] += FEED_BYTES
    return feed
