"""The topics of a subscription that a client may read, as a value that clients with equal permissions share."""

from typing import NamedTuple


class Scope(NamedTuple):
    """`topic_access.is_in_scope` applies its restrictions."""

    pattern: str
    """An MQTT filter."""
    denied: tuple[str, ...] = ()
    """Filters for the topics within it that are excluded."""
    expression: tuple[str, ...] = ()
    """If addresses must match a regular expression: that, and the user and device for its placeholders."""
