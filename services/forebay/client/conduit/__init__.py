"""An embedded conduit node for asyncio programs. It needs neither a running service nor gRPC."""

from forebay.client.conduit.declaration import Declaration
from forebay.client.conduit.errors import ExpiredError, NodeClosedError, ResourceRefusedError, SpillFullError
from forebay.client.conduit.node import Node
from forebay.client.conduit.publisher import Publisher
from forebay.client.conduit.settings import ConduitNodeSettings
from forebay.client.conduit.subscription import Subscription
from forebay.protocols.conduit.errors import (
    ConduitError,
    InvalidUriError,
    NotAgreedError,
    SamplesLostError,
    SampleTooLargeError,
    SettingError,
    TooManyQueriesError,
    UnknownDeclarationError,
    UnknownPeerError,
    UnknownPublisherError,
    WindowFullError,
)
from forebay.protocols.conduit.reliability.publisher import Congestion
from forebay.protocols.conduit.reliability.receipts import DeliveryLoss
from forebay.protocols.conduit.reliability.settings import ConduitSettings
from forebay.protocols.conduit.subscribers import Delivery
from forebay.protocols.conduit.wire.properties import Durability

__all__ = [
    "ConduitError",
    "ConduitNodeSettings",
    "ConduitSettings",
    "Congestion",
    "Declaration",
    "Delivery",
    "DeliveryLoss",
    "Durability",
    "ExpiredError",
    "InvalidUriError",
    "Node",
    "NodeClosedError",
    "NotAgreedError",
    "Publisher",
    "ResourceRefusedError",
    "SampleTooLargeError",
    "SamplesLostError",
    "SettingError",
    "SpillFullError",
    "Subscription",
    "TooManyQueriesError",
    "UnknownDeclarationError",
    "UnknownPeerError",
    "UnknownPublisherError",
    "WindowFullError",
]
