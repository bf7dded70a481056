"""Console page for a queue, whether a StoreQueue defines it or a client declared it.

It shows the queue's depth, rates, consumers and messages.
"""

from dataclasses import replace

from forebay.client.store.client import Store
from forebay.client.store.tables import (
    BLOCKED_KEY_COLUMNS,
    DEFAULT_EXCHANGE,
    blocked_key_row,
    features,
    is_resource,
    queue_origin,
    queue_state,
    rules_name,
)
from forebay.common.qualified_names import DEFAULT_HOST, qualify, split
from forebay.console.formats import format_time
from forebay.console.kind import Action, Call, Kind
from forebay.console.kinds.exchanges import list_bindings
from forebay.console.kinds.messages import (
    COUNT,
    POSITION,
    PUBLISH_FIELDS,
    TO_QUEUE,
    browse,
    download,
    errors,
    publish,
    queue_name,
)
from forebay.console.kinds.repairs import DELETE_QUEUE
from forebay.console.kinds.selected_messages import DELETE_SELECTED, PURGE, TRACE, count_replayable, replay
from forebay.console.kinds.selector_fields import SELECTOR_FIELDS
from forebay.console.metrics import Metric
from forebay.console.model import Item
from forebay.console.source import Ref
from forebay.console.urls import item_url
from forebay.console.widgets import Badge, Cell, Code, Link, Number, Table, counter_facts
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.protocols.store.queue_depth import total_messages
from forebay.protocols.store.topics import binding_key
from forebay.runtime.monitoring.status_page import Health

HEALTH = {pb.QUEUE_STATE_RUNNING: Health.OK, pb.QUEUE_STATE_CRASHED: Health.FAILED}


def queue_item(store: Ref, status: pb.QueueStatus) -> Item:
    """Convert a queue's gRPC status to the state and metrics that the console shows.

    It adds no problems, because the Store reports those separately.
    """
    counters = status.counters
    values = {
        "total": total_messages(status),
        "ready": status.ready,
        "unacked": status.unacked,
        "consumers": status.consumers,
        "failed": status.failed,
        "published": counters.published,
        "delivered": counters.delivered,
        "redelivered": counters.redelivered,
        "acked": counters.acked,
        "rejected": counters.rejected,
        "dead_lettered": counters.dead_lettered,
    }
    health = HEALTH.get(status.state, Health.WARNING)
    # Clients of different Stores can declare the same name.
    refer = store.sibling if is_resource(status) else store.part
    ref, state = refer(QUEUE.name, status.resource or status.name), queue_state(status)
    if status.stall or status.full or state == "degraded":
        health = Health.WARNING
    elif state == "paused":
        health = Health.IDLE
    return Item(ref, health, state, values, status, label=status.name)


def facts(item: Item) -> dict[str, Cell]:
    """Return the details for a queue's page: its settings and message counters."""
    status: pb.QueueStatus = item.data
    return {
        "Defined by": f"StoreQueue {item.ref.name}" if is_resource(status) else queue_origin(status),
        "Paused": "To resume deliveries, remove pause from its StoreQueue or policy." if status.paused else "",
        "Rules": rules_name(status),
        "Features": features(status.declaration),
        "Arguments": status.declaration.arguments,
        "Bindings": Code(" ".join(bindings(item))) if item.resource and bindings(item) else "",
        "Dead-letter exchange": item.spec("deadLetter", "exchange"),
        "Dead-letter address": item.spec("deadLetter", "address"),
        "Policy": status.policy,
        "Operator policy": status.operator_policy,
        "Durable": "yes" if status.durable else "no",
        "Claimed by": status.claimed_by,
        "Size": Number(status.message_bytes, "bytes"),
        "Oldest message": format_time(status.oldest_time.seconds or status.head_time.seconds),
        "Waiting for their commit": status.arriving or "",
        "Waiting for their ordering key": status.waiting_for_key or "",
        "Waiting for redelivery": status.delayed or "",
        "Dead letters pending": status.dead_letters_pending or "",
        "Consumer capacity": f"{status.consumer_capacity:.0%}" if status.consumers else "",
        **counter_facts(status.counters, pb.QueueCounters.DESCRIPTOR.fields_by_name),
    }


def _texts(item: Item, field: str) -> list[str]:
    values = item.resource.spec.get(field) if item.resource else None
    return list(map(str, values)) if isinstance(values, list) else []


def bindings(item: Item) -> list[str]:
    """Return the routing key patterns for a queue's `spec.bindings` and `spec.mqttTopics`.

    Without any, the result is the resource's name as the default pattern. It is empty instead if the queue has
    `queueName` or `exchangeBindings`, or if its name in the Store is not the resource's name.
    """
    if declared := [*_texts(item, "bindings"), *map(binding_key, _texts(item, "mqttTopics"))]:
        return declared
    has_other_routes = item.spec("queueName") or (item.resource and item.resource.value("exchangeBindings"))
    return [] if has_other_routes or queue_name(item) != item.ref.name else [item.ref.name]


