"""Finds the queues of a migration's source broker, and counts the messages and consumers of each."""

import asyncio
from collections.abc import Container, Mapping, Sequence
from fnmatch import fnmatchcase
from typing import NamedTuple

from forebay.common.command_errors import InputError
from forebay.common.qualified_names import split
from forebay.migration.counts import QueueCounts
from forebay.migration.rabbitmq import plan
from forebay.migration.rabbitmq.connection import QueueError, SourceConnection
from forebay.migration.rabbitmq.definitions import Definitions, read_definitions
from forebay.migration.rabbitmq.endpoint import Direction
from forebay.migration.rabbitmq.management import ManagementApi, SourceQueue
from forebay.migration.rabbitmq.pool import ConnectionPool
from forebay.migration.rabbitmq.routes import Routes
from forebay.migration.rabbitmq.targets import TargetQueue


class Selection(NamedTuple):
    """The virtual hosts and name patterns that select the queues to migrate.

    An empty list does not restrict the selection.
    """

    virtual_hosts: Sequence[str] = ()
    patterns: Sequence[str] = ()

    def includes(self, name: str) -> bool:
        """Return whether a queue is selected for migration.

        `name` is the queue's name, prefixed with its virtual host unless that is `/`.
        """
        is_in_host = not self.virtual_hosts or split(name)[0] in self.virtual_hosts
        return is_in_host and (not self.patterns or any(_matches(name, pattern) for pattern in self.patterns))


class Survey:
    """Keeps track of the source broker's queues and their message counts during a migration.

    The list of queues comes from the management API, and the exact counts come from AMQP. The methods that contact the
    broker (`list_queues`, `update_routes` and `measure`) raise `UnreachableError` if they cannot reach it.
    """

    def __init__(
        self,
        api: ManagementApi,
        pool: ConnectionPool[SourceConnection],
        definitions: Definitions,
        selection: Selection,
        direction: Direction,
        *,
        is_exact: bool,
    ) -> None:
        self.is_exact = is_exact
        """Whether the management API reports current counts, as a Store does. RabbitMQ's are some seconds old."""
        self.queues: dict[str, SourceQueue] = {}
        """All queues, also those that are not selected, by qualified name."""
        self.counts: dict[str, QueueCounts] = {}
        """The message counts of each selected queue that has been seen, by qualified name."""
        self.ready: dict[str, int] = {}
        """Number of ready messages in each queue that could be queried, by qualified name."""
        self.consumers: dict[str, int] = {}
        self.routes = Routes(definitions)
        self.selection = selection
        self._api = api
        self._pool = pool
        self._direction = direction
        self._has_current_routes = False
        self._reading_routes = asyncio.Lock()

    async def list_queues(self) -> None:
        """Reload `queues` from the management API."""
        self.queues = {
            queue.qualified_name: queue
            if "effective_policy_definition" in queue.model_fields_set
            else queue.under(self.routes.definitions)
            for queue in await self._api.queues()
        }
        self._has_current_routes = False

    async def update_routes(self) -> None:
        """Reload the source broker's exchanges and bindings into `routes`, if they are older than `queues`."""
        async with self._reading_routes:
            if not self._has_current_routes:
                self.routes = Routes(read_definitions(await self._api.definitions()))
                self._has_current_routes = True

    def check_selection(self) -> None:
        """Check the options `--virtual-host` and `--queue` against the source broker.

        Raises `InputError` if a virtual host does not exist, or a pattern matches no queue.
        """
        known = sorted({vhost.name for vhost in self.routes.definitions.vhosts})
        for host in self.selection.virtual_hosts:
            if host not in known:
                problem = f"--virtual-host {host!r} does not exist in {self._direction.source.name}"
                raise InputError(problem, f"Use one of {', '.join(known):.500}.")
        for pattern in self.selection.patterns:
            if not any(_matches(name, pattern) for name in self.queues):
                remedy = "Write a queue outside the virtual host / as HOST::NAME."
                raise InputError(f"--queue {pattern!r} matches no queue of {self._direction.source.name}", remedy)

    async def measure(
        self,
        target: Mapping[str, TargetQueue],
        busy: Container[str] = (),
        own_consumers: Mapping[str, int] | None = None,
    ) -> list[str]:
        """Refresh the message counts of the source queues that are selected for migration.

        The queues named in `busy` are skipped. Returns the names of the queues whose messages can be moved now.
        """
        selected = {name: queue for name, queue in self.queues.items() if self.selection.includes(name)}
        targets = {name for queue in selected.values() for name in self.routes.retry_targets(queue)}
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
            left = self.ready.get(name, queue.messages_ready) + queue.held_messages
            # The statistics lag, so without a consumer they may show the deliveries of this run or of a killed one.
            if self.consumers.get(name, 1):
                left += queue.messages_unacknowledged
            notice = plan.notice(queue, self._direction)
            counts = self.counts.setdefault(name, QueueCounts(name, before=left, notice=notice))
            counts.left = left
            counts.is_counted = queue.has_statistics or queue.exclusive or name in self.ready
            obstacle = plan.obstacle(queue, self.routes, self.consumers, target, self._direction)
            counts.problem = problems.get(name) or obstacle
            if self.ready.get(name) and not counts.problem:
                movable.append(name)
        return movable

    async def queues_that_may_hide_messages(self) -> set[str]:
        """Return the selected queues that can have messages which only RabbitMQ's statistics reveal.

        AMQP counts only ready messages, and any connected client can hold others unacknowledged. Call this while the
        migration has no connection of its own.
        """
        if self.is_exact:
            return set()
        used_hosts = await self._api.hosts_with_clients()
        return {
            name
            for name, queue in self.queues.items()
            if self.selection.includes(name) and not queue.exclusive
            if queue.vhost in used_hosts or queue.may_hold_messages or name not in self.ready
        }

    def unused_queues(self) -> set[str]:
        """Return the names of the source queues that are empty and expire when unused, as with `x-expires`.

        The migration avoids polling these queues. Each query counts as a use, and would keep them from expiring.
        """
        return {
            name
            for name, queue in self.queues.items()
            if self.ready.get(name) == 0
            and queue.setting("expires")
            and queue.has_statistics
            and not queue.messages_ready
        }

    async def _ask_all(self, queues: dict[str, SourceQueue]) -> dict[str, str]:
        """Update `ready` and `consumers` by asking the source broker about each readable queue.

        Return an error text for each queue that could not be queried.
        """
        problems: dict[str, str] = {}
        closed_hosts: dict[str, str] = {}
        for name, queue in queues.items():
            if queue.is_readable and (problem := await self._ask(queue, closed_hosts)):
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
