"""Checks a selector, and decides which messages it matches. No I/O."""

from collections.abc import Callable, Iterable, Sized

from google.protobuf.unknown_fields import UnknownFieldSet

from forebay.common.errors import invalid_field
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.protocols.store.failures import reported_death

MAX_VALUES = 1000
"""Maximum number of values in a repeated field of a selector."""

Visibility = Callable[[pb.Message], bool] | None
"""A function that tells which messages of a shared queue belong to the caller, or None if all do."""


class Matcher:
    """A selector that has been checked. Raises `InvalidArgumentError` if it is invalid."""

    def __init__(self, selector: pb.Selector, is_visible: Visibility = None) -> None:
        if len(UnknownFieldSet(selector)):  # Ignoring a condition would select too much.
            raise invalid_field("selector", "has a field that this Store does not know: omit it, or upgrade the Store")
        for name in ("message_ids", "positions", "headers"):
            check_length(f"selector.{name}", getattr(selector, name))
        if "" in selector.message_ids:
            raise invalid_field("selector.message_ids", "has an empty ID: select such a message by its position")
        if selector.reason not in pb.DeathReason.values():
            raise invalid_field("selector.reason", f"{selector.reason} is unknown: use a value of DeathReason")
        self.is_empty = not selector.ListFields()
        self.positions = frozenset(selector.positions)
        self.reads_message = any(field.name != "positions" for field, _ in selector.ListFields())
        self._ids = frozenset(selector.message_ids)
        self._key = selector.routing_key if selector.HasField("routing_key") else None
        self._headers = dict(selector.headers).items()
        self._reason = selector.reason
        self._error = selector.error
        self._is_visible = is_visible

    def select(self, deliveries: Iterable[pb.Delivery]) -> list[pb.Delivery]:
        """Return the deliveries that are selected."""
        if self.positions and not (self.reads_message or self._is_visible):
            return [each for each in deliveries if each.position in self.positions]
        return [each for each in deliveries if self.matches(each.position, each.message, each.error)]

    def matches(self, position: int | None, message: pb.Message, error: str = "", reason: int = 0) -> bool:
        """Return whether a message is selected. `error` and `reason` take precedence over its dead-letter history."""
        if (self.positions and position not in self.positions) or (self._ids and message.message_id not in self._ids):
            return False
        for name, value in self._headers:
            headers = message.headers
            if name not in headers or headers[name] != value:  # twice as fast as `get`
                return False
        if self._is_visible and not self._is_visible(message):
            return False
        if self._key is None and not (self._reason or self._error):
            return True
        death = message.deaths[0] if message.deaths else None
        if self._key not in (None, message.address) and not (death and death.address == self._key):
            return False
        if death := reported_death(message):
            error, reason = error or death.error, reason or death.reason
        return self._reason in (0, reason) and self._error in error


def check_length(field: str, values: Sized) -> None:
    """Raise `InvalidArgumentError` if a repeated field has more than `MAX_VALUES`."""
    if len(values) > MAX_VALUES:
        raise invalid_field(field, f"has {len(values)} values: use at most {MAX_VALUES}")
