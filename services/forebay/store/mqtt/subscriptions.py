"""The subscriptions of all sessions, with their feeds, and the records of those of persistent sessions."""

import json
from collections.abc import Callable, Mapping

from forebay.runtime.errors import ServiceError
from forebay.store.access.principal import Principal
from forebay.store.mqtt.context import Context
from forebay.store.mqtt.errors import MqttError, Reason
from forebay.store.mqtt.feeds import Feeds
from forebay.store.mqtt.messages import ClientKey
from forebay.store.mqtt.packets import Options
from forebay.store.mqtt.session import ClientSession, TopicSubscription
from forebay.store.mqtt.shared_groups import SharedGroups
from forebay.store.mqtt.topics import Filter, is_topic, swap_separators
from forebay.store.queueing.publishing.router import MQTT_LOG

PREFIX = "filter/"
"""A key continues with the session's ID and the filter. Its value is a JSON array of `since` and the options."""
SUBSCRIPTION_BYTES, LEVEL_BYTES = 1800, 300
"""Estimated memory of each."""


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
        self.groups.hold()
        for key, value in self._context.records(PREFIX):
            session_id, _, name = key.partition("/")
            if session := sessions.get(session_id):
                since, *options = json.loads(value)
                self._set(session, name, TopicSubscription(Filter.parse(name), Options(*options), since))
            else:
                self._context.table.delete(PREFIX + key)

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
            subscription = subscription._replace(since=existing.since)
        elif len(session.subscriptions) >= (limit := self._context.settings.max_subscriptions):
            problem = f"a session may have {limit} subscriptions: use wildcards, or raise spec.mqtt.maxSubscriptions"
            raise MqttError(Reason.QUOTA_EXCEEDED, problem, "TOO_MANY_SUBSCRIPTIONS")
        else:
            self._context.check_memory(session.key, _size(name))
        self._open(session, name, subscription)
        if session.id:
            record = json.dumps([subscription.since, *subscription.options])
            self._context.table.put(f"{PREFIX}{session.id}/{name}", record.encode())

    def review(self, session: ClientSession) -> None:
        """Adapt the feeds of a session to its present permissions."""
        for name, subscription in list(session.subscriptions.items()):
            if self._readable(session, subscription) not in (
                None,
                [each.feed.key.pattern for each in subscription.readers],
            ):
                self._open(session, name, subscription)

    def _readable(self, session: ClientSession, subscription: TopicSubscription) -> list[str] | None:
        """Return the patterns of a subscription's feeds. None if its user is missing, which may be temporary."""
        if subscription.filter.group:
            return []
        try:
            user = self._find_user(session.key)
        except ServiceError:
            return None
        return sorted(set(user.readable_parts(session.key.exchange, subscription.filter.pattern)))

    def _open(self, session: ClientSession, name: str, subscription: TopicSubscription) -> None:
        self._set(session, name, subscription)
        for reader in session.subscriptions[name].readers:
            reader.feed.open(reader, online=session.connection is not None)

    def _set(self, session: ClientSession, name: str, subscription: TopicSubscription) -> None:
        if existing := session.subscriptions.get(name):
            self._leave_feeds(session, name, existing)
        else:
            self.count += 1
            if subscription.filter.group:
                self.groups.join(session.key.host, subscription.filter)
        if (patterns := self._readable(session, subscription)) is None:
            patterns = [name]
        readers = tuple(self.feeds.join(session, name, each, subscription.options) for each in patterns)
        session.subscriptions[name] = subscription._replace(readers=readers)
        self._context.charge(session.key, _size(name) * max(1, len(readers)))

    def _leave_feeds(self, session: ClientSession, name: str, subscription: TopicSubscription) -> None:
        self._context.charge(session.key, -_size(name) * max(1, len(subscription.readers)))
        for reader in subscription.readers:
            self.feeds.leave(reader)

    def remove(self, session: ClientSession, name: str) -> bool:
        """Remove a subscription, and return whether it existed."""
        if (subscription := session.subscriptions.pop(name, None)) is None:
            return False
        self.count -= 1
        self._leave_feeds(session, name, subscription)
        self._context.table.delete(f"{PREFIX}{session.id}/{name}")
        if subscription.filter.group:
            self.groups.leave(session.key.host, subscription.filter)
        return True


def _size(name: str) -> int:
    return SUBSCRIPTION_BYTES + LEVEL_BYTES * name.count("/")
