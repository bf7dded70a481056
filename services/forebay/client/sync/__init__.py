"""Blocking, thread-safe clients for store and outfeed, for programs that do not use asyncio."""

from forebay.client.sync.outfeed import SyncOutfeedClient
from forebay.client.sync.store import SyncConsumer, SyncDelivery, SyncStore
from forebay.client.sync.worker import SyncWorker

__all__ = ["SyncConsumer", "SyncDelivery", "SyncOutfeedClient", "SyncStore", "SyncWorker"]
