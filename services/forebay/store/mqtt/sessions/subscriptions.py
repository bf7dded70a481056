"""The subscriptions of all sessions, with their feeds, and the records of those of persistent sessions."""

from collections.abc import Callable, Mapping

from forebay.runtime.errors import ServiceError
from forebay.store.access.principal import Principal
from forebay.store.access.scope import Scope
from forebay.store.broker.mqtt_log import MQTT_LOG
from forebay.store.mqtt.backlogs.feeds import Feeds
from forebay.store.mqtt.context import Context
from forebay.store.mqtt.quotas import FILTER_BYTES, LEVEL_BYTES, SUBSCRIPTION_BYTES, text_bytes
from forebay.store.mqtt.records import GRANTS, SUBSCRIPTION, Grant, StoredSubscription
from forebay.store.mqtt.sessions.session import ClientSession, TopicSubscription
from forebay.store.mqtt.sessions.shared_groups import SharedGroups
from forebay.store.mqtt.wire.errors import MqttError, Reason
from forebay.store.mqtt.wire.messages import ClientKey
from forebay.store.mqtt.wire.topics import Filter, is_topic, swap_separators
from forebay.util.plurals import Count


class Subscriptions:
    """Changes take effect at once, and are stored by the next flush of the table."""

    def __init__(
        self, context: Context, groups: SharedGroups, feeds: Feeds, find_user: Callable[[ClientKey], Principal]
    ) -> None:
        """`find_user` returns the present permissions of a client, or raises `ServiceError`."""
        self.groups = groups
        self.feeds = feeds
        self.count = 0
        self._context = context
        self._find_user = find_user

    def load(self, sessions: Mapping[str, ClientSession]) -> None:
        """Restore the subscriptions of these sessions, given by ID."""
        table = self._context.table
        self.groups.hold()
        for key, stored in SUBSCRIPTION.items(table):
            session_id, name = key
            if session := sessions.get(session_id):
                subscription = TopicSubscription(Filter.parse(name), stored.options, stored.since)
                grants = GRANTS.get(table, key)
                if grants is None:
                    grants = _whole_filter(subscription)
                self._set(session, name, subscription._replace(grants=grants))
            else:
                SUBSCRIPTION.delete(table, key)
        for key in GRANTS.keys(table):
            if not SUBSCRIPTION.has(table, key):
                GRANTS.delete(table, key)

    def targets(self, host: str, address: str) -> list[str]:
        """Return the queues that take a message for MQTT subscribers."""
        topic = swap_separators(address)
        if not is_topic(topic):
            return []
        queues = self.groups.matching(host, topic)
        if self.feeds.matching(host, topic):
            queues.append(MQTT_LOG)
        return queues

    def add(self, session: ClientSession, name: str, subscription: TopicSubscription) -> None:
        """Add a subscription, or change the options of one. Raises `MqttError` at a limit."""
        if existing := session.subscriptions.get(name):
            if existing.options == subscription.options:
                return
            subscription = subscription._replace(since=existing.since, grants=existing.grants)
        elif len(session.subscriptions) >= (limit := self._context.settings.max_subscriptions):
            allowed = Count(limit, "subscription")
            problem = f"a session may have {allowed}: use wildcards, or raise spec.mqtt.maxSubscriptions"
            raise MqttError(Reason.QUOTA_EXCEEDED, problem, "TOO_MANY_SUBSCRIPTIONS")
        else:
            self._context.check_memory(session.key, _size(name, subscription) + _unshared_size(name))
        self._open(session, name, subscription._replace(grants=self._present_grants(session, subscription)))
        if session.id:
            record = StoredSubscription(subscription.since, subscription.options)
            SUBSCRIPTION.put(self._context.table, (session.id, name), record)

    def review(self, session: ClientSession) -> None:
        """Adapt the feeds of a session to its present permissions."""
        for name, subscription in list(session.subscriptions.items()):
            if (grants := self._present_grants(session, subscription)) != subscription.grants:
                self._open(session, name, subscription._replace(grants=grants))

    def _present_grants(self, session: ClientSession, subscription: TopicSubscription) -> tuple[Grant, ...]:
        """Start and end grants. One that has ended remains for as long as the backlog can have messages of it."""
        if subscription.filter.group:
            return ()
        try:
            scopes = self._find_user(session.key).readable_parts(session.key.exchange, subscription.filter.pattern)
        except ServiceError:  # The user may be missing only for a while.
            return subscription.grants
        now = self.feeds.position
        heads = session.outbox.backlog.heads
        oldest = heads[0][0] if heads else now
        lasting = {each.scope: each for each in subscription.grants if each.until is None}
        ended = [each for each in subscription.grants if each.until is not None]
        ended += (each._replace(until=now) for scope, each in lasting.items() if scope not in scopes)
        needed = [each for each in ended if max(oldest, each.since) < (each.until or 0)]
        return *needed, *(lasting.get(scope) or Grant(scope, now) for scope in scopes)

    def _open(self, session: ClientSession, name: str, subscription: TopicSubscription) -> None:
        self._set(session, name, subscription)
        for reader in session.subscriptions[name].readers:
            if session not in reader.feed.readers:
                reader.feed.open(reader, online=session.connection is not None)
        if subscription.grants == _whole_filter(subscription):
            GRANTS.delete(self._context.table, (session.id, name))
        elif session.id:
            GRANTS.put(self._context.table, (session.id, name), subscription.grants)

    def _set(self, session: ClientSession, name: str, subscription: TopicSubscription) -> None:
        scopes = [each.scope for each in subscription.grants if each.until is None]
        kept = {}
        if existing := session.subscriptions.get(name):
            self._context.charge(session.key, -_size(name, existing))
            for reader in existing.readers:
                if reader.options == subscription.options and reader.feed.key.scope in scopes:
                    kept[reader.feed.key.scope] = reader
                else:
                    self.feeds.leave(reader)
        else:
            self.count += 1
            if subscription.filter.group:
                self.groups.join(session.key.host, subscription.filter)
        readers = (kept.get(each) or self.feeds.join(session, name, each, subscription.options) for each in scopes)
        session.subscriptions[name] = subscription._replace(readers=tuple(readers))
        self._context.charge(session.key, _size(name, subscription))

    def remove(self, session: ClientSession, name: str) -> bool:
        """Remove a subscription, and return whether it existed."""
        if (subscription := session.subscriptions.pop(name, None)) is None:
            return False
        self.count -= 1
        self._context.charge(session.key, -_size(name, subscription))
        for reader in subscription.readers:
            self.feeds.leave(reader)
        SUBSCRIPTION.delete(self._context.table, (session.id, name))
        GRANTS.delete(self._context.table, (session.id, name))
        if subscription.filter.group:
            self.groups.leave(session.key.host, subscription.filter)
        return True


def _whole_filter(subscription: TopicSubscription) -> tuple[Grant, ...]:
    return () if subscription.filter.group else (Grant(Scope(subscription.filter.pattern), subscription.since),)


def _size(name: str, subscription: TopicSubscription) -> int:
    size = SUBSCRIPTION_BYTES * max(1, len(subscription.grants)) + 2 * text_bytes(name)
    return size + _unshared_size(name) if subscription.filter.group else size


def _unshared_size(name: str) -> int:
    """Return the most that routing to a filter can take. `Feeds` charges what it really takes, except for a group."""
    return FILTER_BYTES + LEVEL_BYTES * (name.count("/") + 1)
