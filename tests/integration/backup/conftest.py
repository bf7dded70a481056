"""The fixtures that run Stores, Outfeeds and peers."""

from integration.outfeed_service.conftest import make_outfeed, peer, recording_peer, redis
from integration.store_service.conftest import make_store
from support.peers.cloud_fixtures import azure_server, cloud, google_server

__all__ = ["azure_server", "cloud", "google_server", "make_outfeed", "make_store", "peer", "recording_peer", "redis"]
