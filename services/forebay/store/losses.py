"""Attributes damage to the queue that has suffered it."""

from forebay.lifecycle.catalog import CatalogEntry
from forebay.lifecycle.report import DetachedDataReport
from forebay.store.backing.queue_directory import queue_path, uid_of
from forebay.store.queueing.hub import QueueHub


def loss_subject(hub: QueueHub, directory: str) -> tuple[str, str]:
    """Return the name and the kind of a loss in an index directory. A detached queue is named by its ID."""
    uid = uid_of(directory)
    if (spec := hub.spec_of(uid)) is None:
        return uid, ""
    if uid in hub.unmanaged:
        return spec.name, ""
    return spec.resource_name or spec.name, "StoreQueue"


def report_vanished_queues(hub: QueueHub, report: DetachedDataReport) -> None:
    """Report the durable queues that have vanished, unless the catalog or their definition has revealed it."""
    for uid in sorted(hub.storage.vanished - report.missing_ids):
        spec = hub.spec_of(uid)
        if spec is None or spec.durable:
            name, kind = loss_subject(hub, queue_path(uid))
            report.missing(CatalogEntry(uid, name), kind)
