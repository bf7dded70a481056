"""The selector with which a client finds, replays, deletes and traces messages. No I/O."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass

from forebay.common.arguments import MAX_UINT64, as_integer, as_name
from forebay.common.errors import ArgumentError
from forebay.pb.store.v1 import store_pb2 as pb

REASONS = {
    "rejected": pb.DEATH_REASON_REJECTED,
    "expired": pb.DEATH_REASON_EXPIRED,
    "maxlen": pb.DEATH_REASON_MAXLEN,
    "delivery_limit": pb.DEATH_REASON_DELIVERY_LIMIT,
}


@dataclass(frozen=True, kw_only=True)
class Selector:
    """Selects the messages of a queue that match all of the given fields.

    Raises `ArgumentError` if no field is given or one is empty, so that a missing value cannot select every message.
    """

    message_id: str | Sequence[str] | None = None
    """The message's ID, or up to 1,000 IDs of which it has one."""
    position: int | Sequence[int] | None = None
    """The message's position, as `Store.browse` shows it, or up to 1,000 positions."""
    routing_key: str | None = None
    """The routing key that the message has, or had before it was last dead-lettered."""
    headers: Mapping[str, str] | None = None
    """Headers that the message has, with these values."""
    reason: str | None = None
    """Why the message was last dead-lettered: `rejected`, `expired`, `maxlen` or `delivery_limit`."""
    error: str | None = None
    """A text that the message's latest error contains."""
    failed: bool = False
    """Select among the queue's failed jobs, instead of its messages. Alone, it selects all of them."""

    def __post_init__(self) -> None:
        # A generator that is used up, or a collection that is emptied later, would widen the selection.
        for name, copy in (("message_id", tuple), ("position", tuple), ("headers", dict)):
            if not isinstance(value := getattr(self, name), str | int | None):
                object.__setattr__(self, name, copy(value))
        for name in ("message_id", "position", "headers", "reason", "error"):
            if not (value := getattr(self, name)) and value is not None and not isinstance(value, int):
                raise ArgumentError(name, "is empty: give it a value, or omit it")
        if not to_proto(self).ListFields():
            raise ArgumentError("selector", "is empty: give it at least one field")


def to_proto(selector: Selector | None) -> pb.Selector:
    """Convert a selector to the API message, which is empty for None."""
    if selector is None:
        return pb.Selector()
    if not isinstance(selector, Selector):
        raise TypeError(f"select is {selector!r:.200}: use a Selector")
    if selector.reason is not None and selector.reason not in REASONS:
        raise ArgumentError("reason", f"is {selector.reason!r:.200}: use one of {', '.join(REASONS)}")
    ids = selector.message_id
    positions = selector.position
    key = selector.routing_key
    return pb.Selector(
        message_ids=[as_name("message_id", each) for each in ([ids] if isinstance(ids, str) else ids or ())],
        positions=[
            as_integer("position", each, 0, MAX_UINT64)
            for each in ([positions] if isinstance(positions, int) else positions or ())
        ],
        routing_key=None if key is None else as_name("routing_key", key),
        headers={as_name("headers", name): as_name("headers", text) for name, text in (selector.headers or {}).items()},
        reason=REASONS.get(selector.reason or ""),
        error=as_name("error", selector.error or ""),
        failed=bool(selector.failed),
    )
