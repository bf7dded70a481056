"""The subscriptions of all sessions, indexed by filter and stored for persistent sessions."""

import json
from collections.abc import Callable, Mapping

from forebay.store.mqtt.context import Context
from forebay.store.mqtt.errors import MqttError, Reason
from forebay.store.mqtt.message_log import Entry
from forebay.store.mqtt.messages import Publication
from forebay.store.mqtt.outbox import Delivery
from forebay.store.mqtt.packets import Options
from forebay.store.mqtt.session import ClientSession, TopicSubscription
from forebay.store.mqtt.shared_groups import SharedGroups
from forebay.store.mqtt.topics import Filter, TopicTree, is_topic, swap_separators
from forebay.store.queueing.publishing.router import MQTT_LOG

PREFIX = "filter/"
"""A key continues with the session's ID and the filter. Its value is a JSON array of `since` and the options."""
SUBSCRIPTION_BYTES, LEVEL_BYTES = 1800, 300
"""Estimated memory of each."""


class Subscriptions:
    """Changes take effect at once, and are stored by the next flush of the table."""

    def __init__(self, context: Context, groups: SharedGroups, routes_changed: Callable[[], None]) -> None:
        self.groups = groups
        self.count = 0
        self._context = context
        self._routes_changed = routes_changed
        self._tree: TopicTree[dict[ClientSession, TopicSubscription]] = TopicTree()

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
        if self._tree.filters_matching(host, topic):
            queues.append(MQTT_LOG)
        return queues

    def deliveries(self, entry: Entry, message: Publication) -> dict[ClientSession, Delivery]:
        """Return one delivery for each subscribing session, however many of its filters match."""
        found: dict[ClientSession, Delivery] = {}
        for subscribers in self._tree.filters_matching(message.sender.host, message.topic) if message.topic else ():
            for session, subscription in subscribers.items():
                options = subscription.options
                if entry.position < subscription.since or (options.no_local and session.key == message.sender):
                    continue
                qos = min(options.qos, message.qos)
                retain = message.retain and options.retain_as_published
                identifiers = subscription.identifiers
                if other := found.get(session):
                    qos = max(qos, other.qos)
                    retain = retain or other.retain
                    identifiers = other.identifiers + identifiers
                found[session] = Delivery(entry, qos, retain, identifiers)
        return found

    def add(self, session: ClientSession, name: str, subscription: TopicSubscription) -> None:
        """Add a subscription, or change the options of one. Raises `MqttError` at a limit."""
        if existing := session.subscriptions.get(name):
            subscription = subscription._replace(since=existing.since)
        elif len(session.subscriptions) >= (limit := self._context.settings.max_subscriptions):
            problem = f"a session may have {limit} subscriptions: use wildcards, or raise spec.mqtt.maxSubscriptions"
            raise MqttError(Reason.QUOTA_EXCEEDED, problem, "TOO_MANY_SUBSCRIPTIONS")
        else:
            self._context.check_memory(session.key, _size(name))
        self._set(session, name, subscription)
        if session.id:
            record = json.dumps([subscription.since, *subscription.options])
            self._context.table.put(f"{PREFIX}{session.id}/{name}", record.encode())

    def _set(self, session: ClientSession, name: str, subscription: TopicSubscription) -> None:
        if name not in session.subscriptions:
            self.count += 1
            self._context.charge(session.key, _size(name))
            if subscription.filter.group:
                self.groups.join(session.key.host, subscription.filter)
        session.subscriptions[name] = subscription
        if not subscription.filter.group:
            if not (subscribers := self._tree.setdefault(session.key.host, name, {})):
                self._routes_changed()
            subscribers[session] = subscription

    def remove(self, session: ClientSession, name: str) -> bool:
        """Remove a subscription, and return whether it existed."""
        if (subscription := session.subscriptions.pop(name, None)) is None:
            return False
        self.count -= 1
        self._context.charge(session.key, -_size(name))
        self._context.table.delete(f"{PREFIX}{session.id}/{name}")
        if subscription.filter.group:
            self.groups.leave(session.key.host, subscription.filter)
            return True
        subscribers = self._tree.setdefault(session.key.host, name, {})
        del subscribers[session]
        if not subscribers:
            self._tree.remove(session.key.host, name)
            self._routes_changed()
        return True


def _size(name: str) -> int:
    return SUBSCRIPTION_BYTES + LEVEL_BYTES * name.count("/")
