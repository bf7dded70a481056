"""Formats store messages as table rows and JSON."""

import base64
from collections.abc import Iterator, Sequence
from datetime import UTC, datetime
from typing import Any

from forebay.cli.output import enum_name
from forebay.client.store.tables import reason_name
from forebay.common.printable import printable_line
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.protocols.store.failures import latest_failure

PREVIEW_LENGTH = 60
"""Maximum number of body characters in a table."""
COLUMNS = (">position", "address", "taken", ">priority", ">deliveries", ">bytes", "body")
_TEXT_PROPERTIES = ("content_type", "content_encoding", "reply_to", "message_id")
_REASON = pb.Death.DESCRIPTOR.fields_by_name["reason"]


def plain_delivery(delivery: pb.Delivery) -> dict[str, Any]:
    """Convert a delivery to a JSON object. A body that is not UTF-8 goes in `body_base64`."""
    message = delivery.message
    return {
        "position": delivery.position,
        "deliveries": delivery.deliveries,
        "address": message.address,
        **plain_bytes("body", message.body),
        "headers": dict(message.headers),
        "ttl": message.ttl_ms / 1000 if message.HasField("ttl_ms") else None,
        "priority": message.priority,
        "transient": message.transient,
        "taken": format_time(message.taken_ms),
        "deaths": [_plain_death(death) for death in message.deaths],
        "publisher": message.publisher,
        "number": message.number,
        **_plain_properties(message),
        **_plain_error(delivery),
    }


def _plain_error(source: pb.Delivery | pb.Death) -> dict[str, str]:
    return {"error": source.error, "consumer": source.consumer} if source.error else {}


def _plain_properties(message: pb.Message) -> dict[str, Any]:
    """Return the optional properties that are set on a message, such as its exchange, as JSON-compatible values."""
    found: dict[str, Any] = {name: value for name in _TEXT_PROPERTIES if (value := getattr(message, name))}
    if message.HasField("exchange"):
        found["exchange"] = message.exchange
    if message.correlation_id:
        found |= plain_bytes("correlation_id", message.correlation_id)
    if message.delay_ms:
        found["delay"] = message.delay_ms / 1000
    if message.amqp_properties:
        found["amqp_properties_base64"] = base64.b64encode(message.amqp_properties).decode()
    if message.HasField("mqtt"):
        found["mqtt"] = {name: getattr(message.mqtt, name) for name in ("client_id", "user", "device", "qos", "retain")}
        if message.mqtt.forwarded:
            found["mqtt"]["forwarded"] = True
    if message.retain:
        found["retain"] = True
    return found


def plain_bytes(name: str, value: bytes) -> dict[str, str]:
    """Return a JSON field with UTF-8 text, or else the field `NAME_base64`."""
    try:
        return {name: value.decode()}
    except UnicodeDecodeError:
        return {f"{name}_base64": base64.b64encode(value).decode()}


def _plain_death(death: pb.Death) -> dict[str, Any]:
    return {
        "queue": death.queue,
        "reason": enum_name(_REASON, death.reason),
        "count": death.count,
        "first": format_time(death.first_ms),
        "last": format_time(death.last_ms),
        "address": death.address,
        **({"exchange": death.exchange} if death.HasField("exchange") else {}),
        "original_ttl": death.original_ttl_ms / 1000 if death.HasField("original_ttl_ms") else None,
        **_plain_error(death),
    }


def delivery_row(delivery: pb.Delivery) -> tuple[object, ...]:
    """Return a table row for `COLUMNS`."""
    message = delivery.message
    return (
        delivery.position,
        message.address,
        format_time(message.taken_ms),
        message.priority,
        delivery.deliveries,
        len(message.body),
        body_preview(message.body),
    )


def browsed_table(found: Sequence[tuple[str, pb.Delivery]]) -> tuple[Sequence[str], list[tuple[object, ...]]]:
    """Return the columns and rows for browsed messages, each given with its queue.

    The columns for IDs, due times and failures appear only if a message has one.
    """
    messages = [delivery.message for _, delivery in found]
    failures = [latest_failure(delivery, queue) for queue, delivery in found]
    extra = {
        "id": [message.message_id for message in messages],
        "due": [format_time(message.delay_ms and message.taken_ms + message.delay_ms) for message in messages],
    }
    extra = {name: cells for name, cells in extra.items() if any(cells)}
    if any(failures):
        extra["failed in"] = [each.queue if each else "" for each in failures]
        extra["reason"] = [reason_name(each.reason) if each else "" for each in failures]
        extra["error"] = [each.error if each else "" for each in failures]
    rows = zip((delivery_row(delivery) for _, delivery in found), *extra.values(), strict=True)
    return (*COLUMNS[:-1], *extra, COLUMNS[-1]), [(*row[:-1], *cells, row[-1]) for row, *cells in rows]


def body_preview(body: bytes) -> str:
    """Return the start of a body as one line, with unprintable characters escaped."""
    text = _printable(body[: 4 * PREVIEW_LENGTH])
    return text if len(text) <= PREVIEW_LENGTH and len(body) <= 4 * PREVIEW_LENGTH else f"{text[: PREVIEW_LENGTH - 1]}…"


def unabridged_table(deliveries: Sequence[pb.Delivery]) -> Iterator[str]:
    """Yield the lines of a table of messages with their complete bodies, whatever the terminal's width.

    Nothing is shortened, because the messages are removed from the Store afterward.
    """
    rows = [[column.removeprefix(">") for column in COLUMNS]]
    for delivery in deliveries:
        cells = [str(cell).encode() for cell in delivery_row(delivery)[:-1]]
        # Backslashes are doubled to distinguish them from escapes.
        rows.append([_printable(cell.replace(b"\\", b"\\\\")) for cell in (*cells, delivery.message.body)])
    formats = [
        f"{'>' if column.startswith('>') else '<'}{max(len(row[at]) for row in rows)}"
        for at, column in enumerate(COLUMNS[:-1])
    ]
    for row in rows:
        yield " ".join([*map(format, row, formats, strict=False), row[-1]])


def _printable(body: bytes) -> str:
    return printable_line(body.decode(errors="backslashreplace"))


def format_time(milliseconds: int) -> str:
    """Format Unix milliseconds as an ISO 8601 UTC time, or as an empty string for 0."""
    if not milliseconds:
        return ""
    return datetime.fromtimestamp(milliseconds / 1000, UTC).strftime("%Y-%m-%dT%H:%M:%S.%f")[:-3] + "Z"
