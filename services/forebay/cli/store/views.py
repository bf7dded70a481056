"""Implements the `forebay store` commands that inspect, read and purge queues."""

import shlex
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from forebay.cli.errors import IncompleteError
from forebay.cli.options import Output
from forebay.cli.output import message_to_dict, print_json, print_listing, print_table
from forebay.cli.store.login import connect
from forebay.cli.store.messages import browsed_table, plain_delivery
from forebay.cli.terminal import echo, echo_line
from forebay.client import QueueStatus, Selector
from forebay.client.store.tables import (
    BLOCKED_KEY_COLUMNS,
    ERROR_COLUMNS,
    USAGE_COLUMNS,
    blocked_key_row,
    error_row,
    features,
    is_resource,
    queue_origin,
    queue_state,
    rules_name,
    usage_rows,
)
from forebay.common.plurals import Count
from forebay.common.printable import printable_line
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.protocols.store.queue_depth import total_messages

_GAUGES = ("ready", "unacked", "consumers")
_COUNTS = ("published", "delivered", "acked", "dead_lettered")
CONSUMER_COLUMNS = (
    *("consumer", "connection", "state", ">ms per message"),
    *(">acked", ">failed", ">unacked", ">prefetch", "oldest delivery", ">seconds"),
)
MAX_UNSEARCHED = 10


async def show_queues(address: str, tls: Path | None, output: Output) -> None:
    """Print the status of all queues."""
    async with connect(address, tls) as store:
        queues = await store.queues()
    if output is Output.JSON:
        print_json([message_to_dict(queue) for queue in queues])
        return
    columns = ("queue", "state", *(f">{name.replace('_', ' ')}" for name in (*_GAUGES, "bytes", *_COUNTS)))
    if all(map(is_resource, queues)):
        print_table("", (*columns, ">total"), ((*queue_row(queue), total_messages(queue)) for queue in queues))
    else:
        rows = ((*queue_row(queue), queue_origin(queue), total_messages(queue)) for queue in queues)
        print_listing((*columns, "defined by", ">total"), rows)
    for queue in queues:
        _print_problems(queue)


def _print_problems(queue: pb.QueueStatus) -> None:
    name = printable_line(queue.name)
    for problem in filter(None, (queue.reason, queue.full)):
        echo_line(f"{name}: {problem}")
    if queue.stall:
        echo_line(f"{name}: stalled: {queue.stall}")
    if queue.delivery_problem not in ("", queue.stall):
        echo_line(f"{name}: {queue.delivery_problem}")
    if queue.deduplication_problem:
        echo_line(f"{name}: {queue.deduplication_problem}")
    if queue.failed:
        echo_line(f"{name}: {Count(queue.failed, 'failed job')}; see `forebay store errors {shlex.quote(name)}`")
    if queue.delayed:
        echo_line(f"{name}: {queue.delayed} waiting for redelivery")
    if queue.waiting_for_key:
        echo_line(f"{name}: {queue.waiting_for_key} of the ready messages wait for their ordering key")
    if queue.dead_letter_problem:
        echo_line(f"{name}: {Count(queue.dead_letters_pending, 'dead letter')} retained: {queue.dead_letter_problem}")
    if queue.counters.lost or queue.counters.index_damage:
        echo_line(f"{name}: data is missing or damaged on disk; see `forebay store queue {shlex.quote(name)}`")


def queue_row(queue: QueueStatus) -> tuple[object, ...]:
    """Return the leading columns of a queue's row in `forebay store queues`: its name, state and statistics.

    Users' scripts read these columns by position, so any new column must be added at the end of the row.
    """
    gauges = (getattr(queue, name) for name in _GAUGES)
    counts = (getattr(queue.counters, name) for name in _COUNTS)
    return (queue.name, queue_state(queue), *gauges, queue.message_bytes, *counts)


async def show_queue(name: str, address: str, tls: Path | None, output: Output) -> None:
    """Print a queue's consumers, statistics and settings."""
    async with connect(address, tls) as store:
        queue = await store.queue(name)
    if output is Output.JSON:
        print_json(message_to_dict(queue))
        return
    if queue.consumers:
        print_listing(CONSUMER_COLUMNS, map(consumer_row, queue.consumers))
        echo()
    print_table("", ("", ">"), status_rows(queue.status))
    for consumer in queue.consumers:
        if consumer.lacks_credit:
            echo_line(f"{consumer.name or consumer.peer} waits for credit: grant more, or set start.auto_credit")
    if queue.blocked_keys:
        headings = [column.lower() for column in BLOCKED_KEY_COLUMNS]
        echo()
        print_table("Blocked ordering keys", headings, map(blocked_key_row, queue.blocked_keys))
    if settings := queue.status.settings:
        echo()
        print_table(
            "Settings",
            ("setting", "value", "source"),
            ((setting.name, setting.value, setting.source) for setting in settings),
        )


def status_rows(status: QueueStatus) -> Iterator[tuple[str, object]]:
    """Yield a queue's statistics as name-value rows, omitting zero counters and empty values."""
    values = message_to_dict(status)
    counters: dict[str, int] = values.pop("counters")
    del values["declaration"], values["internal"], values["settings"]
    for name in ("paused", "waiting_for_key", "blocked_key_seconds"):
        if not values[name]:
            del values[name]
    values |= {"state": queue_state(status), "rules": rules_name(status)}
    if not is_resource(status):
        values["defined_by"] = queue_origin(status)
        values |= {"features": features(status.declaration), "arguments": status.declaration.arguments}
    for name, value in (values | {name: count for name, count in counters.items() if count}).items():
        if value not in (None, "", [], {}):
            yield name.replace("_", " "), _rounded(value)


