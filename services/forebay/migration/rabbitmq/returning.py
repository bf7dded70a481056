"""RabbitMQ as the target of a move: the way back from a Store.

RabbitMQ does not recognize a message that is sent again, so the writer avoids attempts whose outcome is unknown:

- A refusal closes the channel, and costs the confirms of other messages. So a message that may be refused goes alone:
  one that is larger than any before, has a new `user_id`, or is for a queue that rejects publishes when it is full.
- After a lost connection, the unconfirmed messages are sent again and reported as repeated. That waits while RabbitMQ
  has an alarm, because a blocked connection keeps its messages for later, and each attempt would add duplicates.
- A full queue is retried, and no later message overtakes the refused one. With `reject-publish-dlx` it is an error
  instead, because each attempt would dead-letter another copy.
- A queue that drops its oldest messages still confirms. `expected` reveals such drops while it has no consumers.
- Nothing is sent if RabbitMQ would refuse the retries that the queue's consumers publish; see `refused_retries`.
"""

import re
from collections.abc import Callable, Collection, Container, Iterable, Iterator
from contextlib import suppress
from typing import TypeVar

from forebay.migration.destination import Outcome, Writer
from forebay.migration.rabbitmq.connection import Depth, QueueError
from forebay.migration.rabbitmq.declarations import (
    Declarations,
    declarations_for,
    missing_queues,
    return_exchange,
    return_route,
)
from forebay.migration.rabbitmq.definitions import Permission, read_definitions
from forebay.migration.rabbitmq.management import ManagementApi, Overview, SourceQueue
from forebay.migration.rabbitmq.pool import ConnectionPool
from forebay.migration.rabbitmq.publishing import RefusedError, TargetConnection
from forebay.migration.rabbitmq.refusals import first_refusal
from forebay.migration.rabbitmq.survey import Survey
from forebay.migration.rabbitmq.targets import TargetQueue
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.runtime.errors import FailedPreconditionError
from forebay.store.amqp_codec.properties import Properties, exchange_of
from forebay.util.command_errors import CliError, UnreachableError
from forebay.util.qualified_names import qualify

T = TypeVar("T")

STORE_ARGUMENTS = "x-forebay-"
FULL = "the queue is full in RabbitMQ: consume there"
ALARM = "RabbitMQ has a memory or disk alarm"


class RabbitMqTarget:
    """A `Target` that uses AMQP and the management API."""

    def __init__(self, api: ManagementApi, pool: ConnectionPool[TargetConnection]) -> None:
        self.api = api
        self.expected: dict[str, int] = {}
        """How many messages each queue without consumers should hold. RabbitMQ does not count those that it drops."""
        self._pool = pool

    async def queues(self, counted: Collection[str] = ()) -> dict[str, TargetQueue]:
        """See `Target`."""
        found = {}
        for queue in await self.api.queues():
            name = queue.qualified_name
            depth = Depth(queue.messages_ready, queue.consumers)
            discarded = 0
            if name in counted:
                with suppress(QueueError):
                    depth = await self.call(queue.vhost, TargetConnection.depth, queue.name)
                    discarded = 0 if depth.consumers else max(0, self.expected.get(name, 0) - depth.ready)
            found[name] = TargetQueue(depth.consumers, depth.ready + queue.messages_unacknowledged, discarded)
        return found

    async def exchanges(self) -> set[str]:
        """See `Target`."""
        return {qualify(each.vhost, each.name) for each in await self.api.exchanges()}

    async def declare(self, declarations: Declarations) -> None:
        """See `Target`."""
        for queue in declarations.queues:
            queue.arguments = {
                key: each for key, each in queue.arguments.items() if not key.startswith(STORE_ARGUMENTS)
            }
        await self.call(declarations.virtual_host, TargetConnection.declare, declarations)

    async def foresee_refusals(self, survey: Survey, queues: Container[str], overview: Overview) -> None:
        """Set the problem of each queue that a move could not reach or declare, given RabbitMQ's `queues`."""
        definitions = read_definitions(await self.api.definitions())
        exchanges = await self.exchanges()
        exchange_types = {each.name for each in overview.exchange_types}
        hosts: dict[str, str] = {}
        for name, counts in survey.counts.items():
            if counts.problem or not counts.left:
                continue
            queue = survey.queues[name]
            if queue.vhost not in hosts:
                hosts[queue.vhost] = await self._host_problem(queue.vhost)
            missing = missing_queues(queue, survey.queues, survey.routes, queues)
            declarations = declarations_for(missing, survey.routes, queues, exchanges)
            counts.problem = hosts[queue.vhost] or first_refusal(declarations, definitions, exchange_types)

    async def _host_problem(self, virtual_host: str) -> str:
        try:
            await self._pool.give_back(await self._pool.borrow(virtual_host))
        except CliError as error:
            return ". ".join(filter(None, (error.message, error.remedy)))
        return ""

    def writer(self, queue: SourceQueue) -> Writer:
        """See `Target`."""
        return RabbitMqWriter(self, queue)

    async def call(self, virtual_host: str, method: Callable[..., T], *arguments: object) -> T:
        """Call a method of `TargetConnection`."""
        try:
            connection = await self._pool.borrow(virtual_host)
            result = await self._pool.run(method, connection, *arguments)
        except UnreachableError:
            await self._pool.close_idle()
            raise
        await self._pool.give_back(connection)
        return result