def example_address(item: Item) -> dict[str, str]:
    """Return default values for the publish form, with which a message would be routed to this queue."""
    host, name = split(queue_name(item))
    if host != DEFAULT_HOST or not bindings(item):
        return {"exchange": qualify(host, "") or DEFAULT_EXCHANGE, "address": name}
    return {"address": ".".join("test" if word in ("*", "#") else word for word in bindings(item)[0].split("."))}


async def consumers(call: Call) -> Table:
    """List a queue's consumers."""
    response = await call.session.client(Store).queue(queue_name(call.item))
    rows: list[list[Cell]] = [
        [
            consumer.name,
            _connection_link(call.item.service, consumer),
            _consumer_state(consumer),
            *(consumer.unacked, consumer.prefetch, consumer.credit, consumer.priority),
            *(consumer.acked, consumer.failed),
            Number(consumer.seconds_per_message or None, "seconds"),
            (consumer.oldest.message_id or f"position {consumer.oldest.position}") if consumer.unacked else "",
            Number(consumer.oldest.seconds if consumer.unacked else None, "seconds"),
        ]
        for consumer in response.consumers
    ]
    headers = ["Name", "Client", "State", ">Unacked", ">Prefetch", ">Credit", ">Priority"]
    headers += [">Acked", ">Failed", ">Time per message", "Oldest delivery", ">Its age"]
    return Table("Consumers", headers, rows, "No consumer is connected.")


def _connection_link(store: Ref, consumer: pb.ConsumerStatus) -> Cell:
    """Return a link to the table of the Store's connections, narrowed to that of a consumer."""
    url = f"{item_url(store, **{'connections.q': consumer.connection})}#table-connections"
    return Link(consumer.peer, url) if consumer.connection else consumer.peer


def _consumer_state(consumer: pb.ConsumerStatus) -> Badge:
    if consumer.lacks_credit:
        return Badge("no credit", Health.IDLE)
    if not consumer.active:
        return Badge("standby", Health.IDLE)
    return Badge("exclusive" if consumer.exclusive else "active", Health.OK)


async def blocked_keys(call: Call) -> Table:
    """Return a table of the ordering keys whose messages have been blocked longest.

    Messages with the same key are handled one at a time, so each must wait for the previous one.
    """
    response = await call.session.client(Store).queue(queue_name(call.item))
    rows = [blocked_key_row(key) for key in response.blocked_keys]
    return Table("Blocked ordering keys", BLOCKED_KEY_COLUMNS, rows, "No message waits for an ordering key.")


async def settings(call: Call) -> Table:
    """Return a table of the settings that apply to a queue, with the source of each, such as a policy."""
    response = await call.session.client(Store).queue(queue_name(call.item))
    rows: list[list[Cell]] = [[row.name, row.value, row.source] for row in response.status.settings]
    return Table("Settings", ["Setting", "Value", "Source"], rows, "The queue has no limits and no dead-letter target.")


PUBLISH = Action("publish", "Publish", publish, "Publish one message.", PUBLISH_FIELDS)

QUEUE = Kind(
    "StoreQueue",
    "Queues",
    metrics=(
        Metric("ready", "Ready", "Queued messages"),
        Metric("unacked", "Unacked", "Queued messages"),
        Metric("published", "Published", "Message rates", "rate"),
        Metric("delivered", "Delivered", "Message rates", "rate"),
        Metric("redelivered", "Redelivered", unit="rate", listed=False),
        Metric("acked", "Acked", "Message rates", "rate"),
        Metric("rejected", "Rejected", "Message rates", "rate", listed=False),
        Metric("dead_lettered", "Dead-lettered", "Message rates", "rate", listed=False),
        Metric("consumers", "Consumers"),
        Metric("total", "Total", "Queued messages"),
        Metric("failed", "Failed"),
    ),
    summary=("total",),
    owners=("Store",),
    facts=facts,
    queries=(consumers, blocked_keys, settings, list_bindings),
    actions=(
        Action(
            "browse",
            "Browse",
            browse,
            "Browsing neither removes nor redelivers messages. It includes unacknowledged ones.",
            [POSITION, *SELECTOR_FIELDS],
            read_only=True,
        ),
        Action(
            "errors",
            "Errors",
            errors,
            "The queue's failed jobs, dead letters and messages that await a retry, grouped by their latest error.",
            read_only=True,
        ),
        TRACE,
        Action("download", "Download", download, "Save a body.", read_only=True, offered=lambda _: False),
        replace(PUBLISH, initial=example_address),
        Action(
            "replay",
            "Replay",
            replay,
            "Return failed jobs to this queue, or the dead letters among its messages to the queues that they came "
            "from. If you fill in further fields, only the matches are replayed.",
            [COUNT, TO_QUEUE, *SELECTOR_FIELDS],
            count=count_replayable,
        ),
        DELETE_SELECTED,
        PURGE,
        DELETE_QUEUE,
    ),
    flow="published",
)
