"""RabbitMQ as the target of a move: the way back from a Store."""

from collections.abc import Callable, Collection, Iterator
from contextlib import suppress
from hashlib import sha256
from typing import TypeVar

from forebay.migration.destination import Outcome, Writer
from forebay.migration.rabbitmq.connection import QueueError
from forebay.migration.rabbitmq.declarations import Declarations
from forebay.migration.rabbitmq.definitions import Binding, Declaration
from forebay.migration.rabbitmq.management import ManagementApi, SourceQueue
from forebay.migration.rabbitmq.pool import ConnectionPool
from forebay.migration.rabbitmq.publishing import RefusedError, TargetConnection
from forebay.migration.rabbitmq.targets import TargetQueue
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.runtime.errors import FailedPreconditionError
from forebay.store.amqp_codec.properties import Properties, exchange_of
from forebay.util.command_errors import UnreachableError
from forebay.util.qualified_names import qualify

T = TypeVar("T")

EXCHANGE_PREFIX = "forebay.returned."
MAX_NAME_BYTES = 255
STORE_ARGUMENTS = "x-forebay-"
FULL = "the queue is full in RabbitMQ: consume there"
ALARM = "RabbitMQ has a memory or disk alarm"


class RabbitMqTarget:
    """A `Target` that uses AMQP and the management API."""

    def __init__(self, api: ManagementApi, pool: ConnectionPool[TargetConnection]) -> None:
        self.api = api
        self._pool = pool

    async def queues(self, counted: Collection[str] = ()) -> dict[str, TargetQueue]:
        """See `Target`."""
        found = {}
        for queue in await self.api.queues():
            ready = queue.messages_ready
            if queue.qualified_name in counted:
                with suppress(QueueError):
                    ready = (await self.call(queue.vhost, TargetConnection.depth, queue.name)).ready
            found[queue.qualified_name] = TargetQueue(queue.consumers, ready + queue.messages_unacknowledged)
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
        await self.call(declarations.queues[0].vhost, TargetConnection.declare, declarations)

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
        self._exchange = _exchange_name(queue.name)
        self._has_exchange = False
        self._sent: set[int] = set()
        """The numbers of the messages that RabbitMQ may have from an attempt without an outcome."""
        self._was_full = False
        self._accepted_bytes = 0
        self._accepted_users: set[bytes | None] = {None}

    async def check(self) -> None:
        """See `Writer`."""
        self._has_exchange = False
        with suppress(UnreachableError):
            await self._target.call(self._queue.vhost, TargetConnection.depth, self._queue.name)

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
            for part in self._parts({number: self._prepare(content) for number, content in contents.items()}):
                await self._send_part(part, outcome)
                if outcome.problem:
                    break
        except UnreachableError as error:
            outcome.problem = error.message
            outcome.is_target_down = True
        return outcome

    def _prepare(self, content: bytes) -> pb.Message:
        message = pb.Message.FromString(content)
        is_addressed = (exchange_of(message), message.address) == ("", self._queue.name)
        has_copies = b"CC" in message.amqp_properties and "CC" in Properties.of(message).headers()
        message.exchange = "" if is_addressed and not has_copies else self._exchange
        return message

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
            await self._target.call(host, TargetConnection.declare, self._own_exchange())
            self._has_exchange = True
        self._sent.update(part)
        try:
            answers = await self._target.call(host, TargetConnection.publish, list(part.values()))
        except RefusedError as error:
            if len(part) > 1:
                raise FailedPreconditionError(error.message) from None
            outcome.rejected |= dict.fromkeys(part, error.message)
            return
        for (number, message), is_accepted in zip(part.items(), answers, strict=True):
            if is_accepted:
                outcome.stored.append(number)
                self._accepted_bytes = max(self._accepted_bytes, len(message.body))
                self._accepted_users.add(_user(message))
            else:
                self._sent -= {number} - outcome.repeated
                self._was_full = True
                outcome.problem = FULL

    def _own_exchange(self) -> Declarations:
        host, name = self._queue.vhost, self._queue.name
        exchange = Declaration(vhost=host, name=self._exchange, type="fanout", auto_delete=True, arguments={})
        binding = Binding(vhost=host, source=self._exchange, destination=name, destination_type="queue", arguments={})
        return Declarations(exchanges=[exchange], bindings=[binding])


def _exchange_name(queue: str) -> str:
    name = EXCHANGE_PREFIX + queue
    return name if len(name.encode()) <= MAX_NAME_BYTES else EXCHANGE_PREFIX + sha256(queue.encode()).hexdigest()


def _user(message: pb.Message) -> bytes | None:
    return Properties.decode(message.amqp_properties).get("user_id")
