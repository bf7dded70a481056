"""Implements the `forebay store` commands that replay and trace messages."""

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
class Totals:
    """The sum of the steps of a deletion or a replay."""

    done: int = 0
    skipped: int = 0

    async def add(self, steps: AsyncGenerator[Progress], verb: str) -> None:
        """Run the steps, and show their progress."""
        async with aclosing(steps), showing_progress(lambda: f"{self.done} {verb}"):
            async for step in steps:
                self.done += step.done
                self.skipped += step.skipped


async def replay_messages(
    queue: str,
    select: Selector | None,
    target: PublishTarget,
    all_queues: bool,
    limit: int | None,
    address: str,
    tls: Path | None,
    output: Output,
) -> None:
    """Replay failed jobs or dead letters, and print their number, even after an error."""
    totals = Totals()
    async with connect(address, tls, retry_timeout=RETRY_SECONDS) as store:
        if not (select and select.failed) and (failed := (await store.queue(queue)).status.failed):
            echo(f"{Count(failed, 'failed job stays', 'failed jobs stay')}: to replay those, add --failed", err=True)
        try:
            await totals.add(store.replay_steps(queue, select, target, limit, all_queues=all_queues), "replayed")
        except NotStoredError as error:
            if error.confirm.outcome != pb.OUTCOME_UNROUTED:
                raise
            remedy = "Bind it, or choose another target with --to-queue, --to or --all-queues."
            raise IncompleteError(str(error), remedy) from None
        finally:
            if output is Output.JSON:
                print_json({"replayed": totals.done})
            else:
                echo_line(f"{Count(totals.done, 'message')} replayed from {queue}")
    if totals.skipped:
        others = Count(totals.skipped, "message is not a dead letter", "messages are not dead letters")
        remedy = "To move such a message, give it a target with --to-queue or --to."
        raise IncompleteError(str(others), remedy)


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
