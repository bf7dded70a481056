"""The routes that read queues and their consumers."""

import asyncio
from collections.abc import Callable
from functools import partial
from http import HTTPStatus

from forebay.api.queue_settings import BY_ARGUMENT
from forebay.api.v1alpha1.storeuser import UserTag
from forebay.common.errors import NotFoundError
from forebay.common.qualified_names import qualify, split
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.store.access.principal import Permission
from forebay.store.broker import arguments
from forebay.store.broker.broker import Broker
from forebay.store.broker.queue import Queue
from forebay.store.broker.subscription import UNLIMITED
from forebay.store.management.channels import ChannelReports, ConsumerKey, without_channel
from forebay.store.management.listing import page_of, with_columns
from forebay.store.management.node import NODE
from forebay.store.management.rates import Rates
from forebay.store.management.routes import Json, Reply, Request, Route
from forebay.store.queueing.spec import QueueSpec

QUEUES_PER_TURN = 200
STATES = {pb.QUEUE_STATE_RUNNING: "running", pb.QUEUE_STATE_CRASHED: "crashed"}


class QueueReports:
    """Describes queues as RabbitMQ does."""

    def __init__(self, broker: Broker, channels: ChannelReports) -> None:
        self._broker = broker
        self._channels = channels
        self._rates = Rates()
        self._listing = asyncio.Lock()
        """Lock that lets only one request list the queues at a time, to limit the memory that listings use."""

    def routes(self) -> list[Route]:
        """Return the routes."""
        return [
            Route("GET", "queues", self._list),
            Route("GET", "queues/{host}", self._list),
            Route("GET", "queues/{host}/{name}", self._queue),
            Route("GET", "consumers", self._consumers),
            Route("GET", "consumers/{host}", self._consumers),
            Route("GET", "internal-queues", self._internal_queues, UserTag.ADMINISTRATOR),
        ]

    async def queues(self, request: Request) -> list[Json]:
        """Describe the queues that the request's user may see, in the requested virtual hosts."""
        return await self._each(request.shows, self._describe)

    async def _list(self, request: Request) -> object:
        """List the queues. For a page that is sorted by name, describe only the queues on that page."""
        query = request.query
        if "page" not in query or query.get("sort", "name") not in ("name", "vhost"):
            return await self.queues(request)
        names = await self._each(request.shows, lambda queue: split(queue.spec.name))
        page = page_of([{"vhost": host, "name": name} for host, name in names], query)
        wanted = [qualify(item["vhost"], item["name"]) for item in page["items"]]
        items = [self._describe(self._broker.queue(name)) for name in wanted if self._broker.has_queue(name)]
        return Reply(HTTPStatus.OK, page | {"items": with_columns(items, query), "item_count": len(items)})

    async def counted(self, request: Request) -> list[Json]:
        """Describe the queues that are included in the totals that a request reports.

        These are the queues that the user may see, and all queues in the virtual hosts that it may monitor.
        """
        return await self._each(request.counts, self._describe)

    async def _queue(self, request: Request) -> Json:
        channels = await self._channels.of_consumers(request) if visible_queue(request).status().consumers else {}
        queue = visible_queue(request)
        return self._describe(queue) | {"consumer_details": _consumers(request, channels, queue)}

    async def _internal_queues(self, request: Request) -> list[Json]:
        """Return the name and message count of the Store's queues for failed, undeliverable and delayed messages.

        The delayed queue serves all virtual hosts, so only an administrator of the whole Store sees it.
        """
        principal = request.session.principal
        listed = self._broker.list_queues(principal).entries
        queues = [queue for queue in listed if queue.spec.sets_aside]
        queues += [queue.failed for queue in listed if queue.failed]
        if principal.administers_store and self._broker.delayed.process:
            queues.append(self._broker.delayed.process)
        return [{"name": queue.spec.name, "messages": queue.total_messages} for queue in queues]

    async def _consumers(self, request: Request) -> list[Json]:
        describe = partial(_consumers, request, await self._channels.of_consumers(request))
        return [one for group in await self._each(request.shows, describe) for one in group]

    async def _each[T](self, includes: Callable[[str], bool], describe: Callable[[Queue], T]) -> list[T]:
        found = []
        async with self._listing:
            for number, name in enumerate(self._broker.queue_names(), 1):
                if includes(name) and self._broker.has_queue(name):
                    found.append(describe(self._broker.queue(name)))
                if not number % QUEUES_PER_TURN:
                    await asyncio.sleep(0)
        return found

    def _describe(self, queue: Queue) -> Json:
        status = self._broker.with_declaration(queue.status())
        host, name = split(status.name)
        declaration = status.declaration
        is_declared = status.HasField("declaration")
        return {
            "name": name,
            "vhost": host,
            "node": NODE,
            "type": "quorum" if queue.spec.is_quorum else "classic",
            "state": STATES.get(status.state, "down"),
            "durable": status.durable,
            "auto_delete": declaration.auto_delete,
            "exclusive": declaration.exclusive,
            "arguments": arguments.parse(declaration.arguments) if is_declared else _equivalent_arguments(queue.spec),
            "policy": status.policy or None,
            "operator_policy": status.operator_policy or None,
            "effective_policy_definition": self._broker.policies.effective_definition(queue.spec)
            if queue.spec.inherits
            else {},
            "consumers": status.consumers,
            "consumer_capacity": status.consumer_capacity,
            "consumer_utilisation": status.consumer_capacity,
            "messages": status.messages,
            "messages_ready": status.ready,
            "messages_unacknowledged": status.unacked,
            "messages_dlx": status.dead_letters_pending,
            "messages_delayed": status.delayed,
            "message_bytes": status.message_bytes,
            "message_bytes_ready": status.ready_bytes,
            "message_bytes_unacknowledged": status.unacked_bytes,
            "message_stats": self._rates.message_stats(status),
        }


