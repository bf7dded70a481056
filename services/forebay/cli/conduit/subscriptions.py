"""Implements the `forebay conduit subscriptions` commands, which manage durable subscriptions."""

from datetime import timedelta
from pathlib import Path

from forebay.api.quantities import format_duration, parse_size
from forebay.cli.conduit.choices import OverflowChoice
from forebay.cli.conduit.connection import durable_client
from forebay.cli.errors import InputError
from forebay.cli.options import Output
from forebay.cli.output import message_to_dict, print_json, print_table
from forebay.cli.terminal import echo
from forebay.common.plurals import Count
from forebay.pb.conduit.v1 import conduit_pb2 as pb

OVERFLOWS = {OverflowChoice.BLOCK: pb.OVERFLOW_BLOCK, OverflowChoice.DROP_OLDEST: pb.OVERFLOW_DROP_OLDEST}
MAX_BYTES = 1 << 40
COLUMNS = ("name", "uri", ">samples", ">bytes", ">oldest", ">dropped", "consumer", "problem")


async def create_subscription(
    name: str,
    pattern: str,
    max_samples: int | None,
    max_bytes: str,
    max_stored_bytes: str,
    overflow: OverflowChoice | None,
    address: str,
    tls: Path | None,
    output: Output,
) -> None:
    """Create or change a subscription, and print it. Raises `InputError`, `ServiceError`."""
    size = _parse_limit("--max-bytes", max_bytes)
    stored_size = _parse_limit("--max-stored-bytes", max_stored_bytes)
    limits = {"max_samples": max_samples, "max_bytes": size, "max_stored_bytes": stored_size}
    async with durable_client(address, tls) as client:
        status = await client.create_subscription(
            name,
            pattern,
            max_samples=max_samples or 0,
            max_bytes=size or 0,
            overflow=OVERFLOWS[overflow] if overflow else None,
            max_stored_bytes=stored_size or 0,
            remove_limits=[field for field, value in limits.items() if value == 0],
        )
    _print(status, output)


async def show_subscription(name: str, address: str, tls: Path | None, output: Output) -> None:
    """Print one subscription."""
    async with durable_client(address, tls) as client:
        _print(await client.subscription(name), output)


async def list_subscriptions(address: str, tls: Path | None, output: Output) -> None:
    """Print all subscriptions."""
    async with durable_client(address, tls) as client:
        found = await client.subscriptions()
    if output is Output.JSON:
        print_json([message_to_dict(status) for status in found])
        return
    rows = [
        (
            status.name,
            status.uri,
            status.samples,
            status.payload_bytes,
            _oldest_age(status),
            status.dropped,
            _consumer(status),
            status.problem,
        )
        for status in found
    ]
    print_table("", COLUMNS, rows)


async def delete_subscription(name: str, address: str, tls: Path | None) -> None:
    """Delete a subscription and report how many samples it had."""
    async with durable_client(address, tls) as client:
        samples = await client.delete_subscription(name)
    echo(f"Deleted subscription {name} and its {Count(samples, 'sample')}.", err=True)


def _parse_limit(option: str, text: str) -> int | None:
    if not text:
        return None
    try:
        size = 0 if text == "0" else parse_size(text)
    except ValueError as error:
        raise InputError(f"invalid {option}: {error}") from None
    if size > MAX_BYTES:
        raise InputError(f"{option} is {text}: must be at most 1TiB")
    return size


def _print(status: pb.SubscriptionStatus, output: Output) -> None:
    if output is Output.JSON:
        print_json(message_to_dict(status))
        return
    rows = [
        ("uri", status.uri),
        ("incarnation", status.incarnation),
        ("samples", _usage(status.samples, status.max_samples)),
        ("bytes", _usage(status.payload_bytes, status.max_bytes)),
        ("bytes in Redis", _usage(status.stored_bytes, status.max_stored_bytes)),
        ("age of the oldest", _oldest_age(status)),
        ("overflow", next((choice.value for choice, value in OVERFLOWS.items() if value == status.overflow), "")),
        ("acknowledged up to", str(status.acknowledged)),
        ("dropped", str(status.dropped)),
        ("consumer", _consumer(status)),
        ("problem", status.problem),
    ]
    print_table(f"Subscription {status.name}", ("", ""), [row for row in rows if row[1]])


def _usage(used: int, limit: int) -> str:
    return f"{used} of {limit}" if limit else str(used)


def _oldest_age(status: pb.SubscriptionStatus) -> str:
    return format_duration(timedelta(seconds=status.oldest_age.seconds)) if status.HasField("oldest_age") else ""


def _consumer(status: pb.SubscriptionStatus) -> str:
    return "attached" if status.consumed else "none"
