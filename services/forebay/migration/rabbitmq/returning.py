"""Publishes messages to RabbitMQ, for a migration from a Store back to RabbitMQ.

RabbitMQ does not deduplicate resent messages, so the writer avoids attempts whose outcome would be unknown:

- When RabbitMQ refuses a message, it closes the channel, and the confirms of other messages are lost. A message that
  may be refused is therefore sent alone. That applies if it is larger than any earlier one, has a new `user_id`, or is
  for a queue that rejects publishes when it is full.
- After a lost connection, the unconfirmed messages are resent and reported as possible duplicates. The writer does not
  resend while RabbitMQ has an alarm. RabbitMQ processes the messages of a blocked connection later, so each attempt
  would add duplicates.
- If the queue is full, the writer retries the refused message before it sends any later one. With `reject-publish-dlx`,
  it reports an error instead, because each attempt would dead-letter another copy.
- A full queue that drops its oldest messages still confirms new ones, so the writer sends only as many as fit. To
  detect drops in a queue without consumers, its depth is compared with the count in `RabbitMqTarget.expected`.
- Nothing is sent if the queue's consumers would lack the permission to republish a migrated message for a retry. See
  `refused_retries`.
"""

import re
from collections.abc import Callable, Collection, Container, Iterable, Iterator
from contextlib import suppress

from forebay.common.command_errors import CliError, UnreachableError
from forebay.common.errors import FailedPreconditionError
from forebay.common.qualified_names import qualify
from forebay.migration.destination import Outcome, Writer
from forebay.migration.rabbitmq.connection import Depth, QueueError
from forebay.migration.rabbitmq.declarations import (
    Declarations,
    declarations_for,
    missing_queues,
    return_exchange,
    return_route,
)
from forebay.migration.rabbitmq.definitions import Definitions, Permission, read_definitions
from forebay.migration.rabbitmq.management import ManagementApi, Overview, Retention, SourceQueue
from forebay.migration.rabbitmq.pool import ConnectionPool
from forebay.migration.rabbitmq.publishing import RefusedError, TargetConnection
from forebay.migration.rabbitmq.refusals import first_refusal
from forebay.migration.rabbitmq.room import Room
from forebay.migration.rabbitmq.survey import Survey
from forebay.migration.rabbitmq.targets import TargetQueue
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.store.amqp_codec.properties import Properties, exchange_of

STORE_ARGUMENTS = "x-forebay-"
FULL = "the queue is full in RabbitMQ: consume there, or raise its limit"
NO_SIZE = "the queue has a size limit in RabbitMQ, whose statistics do not show its size yet: wait, or consume there"
OVERSIZED = "it exceeds the queue's max-length-bytes"
ALARM = "RabbitMQ has a memory or disk alarm"


