"""Blocking, thread-safe clients for all five services, for programs that do not use asyncio."""

from typing import TYPE_CHECKING

from forebay.client.sync.outfeed import SyncOutfeedClient
from forebay.client.sync.store import SyncConsumer, SyncDelivery, SyncStore
from forebay.client.sync.worker import SyncWorker
from forebay.common.lazy_exports import lazy_exports

if TYPE_CHECKING:
    from forebay.client.sync.announcer import SyncAnnouncerClient
    from forebay.client.sync.conduit import (
        SyncAttachment,
        SyncConduitClient,
        SyncDurableConsumer,
        SyncPublisher,
        SyncResponder,
        SyncSubscription,
    )
    from forebay.client.sync.router import SyncProcess, SyncThread
else:
    # Lazy, so that a program of the Store does not load the other protocols.
    _MODULES = {
        "SyncAnnouncerClient": ".announcer",
        "SyncAttachment": ".conduit",
        "SyncConduitClient": ".conduit",
        "SyncDurableConsumer": ".conduit",
        "SyncPublisher": ".conduit",
        "SyncResponder": ".conduit",
        "SyncSubscription": ".conduit",
        "SyncProcess": ".router",
        "SyncThread": ".router",
    }
    __getattr__ = lazy_exports(__name__, _MODULES)

__all__ = [
    "SyncAnnouncerClient",
    "SyncAttachment",
    "SyncConduitClient",
    "SyncConsumer",
    "SyncDelivery",
    "SyncDurableConsumer",
    "SyncOutfeedClient",
    "SyncProcess",
    "SyncPublisher",
    "SyncResponder",
    "SyncStore",
    "SyncSubscription",
    "SyncThread",
    "SyncWorker",
]
