"""Attributes damage to the queue that has suffered it."""

from forebay.store.backing.queue_directory import uid_of
from forebay.store.queueing.hub import QueueHub


def loss_subject(hub: QueueHub, directory: str) -> tuple[str, str]:
    """Return the name and the kind of a loss in an index directory. A detached queue is named by its ID."""
    uid = uid_of(directory)
    if (spec := hub.spec_of(uid)) is None:
        return uid, ""
    if uid in hub.unmanaged:
        return spec.name, ""
    return spec.resource_name or spec.name, "StoreQueue"
