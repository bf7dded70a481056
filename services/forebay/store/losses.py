"""Finds the queue that damaged or missing files belong to, so that the loss is reported for it."""

from forebay.lifecycle.catalog import CatalogEntry
from forebay.lifecycle.report import DetachedDataReport
from forebay.store.backing.queue_directory import queue_path, uid_of
from forebay.store.queueing.hub import QueueHub


def loss_subject(hub: QueueHub, directory: str) -> tuple[str, str]:
    """Return the queue name and resource kind to report for damage in an index directory.

    Data that no queue uses any more is named by its ID.
    """
    uid = uid_of(directory)
    if (spec := hub.spec_of(uid)) is None:
        return uid, ""
    if uid in hub.unmanaged:
        return spec.name, ""
    return spec.resource_name or spec.name, "StoreQueue"


def report_vanished_queues(hub: QueueHub, report: DetachedDataReport) -> None:
    """Report data loss for the durable queues whose directories were found missing at startup.

    Queues that `report` already lists as missing are skipped.
    """
    for uid in sorted(hub.storage.vanished - report.missing_ids):
        spec = hub.spec_of(uid)
        if spec is None or spec.durable:
            name, kind = loss_subject(hub, queue_path(uid))
            report.missing(CatalogEntry(uid, name), kind)