def visible_queue(request: Request) -> Queue:
    """Return the queue in a request's path. Raises `NotFoundError`."""
    broker = request.session.broker
    if not (request.shows(request.name()) and broker.has_queue(request.name())):
        raise NotFoundError(f"the queue {request.path['name']!r} does not exist, or the user may not see it")
    return broker.queue(request.name())


def _equivalent_arguments(spec: QueueSpec) -> Json:
    """Convert a StoreQueue's settings to the equivalent AMQP queue arguments, such as `x-max-length`."""
    own = spec.stated
    if "max_length" in own or "max_bytes" in own:  # Without `x-overflow`, these arguments would mean `drop-head`.
        own = {"overflow": spec.overflow} | own
    return {
        name: setting.value.to_argument(own[setting.attribute])
        for name, setting in BY_ARGUMENT.items()
        if own.get(setting.attribute) not in (None, getattr(QueueSpec, setting.attribute))
    }


def _consumers(request: Request, channels: dict[ConsumerKey, list[Json]], queue: Queue) -> list[Json]:
    host, name = split(queue.spec.name)
    principal = request.session.principal
    if not (principal.may_list(host) or principal.may(Permission.READ, queue.spec.name)):
        return []
    active = "single_active" if queue.spec.single_active_consumer else "up"
    return [
        {
            "consumer_tag": consumer.name,
            "queue": {"name": name, "vhost": host},
            "channel_details": found.pop()
            if (found := channels.get((consumer.peer, queue.spec.name, consumer.name)))
            else without_channel(consumer.peer),
            "ack_required": not consumer.no_ack,
            "consumer_timeout": queue.spec.ack_timeout_ms,
            "prefetch_count": 0 if consumer.prefetch == UNLIMITED else consumer.prefetch,
            "exclusive": consumer.exclusive,
            "active": consumer.active,
            "activity_status": active if consumer.active else "waiting",
            "arguments": {"x-priority": consumer.priority} if consumer.priority else {},
        }
        for consumer in queue.describe().consumers
    ]
