"""Console page for a Store. It shows totals over all queues, memory and disk usage, and replicas."""

from collections.abc import Iterator

from forebay.client.store.client import Store
from forebay.client.store.tables import USAGE_COLUMNS, usage_rows
from forebay.console.kind import Kind
from forebay.console.kinds.detached import observe_detached
from forebay.console.kinds.exchanges import list_bindings, list_client_events, list_connections, list_exchanges
from forebay.console.kinds.mqtt import MQTT_ACTIONS
from forebay.console.kinds.queue import PUBLISH, QUEUE, queue_item
from forebay.console.kinds.repairs import REPAIR_ACTIONS
from forebay.console.metrics import Metric
from forebay.console.model import Item, Snapshot, totals
from forebay.console.session import Session
from forebay.console.widgets import Badge, Cell, Number, Section, Table
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.runtime.monitoring.status_page import Health


async def observe(session: Session) -> list[Item]:
    """Fetch a Store's status, and return the display state of the Store and its queues.

    The result also covers the data that is kept for removed queues.
    """
    client = session.client(Store)
    status = await session.attempt(client.status())
    listed = await session.attempt(client.queues())
    queues = [queue_item(session.service, queue) for queue in listed or ()]
    values = {} if listed is None else totals(queues, QUEUE.metrics) | {"queues": len(queues)}
    if status:
        values |= usage(status)
    own = Item(session.service, Health.OK, "running", values, status)
    return [own, *queues, *await observe_detached(session)]


def usage(status: pb.GetStoreResponse) -> dict[str, float]:
    """Return a Store's memory and disk usage by metric key.

    Resident memory and its limit are omitted if the Store reports no limit, as when it shares its process with other
    services.
    """
    disk = status.live_bytes + status.garbage_bytes + status.index_bytes
    resident = {"resident": status.resident_bytes, "limit": status.resident_limit} if status.resident_limit else {}
    return {"memory": status.memory_bytes, "disk": disk, **resident}


def facts(item: Item) -> dict[str, Cell]:
    """Return the details for a Store's page: its free and used disk space."""
    return {
        "Free disk space": Number(item.data.disk_free, "bytes"),
        "Bodies in the message store": item.data.messages,
        "Size of those bodies": Number(item.data.live_bytes, "bytes"),
        "Queue indexes, with small bodies": Number(item.data.index_bytes, "bytes"),
        "Space to be reclaimed": Number(item.data.garbage_bytes, "bytes"),
    }


def tables(item: Item, snapshot: Snapshot) -> Iterator[Section]:
    """Yield the tables of a Store's page: its replicas if it has mirrors, and the usage of its configured limits."""
    if members := [*item.data.members] if item.data else []:
        pods = [pod.name for pod in item.resource.pods] if item.resource else []
        rows: list[list[Cell]] = [
            [name, "primary" if name == members[0] else "mirror", _sync_state(name in members)]
            for name in dict.fromkeys([*members, *pods])
        ]
        yield Table("Replicas", ["Pod", "Role", "State"], rows)
    if item.data and (used := usage_rows(item.data)):
        yield Table("Limits", USAGE_COLUMNS, used)


def _sync_state(in_sync: bool) -> Badge:
    return Badge("in sync", Health.OK) if in_sync else Badge("not in sync", Health.FAILED)


STORE = Kind(
    "Store",
    "Stores",
    metrics=(
        Metric("queues", "Queues"),
        *(metric for metric in QUEUE.metrics if metric.listed),
        Metric("resident", "Resident memory", "Memory", "bytes", listed=False),
        Metric("limit", "Memory limit", "Memory", "bytes", listed=False),
        Metric("memory", "Messages in memory", "Memory", "bytes", listed=False),
        Metric("disk", "On disk", "Disk", "bytes", listed=False),
    ),
    summary=("published",),
    observe=observe,
    facts=facts,
    tables=tables,
    queries=(list_connections, list_client_events, list_exchanges, list_bindings),
    actions=(PUBLISH, *MQTT_ACTIONS, *REPAIR_ACTIONS),
)
