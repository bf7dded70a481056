"""Shows the counts of a migration."""

from collections.abc import Sequence

from forebay.cli.output import print_listing
from forebay.cli.terminal import echo, echo_line
from forebay.common.plurals import Count
from forebay.migration.counts import QueueCounts
from forebay.migration.rabbitmq.dependencies import HASHED, Dependency

NAMED_QUEUES = 10


def warn(text: str) -> None:
    """Print a line to standard error."""
    echo(text, err=True)


def describe_progress(queues: Sequence[QueueCounts], unit: str = "message") -> str:
    """Return a progress line for a migration: how many messages were moved, and how many are left."""
    moved = Count(sum(queue.moved for queue in queues), unit)
    left = Count(sum(queue.left for queue in queues), "is", "are")
    line = f"Moved {moved:,}; {left:,} left"
    stuck = [queue for queue in queues if queue.may_have_messages and queue.problem]
    if not stuck:
        return line
    others = f" (and {Count(len(stuck) - 1, 'more queue'):,})" * (len(stuck) > 1)
    return f"{line}. {stuck[0].queue!r}{others}: {stuck[0].problem}"


def print_plan(queues: Sequence[QueueCounts]) -> None:
    """Print the migration plan for each queue that may have messages, and how many messages can move now."""
    waiting = [queue for queue in queues if queue.may_have_messages]
    if waiting:
        print_listing(("queue", ">messages", "plan"), ((row.queue, row.left_text, _plan(row)) for row in waiting))
    movable = sum(queue.left for queue in waiting if not queue.problem)
    total = sum(queue.left for queue in waiting)
    empty = Count(len(queues) - len(waiting), "queue is", "queues are")
    echo(f"{movable:,} of {total:,} messages can move now. {empty:,} empty.")


def _plan(counts: QueueCounts) -> str:
    return f"stay: {counts.problem}" if counts.problem else "; ".join(filter(None, ("move", counts.notice)))


def print_counts(queues: Sequence[QueueCounts], target_column: str, target: str) -> None:
    """Print a migration's message counts for each queue that had messages.

    If messages were left behind in a queue, also print the reason.
    """
    used = [queue for queue in queues if queue.before or queue.moved or queue.may_have_messages]
    fields = ("before", "arrived", "removed", "moved", "left", "possible_duplicates", "in_store")
    totals = ("(total)", *(_number(sum(getattr(queue, field) or 0 for queue in used)) for field in fields))
    headings = (*fields[:-1], target_column)
    print_listing(_headings("queue", headings), [*_rows(fields, used), totals])
    for queue in used:
        if queue.may_have_messages:
            echo_line(f"{queue.queue}: {queue.left_text} left: {queue.problem}")
        if queue.discarded:
            echo_line(f"{queue.queue}: {queue.discarded:,} expired in {target}, or exceeded the queue's limit there")
        elif queue.lost:
            echo_line(f"{queue.queue}: the queue was deleted in {target} after it had received {queue.lost:,}")


def print_columns(heading: str, fields: Sequence[str], counts: Sequence[QueueCounts]) -> None:
    """Print a table with one row for each item of `counts`, and one column for each attribute named in `fields`."""
    print_listing(_headings(heading, fields), _rows(fields, counts))


def print_dependencies(dependencies: Sequence[Dependency]) -> None:
    """Print the virtual hosts whose applications must all switch to the new broker at the same time."""
    if dependencies:
        rows = [(item.virtual_host, item.kind, name_some(item.names)) for item in dependencies]
        echo()
        echo("Switch all applications of each of these virtual hosts together:")
        print_listing(("virtual host", "because of", "queues or exchanges"), rows)
    kinds = {dependency.kind for dependency in dependencies}
    if kinds - {HASHED}:
        echo("A reply or broadcast reaches only the temporary queues in the broker that its sender uses.")
    if HASHED in kinds:
        echo("A consistent-hash exchange assigns keys to other queues after a switch. To keep order, empty them first.")


def name_some(names: Sequence[str]) -> str:
    """Join the first `NAMED_QUEUES` names with commas, and append "and N more" if some were left out."""
    others = f" and {len(names) - NAMED_QUEUES:,} more" * (len(names) > NAMED_QUEUES)
    return ", ".join(map(repr, names[:NAMED_QUEUES])) + others


def _headings(first: str, fields: Sequence[str]) -> list[str]:
    return [first, *(f">{field.replace('_', ' ')}" for field in fields)]


def _rows(fields: Sequence[str], counts: Sequence[QueueCounts]) -> list[Sequence[str]]:
    return [(row.queue, *(_number(getattr(row, field)) for field in fields)) for row in counts]


def _number(count: int | None) -> str:
    return "-" if count is None else f"{count:,}"
