"""Per-peer declaration state: what the peer has declared, and how much of this node's log it has been sent."""

from __future__ import annotations

from collections import deque
from dataclasses import dataclass
from math import inf
from typing import TYPE_CHECKING

from forebay.protocols.conduit.wire.messages import PERIODIC, Period, SubscriptionMode

if TYPE_CHECKING:
    from forebay.protocols.conduit.declarations.declared_qos import DeclaredQos
    from forebay.protocols.conduit.session.peer import Peer
    from forebay.protocols.conduit.wire.messages import Declaration, ResourceDeclaration, SubscriberDeclaration

PUSHING = frozenset({SubscriptionMode.PUSH, SubscriptionMode.PUSH_AND_PULL})
"""Modes in which samples are sent as they are written."""
PULLING = frozenset({SubscriptionMode.PULL, SubscriptionMode.PERIODIC_PULL, SubscriptionMode.PUSH_AND_PULL})
"""Modes in which samples are buffered until they are pulled."""

SUBSCRIPTION_COMMITS = 128
"""First commit ID used for subscriptions. Lower IDs are used for resource definitions."""
LATE_COMMIT = 2 * SUBSCRIPTION_COMMITS - 1
"""Reserved commit ID for a result that revokes an accepted subscription, identified by the result's resource."""
OFFER_COMMIT = LATE_COMMIT - 1
"""Commit ID of all offers. Their replies are matched by order."""
BARRIER = 0
"""Stands in for the resource ID or serial of an empty transaction, which has neither."""


@dataclass(slots=True, eq=False)
class Offer:
    """A declaration that was sent to one peer because it concerns that peer."""

    declaration: ResourceDeclaration | SubscriberDeclaration
    answered: bool = False
    overdue: bool = False
    """Whether publishers have stopped waiting for the reply."""


class RemoteSubscription:
    """A peer's subscription and the samples buffered for it."""

    __slots__ = (
        "asked",
        "catching_up",
        "durable",
        "history",
        "kept",
        "mode",
        "peer",
        "peer_local",
        "period",
        "qos",
        "replaced_at",
        "replayed",
        "rid",
        "since",
    )

    def __init__(
        self,
        peer: Peer,
        rid: int,
        mode: int,
        period: Period | None,
        qos: DeclaredQos,
        since: float,
        max_kept: int,
        history: int,
    ) -> None:
        self.peer = peer
        self.rid = rid
        self.mode = mode
        self.period = period if mode in PERIODIC else None
        self.qos = qos
        self.since = since
        """Time of the declaration, from which the period counts."""
        self.kept: deque[tuple[int, bytes]] = deque(maxlen=max_kept)
        """Buffered pairs of resource ID and payload."""
        self.history = history
        """Number of recent samples per resource requested on subscribing."""
        self.durable = False
        """Whether the peer stores the samples before it acknowledges them."""
        self.replaced_at = -inf
        """Time at which another durable subscription with the same pattern was last declared."""
        self.peer_local = False
        """Whether the ID has a different meaning for this peer than for others."""
        self.catching_up = False
        """Whether the history replay is still in progress."""
        self.replayed = False
        """Whether the retained samples were sent, so that any later sample that skips it leaves a gap."""
        self.asked: int | None = None
        """Number of samples requested by a pull that is waiting for the periodic window."""

    @property
    def pushed(self) -> bool:
        """Whether samples are sent as they are written."""
        return self.mode in PUSHING

    @property
    def keeps(self) -> bool:
        """Whether samples are buffered for this subscription."""
        return self.mode != SubscriptionMode.PUSH


class PeerDeclarations:
    """The declarations of one peer, stored together so that they can be removed without a global scan."""

    __slots__ = (
        "_commits",
        "awaited",
        "caught_up",
        "commits",
        "cursor",
        "declared_rids",
        "defined",
        "gives_history",
        "globals",
        "ids",
        "offers",
        "opened",
        "overflowed",
        "peer",
        "pending",
        "publishers",
        "refused",
        "resources",
        "subscribed",
        "subscriptions",
        "synchronized",
        "tokens",
        "tokens_hidden",
        "told",
        "unconfirmed",
        "unwanted",
        "withheld",
    )

    def __init__(self, peer: Peer, *, gives_history: bool) -> None:
        self.peer = peer
        self.gives_history = gives_history
        """Whether the peer supports history. Local subscriptions that request it get no live samples before it."""
        self.opened: set[int] = set()
        """Resource IDs of the local subscriptions that have received this peer's history."""
        self.resources: set[int] = set()
        self.publishers: dict[int, DeclaredQos] = {}
        self.subscriptions: dict[int, RemoteSubscription] = {}
        self.ids: dict[int, str] = {}
        """URIs of the peer's selections, bindings and peer-local resource IDs."""
        self.tokens: dict[int, str] = {}
        """URIs of the peer's liveliness tokens, by number."""
        self.tokens_hidden = True
        """Whether the tokens are withheld from the application, because samples would not reach the peer now."""
        self.globals: set[int] = set()
        """The entries of `ids` that are valid for all nodes."""
        self.pending: list[Declaration] = []
        """Declarations waiting for a commit."""
        self.overflowed = False
        """Whether the current transaction exceeded the size limit."""
        self.cursor = 0
        """Serial of the last log entry sent to the peer."""
        self.caught_up = False
        """Whether the peer has acknowledged the declarations that existed when its session started."""
        self.unconfirmed: set[int] = set()
        """Resource IDs that this node defined while the peer did not answer. The peer cannot resolve them yet."""
        self.withheld: dict[int, Declaration] = {}
        """Tokens, by serial, and a barrier result that follow the rest of the log and all pending subscriptions."""
        self.synchronized: bool | None = None
        """Whether the peer has answered this node's barrier; None if none was sent."""
        self.commits: dict[int, int] = {}
        """Resource IDs of the subscription transactions awaiting the peer's reply, by commit ID."""
        self.offers: deque[Offer] = deque()
        """Offers that the peer has not answered, in order."""
        self.defined: dict[int, str] = {}
        """URIs of the resources that were offered."""
        self.awaited: dict[int, Offer] = {}
        """The unanswered offers of resources, by ID. The peer cannot resolve them yet."""
        self.refused: set[int] = set()
        """IDs of the offered resources that the peer has refused."""
        self.declared_rids: set[int] = set()
        """IDs of all local resources that were sent to a peer that does not get every declaration."""
        self.subscribed: set[int] = set()
        """IDs that this node has subscribed to at a zhe program."""
        self.unwanted: dict[int, str] = {}
        """URIs of the IDs that a zhe program may publish, and that this node does not subscribe to."""
        self.told: set[tuple[type, int]] = set()
        """For a device, the withdrawals that it may be sent, because it was sent their declarations."""
        self._commits = 0

    def holds_back(self, rid: int, history: int) -> bool:
        """Return whether a local subscription is still waiting for this peer's history."""
        return bool(history) and self.gives_history and rid not in self.opened

    def __len__(self) -> int:
        return len(self.resources) + len(self.publishers) + len(self.subscriptions) + len(self.ids) + len(self.tokens)

    def commit(self, rid: int) -> int:
        """Allocate a commit ID for a subscription transaction, cycling through the upper half of the range."""
        commit_id = SUBSCRIPTION_COMMITS + self._commits % (OFFER_COMMIT - SUBSCRIPTION_COMMITS)
        self._commits += 1
        self.commits[commit_id] = rid
        return commit_id
