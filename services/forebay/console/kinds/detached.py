"""Console pages for detached data: the messages kept for a queue or peer that is no longer configured."""

from forebay.client.lifecycle import LifecycleClient
from forebay.console.forms import Field
from forebay.console.kind import Action, Call, Caution, Kind
from forebay.console.metrics import Metric
from forebay.console.model import Item
from forebay.console.session import Session
from forebay.console.source import SEPARATOR
from forebay.console.widgets import Cell, Code
from forebay.runtime.monitoring.status_page import Health

TARGET = Field("target", "Queue or peer", "Default: the former name.")
SWAP = Field(
    "swap", "Swap", "Like --swap: detach the messages that the target holds in exchange.", choices=("no", "yes")
)


async def observe_detached(session: Session) -> list[Item]:
    """Fetch the data that a Store or an Outfeed still keeps for removed queues or peers, for display."""
    items = []
    for data in await session.attempt(session.client(LifecycleClient).detached()) or ():
        values = {"retention": data.retention_left.ToSeconds()} | ({} if data.error else {"messages": data.messages})
        ref = session.service.part(DETACHED.name, data.id)
        item = Item(ref, Health.IDLE, "retained", values, data, label=data.name or data.id)
        if data.error:
            item.report(Health.FAILED, "Unreadable", data.error, "Check the disk, or purge the data.")
        items.append(item)
    return items


def facts(item: Item) -> dict[str, Cell]:
    """Return the details to show for the retained data of a removed queue or peer.

    They are its ID, its former kind, and whether a new resource of the same name would take the data over.
    """
    adoptable = "yes" if item.data.adoptable else "no; reattach it"
    return {"ID": Code(item.data.id), "Former kind": item.data.kind, "Adopted if its name returns": adoptable}


async def reattach(call: Call) -> str:
    """Give the kept messages of a removed queue or peer to the queue or peer that the form names."""
    target = call.form.text(TARGET)
    swap = call.form.text(SWAP) == "yes"
    response = await call.session.client(LifecycleClient).reattach(_data_id(call.item), target, swap=swap)
    subject = f"{response.data.kind} {target or response.data.name}"
    if response.attached:
        return f"{subject} now serves the data."
    return Caution(
        f"{subject} does not exist. It adopts the data when it is applied. If you have mistyped it, reattach again."
    )


async def purge(call: Call) -> str:
    """Permanently delete the messages that were kept for a removed queue or peer."""
    data = await call.session.client(LifecycleClient).purge(_data_id(call.item))
    return f"Deleted the detached data of {call.item.label}. Messages: {data.messages:,}."


def _data_id(item: Item) -> str:
    return item.ref.name.partition(SEPARATOR)[2]


DETACHED = Kind(
    "DetachedData",
    "Detached data",
    metrics=(Metric("messages", "Messages"), Metric("retention", "Purged in", unit="seconds")),
    owners=("Store", "Outfeed"),
    facts=facts,
    actions=(
        Action(
            "reattach",
            "Reattach",
            reattach,
            "Attach this data to a queue or peer. Nothing is deleted.",
            [TARGET, SWAP],
            removes_item=True,
        ),
        Action("purge", "Purge", purge, "Delete this data permanently.", destructive=True),
    ),
    in_topology=False,
)