class RabbitMqTarget:
    """RabbitMQ as the broker that receives migrated messages, accessed through AMQP and the management API."""

    def __init__(self, api: ManagementApi, pool: ConnectionPool[TargetConnection], overview: Overview) -> None:
        self.api = api
        self.expected: dict[str, int] = {}
        """The number of messages that each RabbitMQ queue without consumers should now hold.

        A lower depth reveals dropped messages, which RabbitMQ itself does not count.
        """
        self._pool = pool
        self._overview = overview
        self._listed: dict[str, SourceQueue] = {}
        self._policies = Definitions()

    async def queues(self, counted: Collection[str] = ()) -> dict[str, TargetQueue]:
        """Return the state of all RabbitMQ queues, by name.

        The counts come from the management API, and can be a few seconds old. For the queues named in `counted`, the
        exact numbers of ready messages and consumers are fetched over AMQP where possible.
        """
        self._policies = await self.api.policies(self._overview.rabbitmq_version)
        self._listed = {queue.qualified_name: queue for queue in await self.api.queues()}
        found = {}
        for name, queue in self._listed.items():
            depth = Depth(queue.messages_ready, queue.consumers)
            discarded = 0
            if name in counted:
                with suppress(QueueError):
                    depth = await self.call(queue.vhost, TargetConnection.depth, queue.name)
                    discarded = 0 if depth.consumers else max(0, self.expected.get(name, 0) - depth.ready)
            found[name] = TargetQueue(depth.consumers, depth.ready + queue.messages_unacknowledged, discarded)
        return found

    def counterpart(self, queue: SourceQueue) -> SourceQueue:
        """Return RabbitMQ's queue of the same name, with its policies. A missing one is described as it is declared."""
        return self._listed.get(queue.qualified_name, queue).under(self._policies)

    async def retention(self, queue: SourceQueue) -> Retention:
        """Return how long RabbitMQ's queue of the same name keeps messages."""
        return self.counterpart(queue).retention

    async def exchanges(self) -> set[str]:
        """Return the qualified names of all exchanges."""
        return {qualify(exchange.vhost, exchange.name) for exchange in await self.api.exchanges()}

    async def declare(self, declarations: Declarations) -> None:
        """Declare objects in RabbitMQ, without the queue arguments that only a Store knows."""
        for queue in declarations.queues:
            queue.arguments = {
                key: value for key, value in queue.arguments.items() if not key.startswith(STORE_ARGUMENTS)
            }
        await self.call(declarations.virtual_host, TargetConnection.declare, declarations)

    async def foresee_refusals(self, survey: Survey, queues: Container[str]) -> None:
        """For a dry run, predict which queues could not be moved to RabbitMQ, and record the reasons in `survey`.

        A queue cannot be moved if its virtual host is inaccessible, or if RabbitMQ would refuse a declaration that it
        needs. `queues` has the names of the queues that already exist in RabbitMQ.
        """
        definitions = read_definitions(await self.api.definitions())
        exchanges = await self.exchanges()
        exchange_types = {kind.name for kind in self._overview.exchange_types}
        denied = await self.api.denied_features() if definitions.version >= (3, 13) else set()
        hosts: dict[str, str] = {}
        for name, counts in survey.counts.items():
            if counts.problem or not counts.left:
                continue
            queue = survey.queues[name]
            if queue.vhost not in hosts:
                hosts[queue.vhost] = await self._host_problem(queue.vhost)
            missing = missing_queues(queue, survey.queues, survey.routes, queues)
            declarations = declarations_for(missing, survey.routes, queues, exchanges)
            counts.problem = hosts[queue.vhost] or first_refusal(declarations, definitions, exchange_types, denied)

    async def _host_problem(self, virtual_host: str) -> str:
        try:
            await self._pool.give_back(await self._pool.borrow(virtual_host))
        except CliError as error:
            return ". ".join(filter(None, (error.message, error.remedy)))
        return ""

    def writer(self, queue: SourceQueue) -> Writer:
        """Return a writer for RabbitMQ's queue of the same name."""
        return RabbitMqWriter(self, queue)

    async def call[T](self, virtual_host: str, method: Callable[..., T], *arguments: object) -> T:
        """Run a blocking `TargetConnection` method on a pooled connection to a virtual host of RabbitMQ."""
        try:
            connection = await self._pool.borrow(virtual_host)
            result = await self._pool.run(method, connection, *arguments)
        except UnreachableError:
            await self._pool.close_idle()
            raise
        await self._pool.give_back(connection)
        return result


