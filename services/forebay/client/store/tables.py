"""The tables of a Store's exchanges, bindings, clients and retained messages, for the command line and the console."""

from google.protobuf.timestamp_pb2 import Timestamp

from forebay.pb.store.v1 import store_pb2 as pb

Row = tuple[str | int, ...]

EXCHANGE_COLUMNS = ("Exchange", "Type", "Features", "Arguments", "Defined by")
BINDING_COLUMNS = ("Exchange", "Routing key", "Arguments", "Kind", "Destination", "Defined by")
CONNECTION_COLUMNS = (
    "Peer",
    "Protocol",
    "User",
    "Vhost",
    "Client",
    "State",
    ">Channels",
    ">Unacked",
    ">Published",
    ">Delivered",
)
EVENT_COLUMNS = ("Last seen", ">Count", "Listener", "Peer", "User", "Client ID", "Reason", "Message")
SESSION_COLUMNS = ("Client ID", "User", "Vhost", "State", "Expires", ">Pending", ">In flight", ">Dropped", "Filters")
BLOCKED_KEY_COLUMNS = ("Key", ">Waiting", ">Seconds", "Blocked by", ">Position")
ERROR_COLUMNS = (">Count", "Failed in", "Reason", "Error", ">First position", "Message ID", "Consumer")
RETAINED_COLUMNS = ("Topic", "Vhost", ">QoS", ">Bytes", "Published", "Expires")
USAGE_COLUMNS = ("Vhost or user", "Resource", ">Used", ">Limit", "Set by")
SHOWN_FILTERS = 3
DEFAULT_EXCHANGE = "(default)"


def features(declared: pb.Exchange | pb.QueueDeclaration) -> str:
    """Return the flags of a queue or exchange, such as `durable` or `auto-delete`, separated by commas."""
    flags = ("durable", "auto_delete", "exclusive", "internal")
    return ", ".join(flag.replace("_", "-") for flag in flags if getattr(declared, flag, False))


def is_resource(queue: pb.QueueStatus) -> bool:
    """Return whether a queue is defined by a StoreQueue resource, and not by a client or by the Store itself."""
    return not queue.internal and not queue.HasField("declaration")


def queue_origin(queue: pb.QueueStatus) -> str:
    """Return the table cell that says where a queue comes from: the Store itself, a resource, or a client."""
    return "store" if queue.internal else _origin(is_resource(queue))


def rules_name(queue: pb.QueueStatus) -> str:
    """Return whose rules a queue follows; empty if its Store does not say."""
    return {pb.QUEUE_RULES_FOREBAY: "Forebay", pb.QUEUE_RULES_RABBITMQ: "RabbitMQ"}.get(queue.rules, "")


def reason_name(reason: pb.DeathReason) -> str:
    """Return why a queue has dead-lettered a message, or `retrying` for a failed message that is still in it."""
    return pb.DeathReason.Name(reason).removeprefix("DEATH_REASON_").lower() if reason else "retrying"


def error_row(group: pb.ErrorGroup) -> Row:
    """Return the table row for messages with the same error, in the order of `ERROR_COLUMNS`."""
    reason = reason_name(group.reason) if group.queue else ""
    reason = f"{reason} (failed job)" if group.failed else reason
    return group.count, group.queue, reason, group.error, group.position, group.message_id, group.consumer


def blocked_key_row(key: pb.BlockedKey) -> Row:
    """Return the table row for an ordering key whose messages are blocked, in the order of `BLOCKED_KEY_COLUMNS`."""
    causes = {
        pb.BLOCKED_CAUSE_UNACKED: f"a message that {key.consumer or 'a consumer'} has not acknowledged",
        pb.BLOCKED_CAUSE_DELAYED: "a message that waits for its retry",
        pb.BLOCKED_CAUSE_DEAD_LETTER: "a dead letter that no target has taken",
        pb.BLOCKED_CAUSE_READY: "a message for which no consumer has room",
    }
    return key.key, key.waiting, int(key.seconds), causes.get(key.cause, ""), key.position


def exchange_row(exchange: pb.Exchange) -> Row:
    """Return a row for `EXCHANGE_COLUMNS`."""
    name = exchange.name or DEFAULT_EXCHANGE
    inherited = [
        f"{setting.name} {setting.value} ({setting.source})"
        for setting in exchange.settings
        if "policy" in setting.source
    ]
    arguments = "; ".join(filter(None, [exchange.arguments, *inherited]))
    return name, exchange.type, features(exchange), arguments, _origin(exchange.configured)


