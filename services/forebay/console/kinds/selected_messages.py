"""Actions on the selected messages of a queue: replay, delete, purge and trace."""

import asyncio
import time
from collections.abc import AsyncGenerator, Sequence
from contextlib import aclosing, suppress
from functools import partial

from forebay.client.store.client import Store
from forebay.client.store.replays import is_dead_letter
from forebay.client.store.selection import MAX_COUNT, Progress
from forebay.client.store.selector import Selector
from forebay.client.store.target import PublishTarget
from forebay.client.store.trace_events import kind_name, reason_name
from forebay.common.errors import ForebayError
from forebay.common.plurals import Count
from forebay.console.formats import format_time
from forebay.console.forms import UID
from forebay.console.kind import Action, Call, Caution, Counted
from forebay.console.kinds.messages import COUNT, MAX_REPLAY, REPLAY_SECONDS, TO_QUEUE, queue_name
from forebay.console.kinds.selector_fields import SELECTOR_FIELDS, TRACE_FIELDS, read_selector
from forebay.console.source import ConsoleError
from forebay.console.widgets import Cell, Table
from forebay.pb.store.v1 import store_pb2 as pb

TRACE_SECONDS = 3.0
MAX_EVENTS = 500


async def count_replayable(call: Call) -> Counted:
    """Count the messages that `replay` would move, up to its limits."""
    select, limit = read_selector(call.form), call.form.integer(COUNT, MAX_REPLAY, 1, MAX_REPLAY)
    takes_any = bool(call.form.name(TO_QUEUE) or (select and select.failed))
    found, deadline = 0, time.monotonic() + REPLAY_SECONDS
    ends: Sequence[int] = ()
    uid = await _queue_uid(call)
    async with aclosing(call.session.client(Store).find_steps(queue_name(call.item), select, 0, MAX_COUNT)) as steps:
        async for step in steps:
            ends = step.ends
            found += sum(takes_any or is_dead_letter(each.message) for each in step.deliveries)
            if found > limit or (step.next and (found == limit or time.monotonic() > deadline)):
                return Counted(min(found, limit), "More may match, which this replay leaves.", ends, uid)
    return Counted(found, "" if found or takes_any else "To select failed jobs, change the field Among.", ends, uid)


async def replay(call: Call) -> str:
    """Replay the selected failed jobs or dead letters of a queue, or all its dead letters if none is selected."""
    select = read_selector(call.form)
    limit, target = call.form.integer(COUNT, MAX_REPLAY, 1, MAX_REPLAY), PublishTarget(queue=call.form.name(TO_QUEUE))
    limit = min(limit, call.form.expected())
    _check_same_queue(call, await _queue_uid(call))
    steps = call.session.client(Store).replay_steps(queue_name(call.item), select, target, limit, ends=call.form.ends())
    done, skipped, is_complete = await _run(steps, "replay", time.monotonic() + REPLAY_SECONDS)
    warning = f" Not dead letters: {skipped:,}." if skipped else ""
    if not is_complete or done == MAX_REPLAY:
        warning += " More may match. Replay again."
    return (Caution if warning or not done else str)(f"Replayed: {done:,}.{warning}")


async def count_deletable(call: Call, ends: Sequence[int] = (), *, everything: bool = False) -> Counted:
    """Count the messages before `ends`, by default the queue's present end, that `delete` would delete."""
    store, name = call.session.client(Store), queue_name(call.item)
    select = None if everything else _required_selector(call)
    uid = await _queue_uid(call)
    if not ends:
        async with aclosing(store.find_steps(name, select, 0, 1)) as search:
            ends = (await anext(search)).ends
    steps = store.purge_steps(name, select, dry_run=True, ends=ends)
    found, held, is_complete = await _run(steps, "count", time.monotonic() + REPLAY_SECONDS)
    if not is_complete:
        raise ConsoleError(f"the search takes over {REPLAY_SECONDS:g} s", "Use the command `forebay store purge`.")
    return Counted(found, _describe_held(held).strip(), ends, uid)


async def _queue_uid(call: Call) -> str:
    return (await call.session.client(Store).queue(queue_name(call.item))).status.uid


