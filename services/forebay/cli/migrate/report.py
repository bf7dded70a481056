"""Shows the counts of a migration."""

from collections.abc import Sequence

from forebay.cli.output import print_listing
from forebay.cli.terminal import echo, echo_line
from forebay.migration.counts import QueueCounts
from forebay.migration.rabbitmq.dependencies import HASHED, Dependency
from forebay.util.plurals import Count

NAMED_QUEUES = 10


def warn(text: str) -> None:
    """Print a line to standard error."""
    echo(text, err=True)


def describe_progress(queues: Sequence[QueueCounts], unit: str = "message") -> str:
    """Return one line with the totals."""
    moved = Count(sum(each.moved for each in queues), unit)
    left = Count(sum(each.left for each in queues), "is", "are")
    line = f"Moved {moved:,}; {left:,} left"
    stuck = [each for each in queues if each.may_have_messages and each.problem]
    if not stuck:
        return line
    others = f" (and {Count(len(stuck) - 1, 'more queue'):,})" * (len(stuck) > 1)
    return f"{line}. {stuck[0].queue!r}{others}: {stuck[0].problem}"


def print_plan(queues: Sequence[QueueCounts]) -> None:
    """Print what a move would do with the queues that have messages."""
    waiting = [each for each in queues if each.may_have_messages]
    if waiting:
        print_listing(("queue", ">messages", "plan"), ((each.queue, each.left_text, _plan(each)) for each in waiting))
    movable = sum(each.left for each in waiting if not each.problem)
    total = sum(each.left for each in waiting)
    empty = Count(len(queues) - len(waiting), "queue is", "queues are")
    echo(f"{movable:,} of {total:,} messages can move now. {empty:,} empty.")


def _plan(counts: QueueCounts) -> str:
    return f"stay: {counts.problem}" if counts.problem else "; ".join(filter(None, ("move", counts.notice)))


def print_counts(queues: Sequence[QueueCounts], target_column: str, target: str) -> None:
    """Print the counts of the queues that had messages, and why any are left."""
    used = [each for each in queues if each.before or each.moved or each.may_have_messages]
    fields = ("before", "arrived", "removed", "moved", "left", "possible_duplicates", "in_store")
    totals = ("(total)", *(_number(sum(getattr(each, field) or 0 for each in used)) for field in fields))
    headings = (*fields[:-1], target_column)
    print_listing(_headings("queue", headings), [*_rows(fields, used), totals])
    for each in used:
        if each.may_have_messages:
            echo_line(f"{each.queue}: {each.left_text} left: {each.problem}")
        if each.discarded:
            echo_line(f"{each.queue}: {each.discarded:,} expired in {target}, or exceeded the queue's limit there")


def print_columns(heading: str, fields: Sequence[str], counts: Sequence[QueueCounts]) -> None:
    """Print a table of these fields."""
    print_listing(_headings(heading, fields), _rows(fields, counts))


def print_dependencies(dependencies: Sequence[Dependency]) -> None:
    """Print what must switch together."""
    if dependencies:
        rows = [(each.virtual_host, each.kind, name_some(each.names)) for each in dependencies]
        echo()
        echo("Switch all applications of each of these virtual hosts together:")
        print_listing(("virtual host", "because of", "queues or exchanges"), rows)
    kinds = {each.kind for each in dependencies}
    if kinds - {HASHED}:
        echo("A reply or broadcast reaches only the temporary queues in the broker that its sender uses.")
    if HASHED in kinds:
        echo("A consistent-hash exchange assigns keys to other queues after a switch. To keep order, empty them first.")


def name_some(names: Sequence[str]) -> str:
    """Return the first names, and the number of the others."""
    others = f" and {len(names) - NAMED_QUEUES:,} more" * (len(names) > NAMED_QUEUES)
    return ", ".join(map(repr, names[:NAMED_QUEUES])) + others


def _headings(first: str, fields: Sequence[str]) -> list[str]:
    return [first, *(f">{field.replace('_', ' ')}" for field in fields)]


def _rows(fields: Sequence[str], counts: Sequence[QueueCounts]) -> list[Sequence[str]]:
    return [(each.queue, *(_number(getattr(each, field)) for field in fields)) for each in counts]


def _number(count: int | None) -> str:
    return "-" if count is None else f"{count:,}"
