"""Computes a StoreUser's permissions while a configuration change is rejected or paused.

The user keeps only the access that both the old and the new permissions allow.
"""

import re

from forebay.api.narrowing.mqtt_rules import common_mqtt_rules
from forebay.api.narrowing.pattern_inclusion import includes
from forebay.api.queue_settings import TOPIC_EXCHANGE
from forebay.api.v1alpha1.storeuser import MAX_TOPIC_PERMISSIONS, Permission, TopicPermission

ALL = ".*"
_PLACEHOLDER = re.compile(r"\{(username|vhost|device)\}")
_NESTED_BAR = re.compile(r"\\[|Q]|\([^)]*[(|]|\(\?[^:]|\[[^]]*[|[]|\[\^?]|\\[])]")
"""Matches regular-expression syntax that makes it unsafe to split a pattern at each `|`.

Examples are a `|` inside a group or a character class, and a flag that affects several alternatives.
"""


def common_permission(previous: Permission, stated: Permission) -> Permission:
    """Return a permission that allows only what both the previous and the newly written permission allow."""
    if previous == stated:
        return previous
    topics = {topic.exchange: topic for topic in previous.topics}
    for new in stated.topics:
        old = topics.get(new.exchange, new)
        topics[new.exchange] = old.model_copy(update=_common_patterns(old, new, "write", "read"))
    mqtt = previous.mqtt or stated.mqtt
    if previous.mqtt and stated.mqtt:
        mqtt = common_mqtt_rules(previous.mqtt, stated.mqtt)
    elif mqtt and not _opens_topic_exchange(stated if previous.mqtt else previous):
        # MQTT rules both open the exchange and restrict it, so neither keeping nor dropping them is enough.
        mqtt = ()
        topics[TOPIC_EXCHANGE] = TopicPermission(exchange=TOPIC_EXCHANGE)
    if len(topics) > MAX_TOPIC_PERMISSIONS:
        return Permission(virtual_host=previous.virtual_host)
    patterns = _common_patterns(previous, stated, "configure", "write", "read")
    values = {**patterns, "topics": tuple(topics.values()), "mqtt": mqtt}
    return previous.model_copy(
        update={name: value for name, value in values.items() if value != getattr(previous, name)}
    )


def common_pattern(previous: str, stated: str) -> str:
    """Return a regular expression that matches only names which both given expressions match.

    It consists of those alternatives of each expression that the other one fully covers.
    """
    if _includes(stated, previous):
        return previous
    if _includes(previous, stated):
        return stated
    kept = [branch for branch in _alternatives(previous) if _includes(stated, branch)]
    kept += [branch for branch in _alternatives(stated) if _includes(previous, branch)]
    return "|".join(dict.fromkeys(kept))


def _common_patterns(previous: object, stated: object, *fields: str) -> dict[str, str]:
    return {field: common_pattern(getattr(previous, field), getattr(stated, field)) for field in fields}


def _includes(wide: str, narrow: str) -> bool:
    if not narrow or wide in (narrow, ALL) or narrow in _alternatives(wide):
        return True
    return not (_PLACEHOLDER.search(wide) or _PLACEHOLDER.search(narrow)) and includes(wide, narrow)


def _alternatives(pattern: str) -> list[str]:
    """Split a regular expression at each `|`. Return an empty list if that might change its meaning."""
    return [] if _NESTED_BAR.search(pattern) else list(filter(None, pattern.split("|")))


def _opens_topic_exchange(permission: Permission) -> bool:
    name = f"^{re.escape(TOPIC_EXCHANGE)}$"
    return _includes(permission.read, name) and _includes(permission.write, name)
