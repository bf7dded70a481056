"""Computes the MQTT topic rules that apply to a user while a configuration change is rejected or paused.

The user keeps only the access that both the old and the new rules allow.
"""

from collections.abc import Iterator, Sequence
from itertools import product

from forebay.api.narrowing.topic_filters import covers, intersection
from forebay.api.v1alpha1.storeuser import MAX_FILTERS, MAX_MQTT_RULES, MqttRule

NO_TOPICS = (MqttRule(),)

Filters = tuple[frozenset[str], frozenset[str], frozenset[str]]
"""Three sets of MQTT topic filters: allowed for publishing, allowed for subscribing, and denied."""
_NONE: Filters = (frozenset(), frozenset(), frozenset())


def common_mqtt_rules(previous: tuple[MqttRule, ...], stated: tuple[MqttRule, ...]) -> tuple[MqttRule, ...]:
    """Combine two lists of MQTT rules into one that allows a user only the topics that both lists allow.

    A topic that either list denies stays denied.
    """
    if previous == stated:
        return previous
    before = _by_name(previous)
    wanted = _by_name(stated)
    common = {name: _common(before.get(name, _NONE), wanted.get(name, _NONE)) for name in before | wanted}
    common = {name: filters for name, filters in common.items() if filters != _NONE}
    if common == before:
        return previous
    rules = list(_rules(None, common.pop(None, _NONE)))
    names_by_filters: dict[Filters, list[str]] = {}
    for name, filters in common.items():
        names_by_filters.setdefault(filters, []).append(str(name))
    for filters, names in names_by_filters.items():
        for start in range(0, len(names), MAX_MQTT_RULES):
            rules += _rules(tuple(names[start : start + MAX_MQTT_RULES]), filters)
    # Leaving out some rules could leave out a denial.
    return tuple(rules) if 0 < len(rules) <= MAX_MQTT_RULES else NO_TOPICS


def _by_name(rules: Sequence[MqttRule]) -> dict[str | None, Filters]:
    """Group the topic filters of MQTT rules by user name. The key None has those that apply to every user."""
    found: dict[str | None, Filters] = {}
    for rule in rules:
        for name in (None,) if rule.usernames is None else rule.usernames:
            publish, subscribe, deny = found.get(name, _NONE)
            found[name] = publish.union(rule.publish), subscribe.union(rule.subscribe), deny.union(rule.deny)
    return {name: filters for name, filters in found.items() if filters != _NONE}


def _common(previous: Filters, stated: Filters) -> Filters:
    return _shared(previous[0], stated[0]), _shared(previous[1], stated[1]), previous[2] | stated[2]


def _shared(previous: frozenset[str], stated: frozenset[str]) -> frozenset[str]:
    kept = {old for old in previous if old in stated or any(covers(new.split("/"), old.split("/")) for new in stated)}
    for old, new in product((text.split("/") for text in previous - kept), (text.split("/") for text in stated)):
        if (levels := intersection(old, new)) and covers(old, levels) and covers(new, levels):
            kept.add("/".join(levels))
    return frozenset(kept)


def _rules(names: tuple[str, ...] | None, filters: Filters) -> Iterator[MqttRule]:
    ordered = [sorted(topics) for topics in filters]
    for start in range(0, max(map(len, ordered)), MAX_FILTERS):
        publish, subscribe, deny = (tuple(topics[start : start + MAX_FILTERS]) for topics in ordered)
        yield MqttRule.model_construct(usernames=names, publish=publish, subscribe=subscribe, deny=deny)
