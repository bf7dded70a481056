"""The subscriptions of all sessions, with their lists of pending messages and their stored records."""

from collections.abc import Callable, Mapping

from forebay.common.errors import ServiceError
from forebay.common.plurals import Count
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


class Subscriptions:
    """Manages the subscriptions of all MQTT sessions.

    A change takes effect at once. It reaches the disk with the next flush of the session table.
    """

    def __init__(
        self, context: Context, groups: SharedGroups, feeds: Feeds, find_user: Callable[[ClientKey], Principal]
    ) -> None:
        """Create an empty set of subscriptions.

        `find_user` returns the present permissions of a client, or raises `ServiceError`.
        """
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
        """Return the queues that must get a message so that it reaches its MQTT subscribers.

        These are the queues of matching shared subscriptions and, for ordinary ones, the MQTT message log.
        """
        topic = swap_separators(address)
        if not is_topic(topic):
            return []
        queues = self.groups.matching(host, topic)
        if self.feeds.matching(host, topic):
            queues.append(MQTT_LOG)
        return queues

    def add(self, session: ClientSession, name: str, subscription: TopicSubscription) -> None:
        """Subscribe a session to the topic filter `name`, or update the options if it is already subscribed.

        Raises `MqttError` if the limit on subscriptions or memory is reached.
        """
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
        """Update which topics a session's subscriptions receive, according to the client's present permissions."""
        for name, subscription in list(session.subscriptions.items()):
            if (grants := self._present_grants(session, subscription)) != subscription.grants:
                self._open(session, name, subscription._replace(grants=grants))

    def _present_grants(self, session: ClientSession, subscription: TopicSubscription) -> tuple[Grant, ...]:
        """Return an updated list of the permissions (grants) that apply to one subscription.

        Each grant covers a part of the topic filter that the client may read. A revoked grant stays in the list, with
        its end position, while the session may still have unsent messages from before the revocation.
        """
        if subscription.filter.group:
            return ()
        try:
            scopes = self._find_user(session.key).readable_parts(session.key.exchange, subscription.filter.pattern)
        except ServiceError:  # The user may be missing only for a while.
            return subscription.grants
        now = self.feeds.position
        heads = session.outbox.backlog.heads
        oldest = heads[0][0] if heads else now
        lasting = {grant.scope: grant for grant in subscription.grants if grant.until is None}
        ended = [grant for grant in subscription.grants if grant.until is not None]
        ended += (grant._replace(until=now) for scope, grant in lasting.items() if scope not in scopes)
        needed = [grant for grant in ended if max(oldest, grant.since) < (grant.until or 0)]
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
        scopes = [grant.scope for grant in subscription.grants if grant.until is None]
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
        readers = (kept.get(part) or self.feeds.join(session, name, part, subscription.options) for part in scopes)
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
    """Return an upper bound on the bytes of memory needed to route messages to the topic filter `name`.

    A shared subscription is charged this estimate. For other subscriptions, `Feeds` charges the actual amount.
    """
    return FILTER_BYTES + LEVEL_BYTES * (name.count("/") + 1)
