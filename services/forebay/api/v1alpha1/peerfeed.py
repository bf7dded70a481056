"""The Peerfeed resource: an NNTP peer of an Outfeed, with its article filters and connection settings."""

from typing import Any, ClassVar, Literal

from forebay.api.model import Items, Model
from forebay.api.rules import Distinct, ExactlyOne, Immutable, NotEqual, Rule, Transition
from forebay.api.v1alpha1.metadata import Reference, Resource
from forebay.api.v1alpha1.peer_settings import PEER_SETTINGS_RULES, HashRange, Host, PathIdentity, PeerSettings
from forebay.api.values import Flag


class PeerIdentity(Model):
    """Fields that identify a peer and cannot be inherited from the Outfeed's defaults."""

    outfeed_ref: Reference
    """Outfeed that feeds this peer."""
    hosts: Items[Host] = ()
    """Host names or IP addresses of the peer, tried in order."""
    target: Reference | None = None
    """Another Outfeed to use as the peer, through its NNTP listener."""
    path_identity: Items[PathIdentity] = ()
    """Names that the peer adds to the Path header. Articles that it has already relayed are not sent."""
    hashfeed: HashRange | None = None
    """Share of articles to send, selected by message-id hash, so that several peers can split a feed.

    If omitted, all articles are sent.
    """
    pause: Flag = False
    """Whether the feed is paused. No connections are opened, and articles accumulate in the backlog."""


class PeerfeedSpec(PeerSettings, PeerIdentity):
    """Desired state of a Peerfeed."""

    rules: ClassVar[tuple[Rule, ...]] = (
        ExactlyOne(("hosts", "target")),
        NotEqual("target.name", "outfeedRef.name"),
        Distinct("pathIdentity"),
        *PEER_SETTINGS_RULES,
    )
    transitions: ClassVar[tuple[Transition, ...]] = (Immutable("outfeedRef", "its backlog belongs to that Outfeed"),)


class Peerfeed(Resource):
    """An NNTP peer that an Outfeed sends articles to."""

    parents: ClassVar[dict[str, str]] = {"outfeedRef": "Outfeed", "target": "Outfeed"}

    kind: Literal["Peerfeed"] = "Peerfeed"
    """Kind of the resource."""
    spec: PeerfeedSpec
    """Desired state of the resource."""

    def manifest(self) -> dict[str, Any]:
        """Return the resource as JSON-compatible data. Unset spec fields are omitted so that they can be inherited."""
        return {**super().manifest(), "spec": self.spec.given()}
