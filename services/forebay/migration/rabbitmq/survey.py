"""Finds the queues of RabbitMQ, and how many messages and consumers each has."""

from collections.abc import Container, Mapping, Sequence
from fnmatch import fnmatchcase

from forebay.migration.counts import QueueCounts
from forebay.migration.rabbitmq import plan
from forebay.migration.rabbitmq.connection import QueueError
from forebay.migration.rabbitmq.management import ManagementApi, SourceQueue
from forebay.migration.rabbitmq.pool import ConnectionPool
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.util.command_errors import InputError


class Survey:
    """The management API lists the queues, and AMQP gives their exact depths. Methods raise `UnreachableError`."""

    def __init__(
        self, api: ManagementApi, pool: ConnectionPool, planner: plan.Planner, patterns: Sequence[str]
    ) -> None:
        """`patterns` select the queues to move; all if there are none."""
        self.queues: dict[str, SourceQueue] = {}
        """All queues, also those that are not selected, by qualified name."""
        self.counts: dict[str, QueueCounts] = {}
        """Those of each selected queue that has been seen."""
        self.ready: dict[str, int] = {}
        """Ready messages of the queues that could be asked."""
        self.consumers: dict[str, int] = {}
        self._api = api
        self._pool = pool
        self._planner = planner
        self._patterns = patterns

    async def list_queues(self) -> None:
        """Update `queues`."""
        self.queues = {each.qualified_name: each for each in await self._api.queues()}

    def check_patterns(self) -> None:
        """Raise `InputError` for a pattern that selects nothing."""
        for pattern in self._patterns:
            if not any(_matches(name, pattern) for name in self.queues):
                remedy = "Write a queue outside the virtual host / as HOST::NAME."
                raise InputError(f"--queue {pattern!r} matches no queue of RabbitMQ", remedy)

    async def measure(
        self,
        store: dict[str, pb.QueueStatus] | None,
        busy: Container[str] = (),
        own_consumers: Mapping[str, int] | None = None,
    ) -> list[str]:
        """Update the counts of all queues but the `busy` ones, and return those that have messages to move."""
        selected = {name: queue for name, queue in self.queues.items() if self.is_selected(name)}
        targets = {target for queue in selected.values() for target in self._planner.retry_targets(queue)}
        needed = selected.keys() | targets
        idle = {name: queue for name, queue in self.queues.items() if name in needed and name not in busy}
        problems = await self._ask_all(idle)
        for name, count in (own_consumers or {}).items():
            if name in idle and name in self.consumers:
                self.consumers[name] = max(0, self.consumers[name] - count)
        for name in self.counts.keys() - self.queues.keys():
            self.counts[name].left = 0
            self.counts[name].is_counted = True
        movable = []
        for name, queue in idle.items():
            if name not in selected:
                continue
            left = self.ready.get(name, queue.messages_ready)
            # The statistics lag, so without a consumer they may show the deliveries of this run or of a killed one.
            if self.consumers.get(name, 1):
                left += queue.messages_unacknowledged
            counts = self.counts.setdefault(name, QueueCounts(name, before=left, notice=plan.notice(queue)))
            counts.left = left
            counts.is_counted = queue.has_statistics or name not in problems
            counts.problem = problems.get(name) or self._planner.obstacle(queue, self.consumers, store)
            if self.ready.get(name) and not counts.problem:
                movable.append(name)
        return movable

    def unused_queues(self) -> set[str]:
        """Return the empty queues with `x-expires`, which would never expire if they were asked all the time."""
        return {
            name
            for name, queue in self.queues.items()
            if self.ready.get(name) == 0
            and queue.setting("expires")
            and queue.has_statistics
            and not queue.messages_ready
        }

    def is_selected(self, name: str) -> bool:
        """Return whether a queue is one of those to move."""
        return not self._patterns or any(_matches(name, pattern) for pattern in self._patterns)

    async def _ask_all(self, queues: dict[str, SourceQueue]) -> dict[str, str]:
        """Update `ready` and `consumers`, and return the problems by queue."""
        problems: dict[str, str] = {}
        closed_hosts: dict[str, str] = {}
        for name, queue in queues.items():
            if plan.is_readable(queue) and (problem := await self._ask(queue, closed_hosts)):
                problems[name] = problem
                self.ready.pop(name, None)
                self.consumers.pop(name, None)
        return problems

    async def _ask(self, queue: SourceQueue, closed_hosts: dict[str, str]) -> str:
        if queue.vhost in closed_hosts:
            return closed_hosts[queue.vhost]
        try:
            connection = await self._pool.borrow(queue.vhost)
        except QueueError as error:
            return closed_hosts.setdefault(queue.vhost, error.message)
        try:
            depth = await self._pool.run(connection.depth, queue.name)
        except QueueError as error:
            return error.message
        await self._pool.give_back(connection)
        self.ready[queue.qualified_name] = depth.ready
        self.consumers[queue.qualified_name] = depth.consumers
        return ""


def _matches(name: str, pattern: str) -> bool:
    return name == pattern or fnmatchcase(name, pattern)
