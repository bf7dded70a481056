"""Console actions that delete a Store's client-declared objects and retained messages, and close connections."""

import json

from forebay.client.store.client import Store
from forebay.client.store.tables import CONNECTION_COLUMNS, connection_row, queue_deletion_summary
from forebay.common.qualified_names import DEFAULT_HOST
from forebay.console.forms import Field, input_text
from forebay.console.kind import Action, Call, Counted
from forebay.console.kinds.messages import queue_name
from forebay.console.source import ConsoleError, Ref
from forebay.console.urls import item_url
from forebay.console.widgets import Cell, Facts, Link
from forebay.pb.store.v1 import store_pb2 as pb

EXCHANGE = Field("exchange", "Exchange", "HOST::NAME outside the virtual host /.", required=True)
DESTINATION = Field("destination", "Destination", required=True)
DESTINATION_KIND = Field("kind", "Kind of destination", choices=("queue", "exchange"))
ROUTING_KEY = Field("key", "Routing key")
ARGUMENTS = Field("arguments", "Arguments", "A JSON object.")
CONNECTION = Field("connection", "Connection", "Its ID or peer. Leave it empty to close all those of the user.")
USER = Field("user", "User")
REASON = Field("reason", "Reason", "For the client and the log.")
FILTER = Field("filter", "Topic or filter", "For example plant/old/#.", required=True)
HOST = Field("host", "Virtual host", "Default: /.")


async def delete_queue(call: Call) -> str:
    """Delete a queue that a client declared, and return the confirmation text."""
    messages = await call.session.client(Store).delete_queue(queue_name(call.item), must_exist=True)
    return queue_deletion_summary(queue_name(call.item), messages, call.item.data.failed if call.item.data else 0)


async def delete_exchange(call: Call) -> str:
    """Delete the client-declared exchange that the form names, and return the confirmation text."""
    name = call.form.name(EXCHANGE)
    await call.session.client(Store).delete_exchange(name, must_exist=True)
    return f"Deleted the exchange {name}."


async def delete_binding(call: Call) -> str:
    """Delete the client-declared binding that the form describes, and return the confirmation text."""
    form = call.form
    try:
        arguments = {**json.loads(form.text(ARGUMENTS) or "{}", parse_constant=int)}
    except ValueError, TypeError, RecursionError:
        raise ConsoleError(f"Arguments: {form.text(ARGUMENTS)[:40]!r} is not a JSON object") from None
    await call.session.client(Store).unbind(
        form.name(EXCHANGE),
        form.name(DESTINATION),
        form.name(ROUTING_KEY),
        arguments=arguments,
        to_exchange=form.text(DESTINATION_KIND) == "exchange",
        must_exist=True,
    )
    return "Deleted the binding."


async def count_retained(call: Call) -> Counted:
    """Count the retained MQTT messages that `delete_retained` would delete."""
    host, listing = call.form.name(HOST) or DEFAULT_HOST, call.session.client(Store).retained(call.form.name(FILTER))
    return Counted(sum([message.virtual_host == host async for message in listing]))


async def delete_retained(call: Call) -> str:
    """Delete the retained MQTT messages that match the form's topic filter, unless more match than were counted."""
    call.form.check_count((await count_retained(call)).number)
    host = call.form.name(HOST) or DEFAULT_HOST
    deleted = await call.session.client(Store).delete_retained(call.form.name(FILTER), virtual_host=host)
    return f"Deleted retained messages: {deleted:,}."


async def close_connections(call: Call) -> str:
    """Close the Store's client connection that the form names, or the connections of the user that it names."""
    form = call.form
    store = call.session.client(Store)
    closed = await store.close_connections(form.text(CONNECTION), user=form.name(USER), reason=form.text(REASON))
    return f"Closed connections: {closed:,}."


async def describe_connection(call: Call) -> Facts:
    """Return the details of the connection that the form names, so that the user sees what is about to be closed."""
    name = call.form.text(CONNECTION)
    async for connection in call.session.client(Store).connections():
        if name in (connection.id, connection.peer):
            cells = zip(CONNECTION_COLUMNS, connection_row(connection), strict=True)
            return Facts("Connection", {column.lstrip(">"): value for column, value in cells})
    return Facts("Connection", {"State": "It is not open." if name else "None is selected."})


def repair_link(store: Ref, entry: object) -> Cell:
    """Return the Delete or Close link for a table row, such as an exchange or a connection.

    The link opens a prefilled form. The result is empty if the console cannot delete or close that object.
    """

    def link(text: str, action: str, **values: str) -> Link:
        return Link(text, item_url(store, action, **{key: input_text(value) for key, value in values.items()}))

    match entry:
        case pb.Exchange(configured=False):
            return link("Delete", "delete-exchange", exchange=entry.name)
        case pb.Binding(configured=False):
            ends = {"exchange": entry.exchange, "destination": entry.destination}
            kind = "exchange" if entry.to_exchange else "queue"
            return link("Delete", "delete-binding", **ends, kind=kind, key=entry.routing_key, arguments=entry.arguments)
        case pb.RetainedMessage():
            return link("Delete", "delete-retained", filter=entry.topic, host=entry.virtual_host)
        case pb.ConnectionStatus() if entry.id:
            return link("Close", "close-connection", connection=entry.id, user=entry.user)
    return ""


DELETE_QUEUE = Action(
    "delete",
    "Delete",
    delete_queue,
    "Delete this queue and its bindings, and cancel its consumers. The messages of a durable queue are detached.",
    destructive=True,
    offered=lambda item: item.data.HasField("declaration") and not item.data.declaration.exclusive,
)
REPAIR_ACTIONS = (
    Action(
        "delete-exchange",
        "Delete exchange",
        delete_exchange,
        "Delete an exchange that a client has declared, with its bindings.",
        [EXCHANGE],
        destructive=True,
        offered=lambda _: False,
    ),
    Action(
        "delete-binding",
        "Delete binding",
        delete_binding,
        "Delete a binding that a client has created.",
        [EXCHANGE, DESTINATION, DESTINATION_KIND, ROUTING_KEY, ARGUMENTS],
        destructive=True,
        offered=lambda _: False,
    ),
    Action(
        "delete-retained",
        "Delete retained messages",
        delete_retained,
        "Permanently delete the retained MQTT messages that match. Subscribers receive an empty message for each.",
        [FILTER, HOST],
        count=count_retained,
        destructive=True,
        offered=lambda _: False,
    ),
    Action(
        "close-connection",
        "Close connection",
        close_connections,
        "Its exclusive queues are erased. Its unacknowledged messages are requeued, unless it is a Python worker, "
        "which reconnects and keeps them. To take a job from such a worker, stop the worker.",
        [CONNECTION, USER, REASON],
        subject=describe_connection,
        destructive=True,
        offered=lambda _: False,
    ),
)
"""The console actions that delete or close objects of a Store, such as an exchange or a connection.

The rows of the Store's tables link to them.
"""