def consumer_row(consumer: pb.ConsumerStatus) -> tuple[object, ...]:
    """Return a consumer's row for `CONSUMER_COLUMNS`."""
    state = "exclusive" if consumer.exclusive else "active" if consumer.active else "standby"
    pace = f"{consumer.seconds_per_message * 1000:,.1f}" if consumer.seconds_per_message else ""
    oldest = consumer.oldest
    held = (
        (oldest.message_id or f"position {oldest.position}", f"{oldest.seconds:.1f}") if consumer.unacked else ("", "")
    )
    counts = consumer.acked, consumer.failed, consumer.unacked, consumer.prefetch
    return (consumer.name, consumer.connection, state, pace, *counts, *held)


def _rounded(value: Any) -> Any:
    return f"{value:.3g}" if isinstance(value, float) else "" if value is None else value


async def show_store(address: str, tls: Path | None, output: Output) -> None:
    """Print the status of the store."""
    async with connect(address, tls) as store:
        status = await store.status()
    if output is Output.JSON:
        print_json(message_to_dict(status))
        return
    names = [field.name for field in pb.GetStoreResponse.DESCRIPTOR.fields if not field.is_repeated]
    print_table("", ("", ">"), ((name.replace("_", " "), getattr(status, name)) for name in names))
    if status.members:
        echo_line(f"primary: {status.members[0]}; in-sync replicas: {', '.join(status.members)}")
    compared = {result.mirror: _comparison_text(result) for result in status.comparisons}
    for mirror, text in (dict.fromkeys(status.members[1:], "none yet") | compared).items():
        state = "" if mirror in status.members else " (not in sync now)"
        echo_line(f"last comparison of {mirror}{state}: {text}")
    for alarm in status.alarms:
        echo_line(f"{alarm.kind} since {alarm.since.ToJsonString()}: {alarm.message}")
    for loss in status.losses:
        echo_line(f"loss: {printable_line(loss)}")
    if rows := usage_rows(status):
        echo()
        print_listing([column.lower() for column in USAGE_COLUMNS], rows)


def _comparison_text(comparison: pb.MirrorComparison) -> str:
    result = f"different ({comparison.difference})" if comparison.difference else "equal"
    return f"{result} at {comparison.time.ToJsonString()}; repairs so far: {comparison.repairs}"


async def browse_messages(
    queue: str, select: Selector | None, position: int, limit: int, address: str, tls: Path | None, output: Output
) -> None:
    """Print a queue's messages without removing them."""
    deliveries: list[pb.Delivery] = []
    async with connect(address, tls) as store:
        async for delivery in store.browse(queue, position, select=select):
            deliveries.append(delivery)
            if len(deliveries) == limit:
                break
    if output is Output.JSON:
        print_json([plain_delivery(delivery) for delivery in deliveries])
    else:
        print_table("", *browsed_table([(queue, delivery) for delivery in deliveries]))


async def search_queues(select: Selector, limit: int, address: str, tls: Path | None, output: Output) -> None:
    """Print the selected messages of all queues. Raises `IncompleteError` if there may be more."""
    async with connect(address, tls) as store:
        result = await store.search(select, limit=limit)
    if output is Output.JSON:
        print_json(
            [{"queue": queue, "failed": failed, **plain_delivery(each)} for queue, failed, each in result.matches]
        )
    elif result.matches:
        places = [f"{queue} (failed)" if failed else queue for queue, failed, _ in result.matches]
        columns, rows = browsed_table([(match.queue, match.delivery) for match in result.matches])
        print_table("", ("queue", *columns), ((place, *row) for place, row in zip(places, rows, strict=True)))
    elif not result.unsearched:
        echo("No queue that you may read has such a message. It may have been finished, or never been stored.")
    for place in result.unsearched[:MAX_UNSEARCHED]:
        echo(f"Not searched to its end: {printable_line(place)}", err=True)
    if result.unsearched:
        raise IncompleteError(f"{Count(len(result.unsearched), 'place')} may have more", "Browse each of them by name.")


async def show_errors(queue: str, address: str, tls: Path | None, output: Output) -> None:
    """Print a queue's failed jobs, dead letters and failed messages, grouped by their latest error."""
    async with connect(address, tls) as store:
        groups = await store.errors(queue)
    if output is Output.JSON:
        print_json([message_to_dict(group) for group in groups])
    elif groups:
        print_listing([column.lower() for column in ERROR_COLUMNS], map(error_row, groups))
    else:
        echo_line(f"{queue} has no failed jobs, no dead letters, and no messages with an error")


async def resend_letters(queue: str, source: str, address: str, tls: Path | None, output: Output) -> None:
    """Retry the dead letters that the Store keeps in `queue` because it could not route them earlier.

    Prints how many were resent and how many remain.
    """
    async with connect(address, tls) as store:
        resent = await store.resend(queue, source=source)
        remaining = (await store.queue(queue)).status.ready
    if output is Output.JSON:
        print_json({"resent": resent, "remaining": remaining})
    else:
        echo_line(f"{Count(resent, 'message')} resent; {remaining} still in {queue}")


async def release_queue(queue: str, address: str, tls: Path | None, output: Output) -> None:
    """End the exclusive claim that a reader, such as a Spark archive job, has on a queue, and print who had it."""
    async with connect(address, tls) as store:
        owner = await store.release(queue)
    if output is Output.JSON:
        print_json({"owner": owner})
    else:
        echo_line(f"{queue} released from {owner}" if owner else f"{queue} was not claimed")