def binding_row(binding: pb.Binding) -> Row:
    """Return a row for `BINDING_COLUMNS`."""
    source, kind = binding.exchange or DEFAULT_EXCHANGE, "exchange" if binding.to_exchange else "queue"
    origin = "client (suspended)" if binding.suspended else _origin(binding.configured)
    return source, binding.routing_key, binding.arguments, kind, binding.destination, origin


def queue_state(status: pb.QueueStatus) -> str:
    """Return the word for a queue's state, such as `running`, `paused` or `full`."""
    if status.paused and status.state == pb.QUEUE_STATE_RUNNING:
        return "paused"
    if status.stall or status.full:
        return "stalled" if status.stall else "full"
    problem = status.dead_letter_problem or status.delivery_problem or status.deduplication_problem
    if status.state == pb.QUEUE_STATE_RUNNING and (problem or status.counters.dead_letters_dropped):
        return "degraded"
    is_known = status.state in pb.QueueState.values()
    return pb.QueueState.Name(status.state).removeprefix("QUEUE_STATE_").lower() if is_known else str(status.state)


def connection_row(status: pb.ConnectionStatus) -> Row:
    """Return a row for `CONNECTION_COLUMNS`."""
    peer = f"{status.peer} (TLS)" if status.tls else status.peer
    client = ", ".join(filter(None, (status.name, status.client)))
    state = f"blocked: {status.blocked}" if status.blocked else "running"
    counts = status.channels, status.unacked, status.published, status.delivered
    user = identity(status) + (" (second password)" if status.second_password else "")
    return peer, status.protocol, user, status.virtual_host, client, state, *counts


def event_row(event: pb.ClientEvent) -> Row:
    """Return the table row for a refusal or disconnection of a client, in the order of `EVENT_COLUMNS`."""
    client = event.listener, event.peer, event.user, event.client_id
    return _time(event.time), event.count, *client, event.reason, event.message


def session_row(status: pb.SessionStatus) -> Row:
    """Return the table row for an MQTT session, in the order of `SESSION_COLUMNS`."""
    state = "connected" if status.connected else "offline"
    expires = _time(status.expires) if status.persistent else "on disconnect"
    filters = ", ".join(status.filters[:SHOWN_FILTERS])
    if status.subscriptions > SHOWN_FILTERS:
        filters += f" and {status.subscriptions - SHOWN_FILTERS:,} more"
    counts = status.pending, status.in_flight, status.dropped
    return status.client_id, identity(status), status.virtual_host, state, expires, *counts, filters


def retained_row(message: pb.RetainedMessage) -> Row:
    """Return the table row for a retained MQTT message, in the order of `RETAINED_COLUMNS`."""
    return message.topic, message.virtual_host, message.qos, message.size, _time(message.time), _time(message.expires)


def usage_rows(status: pb.GetStoreResponse) -> list[Row]:
    """Return table rows that compare each virtual host's or user's resource usage with its limit.

    A resource is left out if it is unused and has no configured limit.
    """
    return [
        (
            usage.virtual_host or f"user {usage.user}",
            *(usage.resource, usage.used, usage.limit),
            "configuration" if usage.configured else "capacity",
        )
        for usage in status.usage
        if usage.used or usage.configured
    ]


def queue_deletion_summary(name: str, ready: int, failed: int) -> str:
    """Return the confirmation that a queue was deleted, with the numbers of its messages and failed jobs."""
    return f"Deleted the queue {name}. Ready messages: {ready:,}." + (f" Failed jobs: {failed:,}." if failed else "")


def deletion_summary(deleted: pb.DeleteSessionResponse) -> str:
    """Describe the result of deleting sessions."""
    return f"Deleted sessions: {deleted.sessions:,}. Dropped messages: {deleted.messages:,}."


def identity(client: pb.ConnectionStatus | pb.SessionStatus | pb.MqttOrigin) -> str:
    """Return a client's login name for display, followed by its device name if it has one."""
    return f"{client.user} (device {client.device})" if client.device else client.user


def _time(time: Timestamp) -> str:
    return Timestamp(seconds=time.seconds).ToJsonString() if time.seconds else ""


def _origin(configured: bool) -> str:
    return "configuration" if configured else "client"
