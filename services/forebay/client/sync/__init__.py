"""Blocking, thread-safe clients for all five services, for programs that do not use asyncio."""

# A program of the Store need not load the other protocols.
__lazy_modules__ = ["forebay.client.sync.announcer", "forebay.client.sync.conduit", "forebay.client.sync.router"]

from forebay.client.sync.announcer import SyncAnnouncerClient
from forebay.client.sync.conduit import (
    SyncAttachment,
    SyncConduitClient,
    SyncDurableConsumer,
    SyncPublisher,
    SyncResponder,
    SyncSubscription,
)
from forebay.client.sync.outfeed import SyncOutfeedClient
from forebay.client.sync.router import SyncProcess, SyncThread
from forebay.client.sync.store import SyncConsumer, SyncDelivery, SyncStore
from forebay.client.sync.worker import SyncWorker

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
