"""Defines `Scope`, which describes the topics of an MQTT subscription that a client may read.

Clients with the same subscription and the same permissions get equal `Scope` values.
"""

from typing import NamedTuple


class Scope(NamedTuple):
    """A set of topics that a client may read: an MQTT topic filter, narrowed by further restrictions.

    `topic_access.is_in_scope` checks a topic against the restrictions.
    """

    pattern: str
    """The MQTT topic filter that selects the topics of this scope, such as `sensors/#`."""
    denied: tuple[str, ...] = ()
    """MQTT filters for the topics that are excluded from `pattern`."""
    expression: tuple[str, ...] = ()
    """A regular expression that a message's routing key must match; an empty tuple if there is none.

    The tuple has the expression, followed by the names that replace its `{username}` and `{device}` placeholders.
    """
