"""Combines the patterns and the MQTT filters that restrict the routing keys of one client."""

from collections.abc import Mapping
from functools import cached_property

from forebay.api.queue_settings import TOPIC_EXCHANGE
from forebay.store.access.filters import TopicFilters, filter_of_binding
from forebay.store.access.patterns import matches_with_names
from forebay.store.access.principal import Permission, Principal
from forebay.store.access.scope import Scope
from forebay.util.qualified_names import split
from forebay.util.topic_filters import covers
from forebay.util.topics import is_plain_name, swap_separators

CACHED_TOPICS = 16
"""Results of patterns that each client keeps, because those of a large fleet do not fit in a shared cache."""


class TopicAccess(Principal):
    """A principal whose routing keys must satisfy both. Exchanges have their qualified names."""

    restricted = True
    topic_name: str
    """What `{username}` stands for in a pattern for `amq.topic`."""

    def __init__(self, patterns: Mapping[tuple[str, Permission], str]) -> None:
        self._patterns = patterns
        self._results: dict[tuple[str, str, str], bool] = {}

    @cached_property
    def _filters(self) -> Mapping[str, TopicFilters]:
        """Built on demand, so that a change does not hold up the Store for a whole fleet."""
        return self._build_filters()

    def _build_filters(self) -> Mapping[str, TopicFilters]:
        raise NotImplementedError

    def set_topics(self, patterns: Mapping[tuple[str, Permission], str], topic_name: str) -> None:
        """Use other patterns, and forget the filters and all earlier results."""
        self._patterns = patterns
        self.topic_name = topic_name
        self._results.clear()
        vars(self).pop("_filters", None)

    def may_use_topic(self, permission: Permission, exchange: str, routing_key: str) -> bool:
        """See `Principal`."""
        if filters := self._filters.get(exchange):
            if permission is Permission.WRITE:
                allowed = filters.allows(permission, routing_key)
            else:
                allowed = filters.allows_all(permission, filter_of_binding(routing_key))
            if not allowed:
                return False
        return self._pattern_allows(permission, exchange, routing_key)

    def may_receive(self, exchange: str, routing_key: str) -> bool:
        """See `Principal`."""
        if (filters := self._filters.get(exchange)) and not filters.allows(Permission.READ, routing_key):
            return False
        return self.may(Permission.READ, exchange) and self._pattern_allows(Permission.READ, exchange, routing_key)

    def may_forward_to(self, exchange: str) -> bool:
        """See `Principal`."""
        pattern = self._patterns.get((exchange, Permission.WRITE), ".*")
        return pattern in (".*", "^.*", "^.*$") and exchange not in self._filters

    def has_filters(self, exchange: str) -> bool:
        """See `Principal`."""
        return exchange in self._filters

    def readable_parts(self, exchange: str, pattern: str) -> list[Scope]:
        """See `Principal`."""
        filters = self._filters.get(exchange)
        parts = filters.readable_parts(pattern) if filters else [Scope(pattern)]
        return [each._replace(expression=self._expression(exchange, each.pattern)) for each in parts]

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
    """Return whether a topic that matches the filter of a scope also passes its restrictions."""
    if scope.denied and any(covers(each.split("/"), topic.split("/")) for each in scope.denied):
        return False
    return not scope.expression or matches_with_names(
        scope.expression[0], swap_separators(topic), *scope.expression[1:]
    )


def name_in_address(name: str) -> str:
    """Return a name as it stands in the address of an MQTT topic; empty if it would reach the topics of another."""
    return swap_separators(name) if is_plain_name(name) else ""
