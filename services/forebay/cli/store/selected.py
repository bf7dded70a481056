"""Implements the `forebay store` commands that delete, replay and trace selected messages."""

from collections.abc import AsyncGenerator
from contextlib import aclosing
from dataclasses import dataclass
from pathlib import Path

from forebay.cli.errors import IncompleteError
from forebay.cli.options import Output
from forebay.cli.output import print_json, print_json_line
from forebay.cli.store.login import connect
from forebay.cli.store.messages import body_preview, format_time, plain_bytes
from forebay.cli.store.progress import showing_progress
from forebay.cli.terminal import echo, echo_line
from forebay.client import NotStoredError, Selector
from forebay.client.store.selection import RETRY_SECONDS, Progress
from forebay.client.store.target import PublishTarget
from forebay.client.store.trace_events import kind_name, reason_name
from forebay.common.plurals import Count
from forebay.common.printable import printable_line
from forebay.pb.store.v1 import store_pb2 as pb


@dataclass
class _Totals:
    done: int = 0
    skipped: int = 0

    async def add(self, steps: AsyncGenerator[Progress], verb: str) -> None:
        async with aclosing(steps), showing_progress(lambda: f"{self.done} {verb}"):
            async for step in steps:
                self.done += step.done
                self.skipped += step.skipped


async def purge_selected(
    queue: str, select: Selector, is_confirmed: bool, address: str, tls: Path | None, output: Output
) -> None:
    """Delete the selected messages if `is_confirmed`, and otherwise only count them. Print the number."""
    totals = _Totals()
    async with connect(address, tls) as store:
        try:
            await totals.add(store.purge_steps(queue, select, dry_run=not is_confirmed), "found")
        except BaseException:
            if is_confirmed and totals.done:
                echo(f"At least {Count(totals.done, 'message')} removed from {printable_line(queue)}", err=True)
            raise
    if output is Output.JSON:
        print_json({"removed": totals.done * is_confirmed, "selected": totals.done, "held": totals.skipped})
    else:
        echo_line(f"{Count(totals.done, 'message')} {'removed from' if is_confirmed else 'selected in'} {queue}")
        if totals.skipped:
            others = Count(totals.skipped, "other match stays", "other matches stay")
            echo_line(f"{others}: unacknowledged, or being dead-lettered")
    if totals.done and not is_confirmed:
        raise IncompleteError("nothing was deleted", "To delete the selected messages, add --yes.")


async def replay_selected(
    queue: str,
    select: Selector,
    target: PublishTarget,
    all_queues: bool,
    limit: int | None,
    address: str,
    tls: Path | None,
    output: Output,
) -> None:
    """Republish the selected dead letters, and print how many were republished, even after an error."""
    totals = _Totals()
    async with connect(address, tls, retry_timeout=RETRY_SECONDS) as store:
        try:
            await totals.add(store.replay_steps(queue, select, target, limit, all_queues=all_queues), "replayed")
        except NotStoredError as error:
            if error.confirm.outcome != pb.OUTCOME_UNROUTED:
                raise
            raise IncompleteError(
                f"a message stays in {queue}, because its queue is missing, or is not bound to its routing key",
                "Bind it, or choose another target with --to-queue, --to or --all-queues.",
            ) from None
        finally:
            if output is Output.JSON:
                print_json({"replayed": totals.done})
            else:
                echo_line(f"{Count(totals.done, 'message')} replayed from {queue}")
    if totals.skipped:
        others = Count(
            totals.skipped, "selected message is not a dead letter", "selected messages are not dead letters"
        )
        raise IncompleteError(str(others), "To move such a message, give it a target with --to-queue or --to.")


async def trace_queue(
    queue: str, select: Selector | None, bodies: bool, limit: int | None, address: str, tls: Path | None, output: Output
) -> None:
    """Print the events of a queue's messages, until `limit` were printed or the user interrupts."""
    shown = 0
    async with connect(address, tls) as store, aclosing(store.trace(queue, select, bodies=bodies)) as responses:
        await anext(responses)
        echo(f"Tracing {printable_line(queue)}. Press Ctrl-C to stop.", err=True)
        async for response in responses:
            if response.missed and output is Output.JSON:
                print_json_line({"event": "missed", "count": response.missed})
            elif response.missed:
                echo(f"({Count(response.missed, 'event')} missed: too many, or their messages were only on disk)")
            for event in response.events:
                _print_event(event, output)
                shown += 1
                if shown == limit:
                    return


def _print_event(event: pb.TraceEvent, output: Output) -> None:
    facts = {
        "position": event.position if event.HasField("position") else "",
        "message_id": event.message_id,
        "routing_key": event.routing_key,
        "deliveries": event.deliveries or "",
        "consumer": event.consumer,
        "reason": reason_name(event),
        "error": event.error,
    }
    facts = {name: value for name, value in facts.items() if value != ""}
    time, has_body = format_time(event.time_ms), event.HasField("body")
    if output is Output.JSON:
        body = plain_bytes("body", event.body) if has_body else {}
        print_json_line({"time": time, "event": kind_name(event), **facts, **body})
    else:
        facts |= {"body": body_preview(event.body)} if has_body else {}
        echo_line(f"{time} {kind_name(event):13} {' '.join(f'{name}={value}' for name, value in facts.items())}")