class RabbitMqWriter(Writer):
    """Publishes migrated messages to one RabbitMQ queue, through a fanout exchange created for that queue.

    A message's original exchange cannot be used, because it would route the message to other queues a second time. The
    default exchange is used only for messages that were published to this queue through it, because the routing key of
    the others would have to be replaced by the queue's name.

    The fanout exchange is kept after the migration, because a consumer may republish a message to it for a retry.
    """

    def __init__(self, target: RabbitMqTarget, queue: SourceQueue) -> None:
        super().__init__()
        self._target = target
        self._queue = queue
        self._exchange = return_exchange(queue.name)
        self._has_exchange = False
        self._replaceable = {"", self._exchange}
        """Names of the exchanges that this writer may safely replace with its own exchange when it publishes.

        A migrated message's original exchange is added once it has passed the check in `refused_retries`. The check
        ensures that consumers who may publish to the original exchange may also publish to the writer's exchange.
        """
        self._sent: set[int] = set()
        """The sequence numbers of the messages that were sent without an answer, which RabbitMQ may have stored."""
        self._was_full = False
        self._room: Room | None = None
        """What the queue holds after the last batch, unless another client has changed it."""
        self._accepted_bytes = 0
        self._accepted_users: set[bytes | None] = {None}

    async def check(self) -> None:
        """Check that the RabbitMQ queue is accessible. The check is skipped if RabbitMQ is unreachable.

        If the queue has no consumers, also start to track how many messages it should hold, so that dropped messages
        can be detected later.
        """
        self._has_exchange = False
        with suppress(UnreachableError):
            depth = await self._target.call(self._queue.vhost, TargetConnection.depth, self._queue.name)
            if depth.consumers:
                self._target.expected.pop(self._queue.qualified_name, None)
            else:
                self._target.expected.setdefault(self._queue.qualified_name, depth.ready)

    async def send(self, contents: dict[int, bytes], on_wait: Callable[[str], None]) -> Outcome:
        """Publish serialized messages to the queue in RabbitMQ, in order, and return the outcome."""
        queue = self._target.counterpart(self._queue)
        if self._was_full and queue.setting("overflow") == "reject-publish-dlx":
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
            fitting, problem = await self._fitting(queue, messages, outcome)
            for part in self._parts(queue, fitting):
                await self._send_part(part, outcome)
                if outcome.problem:
                    break
            outcome.problem = outcome.problem or problem
        except UnreachableError as error:
            outcome.problem = error.message
            outcome.is_target_down = True
        return outcome

    async def _fitting(
        self, queue: SourceQueue, messages: dict[int, pb.Message], outcome: Outcome
    ) -> tuple[dict[int, pb.Message], str]:
        """Return the first messages that fit within the queue's limits, and why the others must wait.

        A message that can never fit is recorded in `outcome`.
        """
        if queue.setting("max-length") is None and queue.setting("max-length-bytes") is None:
            return messages, ""
        if not (room := await self._measure(queue)):
            return {}, NO_SIZE
        self._room = room if queue.setting("max-length-bytes") is not None else None
        fitting = {}
        for number, message in messages.items():
            if not room.could_hold(message):
                outcome.rejected[number] = OVERSIZED
            elif room.take(message):
                fitting[number] = message
            else:
                self._room = None  # Its size is only an upper bound.
                return fitting, FULL
        return fitting, ""

    async def _measure(self, queue: SourceQueue) -> Room | None:
        """Return what the queue holds now, or None if its size matters and is unknown. AMQP reports only the count."""
        ready = (await self._target.call(queue.vhost, TargetConnection.depth, queue.name)).ready
        if not ready or queue.setting("max-length-bytes") is None:
            return Room(queue, ready)
        if self._room and self._room.messages == ready:
            return Room(queue, ready, self._room.size_bytes)
        reported = await self._target.api.ready_messages(queue)
        if reported.messages_ready != ready or reported.message_bytes_ready is None:
            return None
        return Room(queue, ready, reported.message_bytes_ready)

    async def _check_retries(self, exchanges: set[str]) -> None:
        if new := exchanges - self._replaceable:
            if problem := refused_retries(self._queue, new, await self._target.api.permissions()):
                raise FailedPreconditionError(problem)
            self._replaceable |= new

    def _choose_exchange(self, message: pb.Message) -> None:
        is_addressed = (exchange_of(message), message.address) == ("", self._queue.name)
        has_copies = b"CC" in message.amqp_properties and "CC" in Properties.of(message).headers()
        message.exchange = "" if is_addressed and not has_copies else self._exchange

    def _parts(self, queue: SourceQueue, messages: dict[int, pb.Message]) -> Iterator[dict[int, pb.Message]]:
        """Split messages into batches, putting each message that RabbitMQ may refuse into a batch of its own.

        RabbitMQ closes the channel if it refuses a message's size or user ID, which would lose the confirms of the
        other messages in the same batch. A full queue refuses a message with a nack instead, and sending stops there.
        """
        may_be_full = queue.setting("overflow") not in (None, "drop-head")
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
        if not self._has_exchange and any(message.exchange for message in part.values()):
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
    """Return an error text if a queue's consumers could no longer retry messages after a migration to RabbitMQ.

    A consumer may retry a message by republishing it to the exchange that it came from. Migrated messages come from a
    new exchange, which the migration creates for the queue.

    The text names the users who may read the queue and write to one of the original `exchanges`, but may not write to
    the new exchange. It is empty if there are no such users.
    """
    own = return_exchange(queue.name)
    users = sorted(
        grant.user
        for grant in permissions
        if grant.vhost == queue.vhost
        and _allows(grant.read, queue.name)
        and any(_allows(grant.write, exchange) for exchange in exchanges)
        and not _allows(grant.write, own)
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
