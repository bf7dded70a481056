"""Console actions that list a Store's MQTT sessions and retained messages, and delete a session.

Each list has its own page with a filter. A fleet of devices has too many entries for one table, so the Store does the
filtering.
"""

from forebay.client.store import tables
from forebay.client.store.client import Store
from forebay.console.forms import Field
from forebay.console.kind import Action, Call
from forebay.console.kinds.exchanges import listing_table
from forebay.console.model import Item
from forebay.console.widgets import Table

ONLY_CLIENT_ID = Field("client_id", "Client ID", "Default: all sessions.", keeps_spaces=True)
FILTER = Field("filter", "Topic filter", "For example plant/+/state. Default: all topics.")
CLIENT_ID = Field("client_id", "Client ID", required=True, keeps_spaces=True)
USER = Field("user", "User", "Required if several sessions have the client ID.")


def serves_mqtt(item: Item) -> bool:
    """Return whether a Store has an MQTT listener, or may have one because its spec is unknown."""
    resource = item.resource
    return not resource or any(resource.value("listeners", name) is not None for name in ("mqtt", "mqtts", "ws", "wss"))


async def list_sessions(call: Call) -> list[Table]:
    """List all sessions, or those with a client ID."""
    listing = call.session.client(Store).sessions(call.form.text(ONLY_CLIENT_ID))
    return [await listing_table("Sessions", listing, tables.SESSION_COLUMNS, tables.session_row)]


async def list_retained(call: Call) -> list[Table]:
    """List the retained messages that match a filter."""
    listing = call.session.client(Store).retained(call.form.text(FILTER))
    return [await listing_table("Topics", listing, tables.RETAINED_COLUMNS, tables.retained_row, call.session.service)]


async def delete_session(call: Call) -> str:
    """Delete the MQTT sessions that match the form's client ID and, if one is entered, its user.

    The Store refuses this if several sessions have the client ID and no user is entered.
    """
    store = call.session.client(Store)
    return tables.deletion_summary(await store.delete_session(call.form.text(CLIENT_ID), user=call.form.text(USER)))


MQTT_ACTIONS = (
    Action(
        "sessions",
        "MQTT sessions",
        list_sessions,
        "The sessions of connected and absent clients, oldest first.",
        [ONLY_CLIENT_ID],
        read_only=True,
        offered=serves_mqtt,
    ),
    Action(
        "retained",
        "Retained messages",
        list_retained,
        "The form behind each Delete link also accepts a filter.",
        [FILTER],
        read_only=True,
        offered=serves_mqtt,
    ),
    Action(
        "delete-session",
        "Delete session",
        delete_session,
        "Disconnect an MQTT client, and permanently delete its subscriptions and pending messages. Queues are not "
        "affected, and the client may connect again.",
        [CLIENT_ID, USER],
        destructive=True,
        offered=serves_mqtt,
    ),
)
