"""Reads the dead-letter history that RabbitMQ has written into a message's headers. No I/O."""

from typing import Any

from forebay.common.qualified_names import qualify
from forebay.pb.store.v1 import store_pb2 as pb

DEATH_HEADER = "x-death"
HISTORY_HEADERS = (
    DEATH_HEADER,
    *(f"x-{which}-death-{key}" for which in ("first", "last") for key in ("exchange", "queue", "reason")),
)
"""Names of the dead-letter history headers, which are generated from `Message.deaths` on delivery."""


def read_deaths(headers: dict[str, Any], virtual_host: str) -> list[pb.Death]:
    """Parse RabbitMQ's `x-death` header into a message's dead-letter history, most recent first.

    The result is empty if the header is missing or malformed.
    """
    first = headers.get("x-first-death-queue"), headers.get("x-first-death-reason")
    try:
        return [_death(entry, first, virtual_host) for entry in headers.get(DEATH_HEADER, ())]
    except LookupError, TypeError, ValueError, AttributeError:
        return []


def _death(entry: dict[str, Any], first: tuple[object, object], virtual_host: str) -> pb.Death:
    # The header has whole seconds, and the earliest time tells which death was the first.
    time_ms = 1000 * int(entry["time"]) + ((entry["queue"], entry["reason"]) != first)
    ttl = entry.get("original-expiration")
    return pb.Death(
        queue=qualify(virtual_host, entry["queue"]),
        reason=f"DEATH_REASON_{entry['reason'].upper()}",
        count=entry["count"],
        first_ms=time_ms,
        last_ms=time_ms,
        address=entry["routing-keys"][0],
        copies=entry["routing-keys"][1:],
        original_ttl_ms=None if ttl is None else int(ttl),
        exchange=qualify(virtual_host, entry["exchange"]),
    )