def _check_same_queue(call: Call, uid: str) -> None:
    if call.form.text(UID) not in ("", uid):
        problem = "the queue was deleted and created again after the count, so nothing was changed"
        raise ConsoleError(problem, "Check the new count, and confirm again.")


def _required_selector(call: Call) -> Selector:
    if (select := read_selector(call.form)) is None:
        raise ConsoleError("no message is selected", "Fill in a field, or use Purge to delete all messages.")
    return select


async def delete(call: Call, *, everything: bool = False) -> str:
    """Delete the messages that the user has seen counted. Those that have arrived since stay."""
    deadline = time.monotonic() + REPLAY_SECONDS
    counted = await count_deletable(call, call.form.ends(), everything=everything)
    _check_same_queue(call, counted.uid)
    call.form.check_count(counted.number)  # A consumer may have returned messages.
    select = None if everything else _required_selector(call)
    steps = call.session.client(Store).purge_steps(queue_name(call.item), select, ends=counted.ends)
    done, held, is_complete = await _run(steps, "deletion", deadline)
    warning = _describe_held(held) + ("" if is_complete else " More may match. Delete again.")
    return (Caution if warning else str)(f"{'Purged' if everything else 'Deleted'}: {done:,}.{warning}")


def _describe_held(count: int) -> str:
    return f" Matches that stay, because they are unacknowledged or being dead-lettered: {count:,}." if count else ""


async def _run(steps: AsyncGenerator[Progress], what: str, deadline: float) -> tuple[int, int, bool]:
    """Add up the steps of an operation until a monotonic time. Also return whether it has finished."""
    done = skipped = 0
    try:
        async with aclosing(steps):
            async for step in steps:
                done, skipped = done + step.done, skipped + step.skipped
                if time.monotonic() > deadline:
                    return done, skipped, False
    except ForebayError as error:
        if not done:
            raise
        raise ConsoleError(f"the {what} stopped after {Count(done, 'message'):,}: {error}") from error
    return done, skipped, True


async def trace(call: Call) -> list[Table]:
    """Return a table of what happens to a queue's messages in the next seconds."""
    events: list[pb.TraceEvent] = []
    missed = 0
    responses = call.session.client(Store).trace(queue_name(call.item), read_selector(call.form))
    async with aclosing(responses):
        await anext(responses)
        with suppress(TimeoutError):
            async with asyncio.timeout(TRACE_SECONDS):
                async for response in responses:
                    events += response.events
                    missed += response.missed
                    if len(events) >= MAX_EVENTS:
                        break
    rows: list[list[Cell]] = [
        [
            *(format_time(event.time_ms / 1000), kind_name(event).replace("_", "-")),
            str(event.position) if event.HasField("position") else "",
            *(event.message_id, event.routing_key, event.consumer, reason_name(event), event.error),
        ]
        for event in events[:MAX_EVENTS]
    ]
    headers = ["Time", "Event", ">Position", "Message ID", "Routing key", "Consumer", "Reason", "Error"]
    title = f"Events ({missed:,} missed)" if missed else "Events"
    return [Table(title, headers, rows, f"Nothing happened in {TRACE_SECONDS:g} s.", interactive=False)]


DELETE_SELECTED = Action(
    "delete-messages",
    "Delete messages",
    delete,
    "Permanently delete the ready and delayed messages, or the failed jobs, that match all fields that you fill in. "
    "The others keep their order.",
    SELECTOR_FIELDS,
    count=count_deletable,
    destructive=True,
)
PURGE = Action(
    "purge",
    "Purge",
    partial(delete, everything=True),
    "Permanently delete the ready and delayed messages of this queue. Failed jobs stay, and so do the messages that "
    "arrive after the count.",
    count=partial(count_deletable, everything=True),
    destructive=True,
)
TRACE = Action(
    "trace",
    "Trace",
    trace,
    f"Shows up to {MAX_EVENTS} events of the next {TRACE_SECONDS:g} seconds. To follow messages for longer, use the "
    "command `forebay store trace`.",
    TRACE_FIELDS,
    read_only=True,
)
