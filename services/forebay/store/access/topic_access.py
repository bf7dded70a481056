"""Checks which routing keys a client may use, given its regular expressions and MQTT topic filters."""

from collections.abc import Mapping
from functools import cached_property

from forebay.api.narrowing.topic_filters import covers
from forebay.api.queue_settings import TOPIC_EXCHANGE
from forebay.common.qualified_names import split
from forebay.protocols.store.topics import is_plain_name, swap_separators
from forebay.store.access.filters import TopicFilters, filter_of_binding
from forebay.store.access.patterns import matches_with_names
from forebay.store.access.principal import Permission, Principal
from forebay.store.access.scope import Scope

CACHED_TOPICS = 16
"""Maximum number of results of topic permission checks that are cached for each client.

Each client has its own cache, because a single cache could not hold the results for a large number of devices.
"""


class TopicAccess(Principal):
    """A principal whose routing keys must satisfy both its regex patterns and its MQTT filters.

    Exchanges are identified by their qualified names.
    """

    restricted = True
    topic_name: str
    """The text that replaces `{username}` in the user's permission patterns for the exchange `amq.topic`."""

    def __init__(self, patterns: Mapping[tuple[str, Permission], str]) -> None:
        self._patterns = patterns
        self._results: dict[tuple[str, str, str], bool] = {}

    @cached_property
    def _filters(self) -> Mapping[str, TopicFilters]:
        """The MQTT topic filters that restrict this client's topics, by exchange name.

        They are built on first use. Building them for all devices of a user whenever that user changes would stall the
        Store.
        """
        return self._build_filters()

    def _build_filters(self) -> Mapping[str, TopicFilters]:
        raise NotImplementedError

    def set_topics(self, patterns: Mapping[tuple[str, Permission], str], topic_name: str) -> None:
        """Replace the regular expressions that restrict the caller's routing keys.

        Also discard the cached MQTT filters and match results.
        """
        self._patterns = patterns
        self.topic_name = topic_name
        self._results.clear()
        vars(self).pop("_filters", None)

    def may_use_topic(self, permission: Permission, exchange: str, routing_key: str) -> bool:
        """Return whether the caller may publish (write) or bind (read) with a routing key on a topic exchange."""
        if filters := self._filters.get(exchange):
            if permission is Permission.WRITE:
                allowed = filters.allows(permission, routing_key)
            else:
                allowed = filters.allows_all(permission, filter_of_binding(routing_key))
            if not allowed:
                return False
        return self._pattern_allows(permission, exchange, routing_key)

    def may_receive(self, exchange: str, routing_key: str) -> bool:
        """Return whether the caller may read a message directly from a topic exchange."""
        if (filters := self._filters.get(exchange)) and not filters.allows(Permission.READ, routing_key):
            return False
        return self.may(Permission.READ, exchange) and self._pattern_allows(Permission.READ, exchange, routing_key)

    def may_forward_to(self, exchange: str) -> bool:
        """Return whether the caller may set up forwarding to a topic exchange with any routing key.

        The routing keys of forwarded messages are not checked, so the caller must be allowed to publish to all topics.
        """
        pattern = self._patterns.get((exchange, Permission.WRITE), ".*")
        return pattern in (".*", "^.*", "^.*$") and exchange not in self._filters

    def has_filters(self, exchange: str) -> bool:
        """Return whether MQTT filters restrict the caller's topics on an exchange."""
        return exchange in self._filters

    def readable_parts(self, exchange: str, pattern: str) -> list[Scope]:
        """Narrow the MQTT topic filter `pattern` to what the caller may read on an exchange.

        The result is a list of filters that together cover every permitted topic. A filter may also match forbidden
        topics, so each one comes with the restrictions that must still be checked.
        """
        filters = self._filters.get(exchange)
        parts = filters.readable_parts(pattern) if filters else [Scope(pattern)]
        return [part._replace(expression=self._expression(exchange, part.pattern)) for part in parts]

    def _expression(self, exchange: str, pattern: str) -> tuple[str, ...]:
        expression = self._patterns.get((exchange, Permission.READ), ".*")
        has_names = "{username}" in expression or "{device}" in expression
        if self._pattern_allows(Permission.READ, exchange, swap_separators(pattern).replace("+", "*")):
            # With their names, the devices of a fleet could not share the scope of a broadcast.
            is_needed = not has_names and expression != ".*" and ("+" in pattern or "#" in pattern)
            return (expression, "", "") if is_needed else ()
        return (expression, self.topic_name, name_in_address(self.device)) if has_names else (expression, "", "")

    def _pattern_allows(self, permission: Permission, exchange: str, routing_key: str) -> bool:
        if (pattern := self._patterns.get((exchange, permission))) is None:
            return True
        key = exchange, pattern, routing_key
        if (allowed := self._results.get(key)) is None:
            username = self.topic_name if split(exchange)[1] == TOPIC_EXCHANGE else self.name
            allowed = matches_with_names(pattern, routing_key, username, name_in_address(self.device))
            if len(self._results) >= CACHED_TOPICS:
                del self._results[next(iter(self._results))]
            if len(routing_key) <= 255:
                self._results[key] = allowed
        return allowed


def is_in_scope(scope: Scope, topic: str) -> bool:
    """Return whether a client's permissions, described by `scope`, let it read a topic.

    This checks the scope's denied filters and its regular expression. The caller must already have matched the topic
    against `scope.pattern`.
    """
    if scope.denied and any(covers(denied.split("/"), topic.split("/")) for denied in scope.denied):
        return False
    return not scope.expression or matches_with_names(
        scope.expression[0], swap_separators(topic), *scope.expression[1:]
    )


def name_in_address(name: str) -> str:
    """Convert a user or device name to its form in a routing key, where `.` and `/` are swapped.

    Return "" for a name that could match the topics of other clients, such as one with a wildcard.
    """
    return swap_separators(name) if is_plain_name(name) else ""