class RabbitMqWriter(Writer):
    """A writer for one queue of RabbitMQ.

    A message's own exchange would route it to other queues again, and the default exchange would replace its key. So
    the queue gets a fanout exchange of its own. That stays, since a consumer may publish a retry to it.
    """

    def __init__(self, target: RabbitMqTarget, queue: SourceQueue) -> None:
        super().__init__()
        self._target = target
        self._queue = queue
        self._exchange = return_exchange(queue.name)
        self._has_exchange = False
        self._replaceable = {"", self._exchange}
        """The exchanges whose publishers are known to be allowed to use the queue's own."""
        self._sent: set[int] = set()
        """The numbers of the messages that RabbitMQ may have from an attempt without an outcome."""
        self._was_full = False
        self._accepted_bytes = 0
        self._accepted_users: set[bytes | None] = {None}

    async def check(self) -> None:
        """See `Writer`."""
        self._has_exchange = False
        with suppress(UnreachableError):
            depth = await self._target.call(self._queue.vhost, TargetConnection.depth, self._queue.name)
            if depth.consumers:
                self._target.expected.pop(self._queue.qualified_name, None)
            else:
                self._target.expected.setdefault(self._queue.qualified_name, depth.ready)

    async def send(self, contents: dict[int, bytes], on_wait: Callable[[str], None]) -> Outcome:
        """See `Writer`."""
        if self._was_full and self._queue.setting("overflow") == "reject-publish-dlx":
            raise FailedPreconditionError(f"{FULL}. It has dead-lettered a copy of the message that it refused")
        self._sent &= contents.keys()
        outcome = Outcome(repeated=set(self._sent))
        try:
            # A blocked connection keeps its messages for later, so each attempt would add duplicates.
            if outcome.repeated and await self._target.api.has_alarm():
                return Outcome(problem=ALARM, is_target_down=True)
            messages = {number: pb.Message.FromString(content) for number, content in contents.items()}
            await self._check_retries(set(map(exchange_of, messages.values())))
            for message in messages.values():
                self._choose_exchange(message)
            for part in self._parts(messages):
                await self._send_part(part, outcome)
                if outcome.problem:
                    break
        except UnreachableError as error:
            outcome.problem = error.message
            outcome.is_target_down = True
        return outcome

    async def _check_retries(self, exchanges: set[str]) -> None:
        if new := exchanges - self._replaceable:
            if problem := refused_retries(self._queue, new, await self._target.api.permissions()):
                raise FailedPreconditionError(problem)
            self._replaceable |= new

    def _choose_exchange(self, message: pb.Message) -> None:
        is_addressed = (exchange_of(message), message.address) == ("", self._queue.name)
        has_copies = b"CC" in message.amqp_properties and "CC" in Properties.of(message).headers()
        message.exchange = "" if is_addressed and not has_copies else self._exchange

    def _parts(self, messages: dict[int, pb.Message]) -> Iterator[dict[int, pb.Message]]:
        """Send alone each message that RabbitMQ may refuse, because a refusal also costs the confirms of others."""
        may_be_full = self._queue.setting("overflow") not in (None, "drop-head")
        part: dict[int, pb.Message] = {}
        for number, message in messages.items():
            if may_be_full or len(message.body) > self._accepted_bytes or _user(message) not in self._accepted_users:
                yield from filter(None, (part, {number: message}))
                part = {}
            else:
                part[number] = message
        if part:
            yield part

    async def _send_part(self, part: dict[int, pb.Message], outcome: Outcome) -> None:
        host = self._queue.vhost
        if not self._has_exchange and any(each.exchange for each in part.values()):
            await self._target.call(host, TargetConnection.declare, return_route(self._queue))
            self._has_exchange = True
        self._sent.update(part)
        try:
            answers = await self._target.call(host, TargetConnection.publish, list(part.values()))
        except RefusedError as error:
            if len(part) > 1:
                raise FailedPreconditionError(error.message) from None
            outcome.rejected |= dict.fromkeys(part, error.message)
            return
        if self._queue.qualified_name in self._target.expected:
            self._target.expected[self._queue.qualified_name] += sum(answers)
        for (number, message), is_accepted in zip(part.items(), answers, strict=True):
            if is_accepted:
                outcome.stored.append(number)
                self._accepted_bytes = max(self._accepted_bytes, len(message.body))
                self._accepted_users.add(_user(message))
            else:
                self._sent -= {number} - outcome.repeated
                self._was_full = True
                outcome.problem = FULL


def refused_retries(queue: SourceQueue, exchanges: Collection[str], permissions: Iterable[Permission]) -> str:
    """Name the consumers that may publish a retry to one of these exchanges, but not to the one that replaces them."""
    own = return_exchange(queue.name)
    users = sorted(
        each.user
        for each in permissions
        if each.vhost == queue.vhost
        and _allows(each.read, queue.name)
        and any(_allows(each.write, exchange) for exchange in exchanges)
        and not _allows(each.write, own)
    )
    if not users:
        return ""
    problem = f"consumers will see the exchange {own!r}, and RabbitMQ would refuse the retries that they publish to it"
    return f"{problem}: add it to the write permission of {', '.join(map(repr, users))}"


def _allows(pattern: str, name: str) -> bool:
    try:
        return bool(pattern and re.search(pattern, name))
    except re.error:  # RabbitMQ's syntax has more features, so this user cannot be judged.
        return False


def _user(message: pb.Message) -> bytes | None:
    return Properties.decode(message.amqp_properties).get("user_id")
