"""Clients of the services, for asyncio programs."""

from typing import TYPE_CHECKING

from forebay.lazy_exports import late_names

if TYPE_CHECKING:
    from forebay.client.announcer import AnnouncerClient
    from forebay.client.config import ConfigClient
    from forebay.client.errors import (
        ArticleTooLargeError,
        ClientError,
        ClosedError,
        NotKeptError,
        ProtocolError,
        SettledError,
    )
    from forebay.client.lifecycle import LifecycleClient
    from forebay.client.outfeed.client import OutfeedClient
    from forebay.client.outfeed.offer_stream import Offering
    from forebay.client.settings import ConsumeSettings, OfferSettings, PublishSettings
    from forebay.client.store.client import Store, make_message
    from forebay.client.store.consumer import Consumption
    from forebay.client.store.delivery import Delivery
    from forebay.client.store.publisher import Publisher
    from forebay.client.tally import PublishTally, Tally
    from forebay.pb.outfeed.v1.outfeed_pb2 import DeadLetter, Outcome, PeerState, PeerStatus, Verdict
    from forebay.pb.store.v1.store_pb2 import Message, QueueState, QueueStatus

__all__ = [
    "AnnouncerClient",
    "ArticleTooLargeError",
    "ClientError",
    "ClosedError",
    "ConfigClient",
    "ConsumeSettings",
    "Consumption",
    "DeadLetter",
    "Delivery",
    "LifecycleClient",
    "Message",
    "NotKeptError",
    "OfferSettings",
    "Offering",
    "Outcome",
    "OutfeedClient",
    "PeerState",
    "PeerStatus",
    "ProtocolError",
    "PublishSettings",
    "PublishTally",
    "Publisher",
    "QueueState",
    "QueueStatus",
    "SettledError",
    "Store",
    "Tally",
    "Verdict",
    "make_message",
]

_HOMES = {
    "AnnouncerClient": ".announcer",
    "ArticleTooLargeError": ".errors",
    "ClientError": ".errors",
    "ClosedError": ".errors",
    "ConfigClient": ".config",
    "ConsumeSettings": ".settings",
    "Consumption": ".store.consumer",
    "DeadLetter": "forebay.pb.outfeed.v1.outfeed_pb2",
    "Delivery": ".store.delivery",
    "LifecycleClient": ".lifecycle",
    "Message": "forebay.pb.store.v1.store_pb2",
    "NotKeptError": ".errors",
    "OfferSettings": ".settings",
    "Offering": ".outfeed.offer_stream",
    "Outcome": "forebay.pb.outfeed.v1.outfeed_pb2",
    "OutfeedClient": ".outfeed.client",
    "PeerState": "forebay.pb.outfeed.v1.outfeed_pb2",
    "PeerStatus": "forebay.pb.outfeed.v1.outfeed_pb2",
    "ProtocolError": ".errors",
    "PublishSettings": ".settings",
    "PublishTally": ".tally",
    "Publisher": ".store.publisher",
    "QueueState": "forebay.pb.store.v1.store_pb2",
    "QueueStatus": "forebay.pb.store.v1.store_pb2",
    "SettledError": ".errors",
    "Store": ".store.client",
    "Tally": ".tally",
    "Verdict": "forebay.pb.outfeed.v1.outfeed_pb2",
    "make_message": ".store.client",
}


if not TYPE_CHECKING:  # a checker of types shall miss no wrong name
    # A node of conduit at the edge needs no gRPC.
    __getattr__ = late_names(__name__, _HOMES)


def __dir__() -> list[str]:
    return __all__
