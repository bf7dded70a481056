"""What this node knows about each peer's declarations, such as its publishers and subscriptions.

It also tracks which of this node's own declarations the peer has been sent.
"""

from collections import deque
from dataclasses import dataclass
from math import inf

from forebay.protocols.conduit.declarations.declared_qos import DeclaredQos
from forebay.protocols.conduit.session.peer import Peer
from forebay.protocols.conduit.wire.messages import (
    PERIODIC,
    BindingDeclaration,
    Declaration,
    ForgetResource,
    ForgetSelection,
    ForgetSubscriber,
    ForgetToken,
    Period,
    ResourceDeclaration,
    SelectionDeclaration,
    SubscriberDeclaration,
    SubscriptionMode,
    TokenDeclaration,
)

PUSHING = frozenset({SubscriptionMode.PUSH, SubscriptionMode.PUSH_AND_PULL})
"""The subscription modes in which the publisher sends each sample as soon as it is written."""
PULLING = frozenset({SubscriptionMode.PULL, SubscriptionMode.PERIODIC_PULL, SubscriptionMode.PUSH_AND_PULL})
"""Modes in which samples are buffered until they are pulled."""

SUBSCRIPTION_COMMITS = 128
"""The lowest transaction ID that this node uses when it declares a subscription to a peer.

Lower IDs are reserved for the transactions that define resources.
"""
LATE_COMMIT = 2 * SUBSCRIPTION_COMMITS - 1
"""The transaction ID of an unsolicited reply that refuses a peer's earlier subscriber or publisher.

Such a reply belongs to no open transaction. Its resource ID identifies the refused declaration.
"""
OFFER_COMMIT = LATE_COMMIT - 1
"""The transaction ID for the declarations that are sent to a single peer on demand (see `Offer`).

Since all of them share this ID, the peer's replies are matched to them by order.
"""
BARRIER = 0
"""The dummy resource ID of an empty transaction, which a node sends to a peer only to get a reply.

The reply shows that the peer's earlier declarations have arrived. This value has a second use when this node owes such
a reply. The reply is not in the declaration log, so it waits to be sent under this dummy serial number.
"""


@dataclass(slots=True, eq=False)
class Offer:
    """A declaration that was sent to one peer only, and whether that peer has answered it."""

    declaration: ResourceDeclaration | SubscriberDeclaration
    answered: bool = False
    overdue: bool = False
    """Whether the peer has failed to answer this declaration in time. Publishers then stop waiting for it."""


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
        """The time at which the peer declared this subscription. A periodic delivery schedule counts from then."""
        self.kept: deque[tuple[int, bytes]] = deque(maxlen=max_kept)
        """The samples buffered for a pull or periodic subscription, as pairs of resource ID and payload."""
        self.history = history
        """How many past samples of each matching resource the peer asked to be sent when it subscribed."""
        self.durable = False
        """Whether the peer stores the samples before it acknowledges them."""
        self.replaced_at = -inf
        """The time at which another durable subscription to the same URI pattern last appeared.

        That subscription may be a replacement for this one.
        """
        self.peer_local = False
        """Whether the subscription's resource ID has a URI that is valid for this peer only.

        That is the case if other nodes use the ID for a different URI, or if the peer is a device that has defined the
        ID.
        """
        self.catching_up = False
        """Whether this node is still replaying the past samples that the subscription asked for."""
        self.replayed = False
        """Whether the retained samples have been sent to this subscription.

        From then on, any live sample that is not sent to it counts as lost.
        """
        self.asked: int | None = None
        """Number of samples that the peer has asked to pull, while they wait for the next delivery period."""

    @property
    def pushed(self) -> bool:
        """Whether this subscription is in a push mode, in which each sample is sent as soon as it is published."""
        return self.mode in PUSHING

    @property
    def has_own_uri(self) -> bool:
        """Whether the subscription's numeric ID is a selection, or has a meaning specific to its peer.

        Its URI then comes from that peer's declarations, and not from the resource table that all nodes share.
        """
        return self.peer_local or self.rid < 0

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
        "knows_selections",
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
        "was_forbidden",
        "withheld",
    )

    def __init__(self, peer: Peer, *, gives_history: bool, knows_selections: bool = False) -> None:  # noqa: PLR0915 (one per field)
        self.peer = peer
        self.gives_history = gives_history
        """Whether the peer can replay retained samples to new subscribers.

        Local subscriptions that request a replay get no live samples from this peer until it has finished.
        """
        self.knows_selections = knows_selections
        self.opened: set[int] = set()
        """The resource IDs for which this peer has finished replaying past samples to local subscribers."""
        self.resources: set[int] = set()
        self.publishers: dict[int, DeclaredQos] = {}
        self.subscriptions: dict[int, RemoteSubscription] = {}
        self.ids: dict[int, str] = {}
        """The URI or pattern of each numeric ID whose meaning is specific to this peer.

        These are its selections (IDs for patterns), its bindings (aliases), and resource IDs that mean another URI on
        other nodes. For a device, all resource IDs that it has defined are included.
        """
        self.tokens: dict[int, str] = {}
        """URIs of the peer's liveliness tokens, by number."""
        self.tokens_hidden = True
        """Whether the application is notified that this peer's liveliness tokens are absent.

        That is the case while samples would not reach the peer.
        """
        self.globals: set[int] = set()
        """The IDs of the peer's selections and bindings that it has declared as valid for all nodes."""
        self.pending: list[Declaration] = []
        """The declarations in the peer's open transaction. They take effect when the peer commits it."""
        self.overflowed = False
        """Whether the current transaction exceeded the size limit."""
        self.cursor = 0
        """The serial number of the last of this node's declarations that was sent to this peer, or skipped.

        A declaration is skipped if it is irrelevant to the peer.
        """
        self.caught_up = False
        """Whether the peer has acknowledged the declarations that existed when its session started."""
        self.unconfirmed: set[int] = set()
        """The resource IDs that this node defined without waiting for this peer, because it did not answer.

        The peer does not know yet which URIs they stand for.
        """
        self.withheld: dict[int, Declaration] = {}
        """The declarations that are delayed until the peer has been sent all others, by serial number.

        These are liveliness tokens, which must follow the subscriptions. There may also be one reply that tells the
        peer that it has been sent all declarations.
        """
        self.synchronized: bool | None = None
        """Whether the peer has confirmed that it has sent this node all of its declarations.

        It is None until this node has asked for that confirmation.
        """
        self.commits: dict[int, int] = {}
        """The subscriptions that this node has declared to the peer, and that await its reply.

        Each entry maps the ID of the declaring transaction to the subscribed resource ID, or to `BARRIER` for an empty
        transaction.
        """
        self.offers: deque[Offer] = deque()
        """The declarations that were sent to just this peer and still await its reply, oldest first."""
        self.defined: dict[int, str] = {}
        """The URIs of the resource definitions that were sent to this peer individually."""
        self.awaited: dict[int, Offer] = {}
        """The resource definitions that were sent to this peer and still await its reply, by resource ID.

        Until it replies, the peer may not know which URIs those IDs stand for.
        """
        self.refused: set[int] = set()
        """IDs of the resources whose definitions the peer has refused."""
        self.declared_rids: set[int] = set()
        """The IDs of the local resources whose definitions this peer has been sent.

        This is needed for peers that receive only some of this node's declarations.
        """
        self.subscribed: set[int] = set()
        """If the peer runs zhe, the resource IDs for which this node has sent it a subscription."""
        self.unwanted: dict[int, str] = {}
        """The resources that this peer may publish, but for which this node has no subscriber.

        The dictionary maps each resource ID to its URI. It is used only for peers that run zhe, a C library for small
        devices.
        """
        self.told: set[tuple[type, int]] = set()
        """The declarations that this peer has been sent, if it is a device with limited permissions.

        The device receives a withdrawal only if it has received the declaration.
        """
        self.was_forbidden = False
        """For a device, whether one of its declarations was refused because it is outside of its rights."""
        self._commits = 0

    def holds_back(self, rid: int, history: int) -> bool:
        """Return whether a local subscription must skip this peer's live samples, because it awaits a replay.

        `rid` is the subscription's resource ID, and `history` the number of retained samples that it has requested.
        """
        return bool(history) and self.gives_history and rid not in self.opened

    def __len__(self) -> int:
        return len(self.resources) + len(self.publishers) + len(self.subscriptions) + len(self.ids) + len(self.tokens)

    def commit(self, rid: int) -> int:
        """Allocate a transaction ID for telling this peer that the node subscribes to the resource `rid`.

        Return the ID, by which the peer's reply is recognized.
        """
        commit_id = SUBSCRIPTION_COMMITS + self._commits % (OFFER_COMMIT - SUBSCRIPTION_COMMITS)
        self._commits += 1
        self.commits[commit_id] = rid
        return commit_id


def withdrawal_of(declaration: Declaration) -> tuple[type, int]:
    """Return the message type and the ID with which a declaration is withdrawn.

    Raises `TypeError` for other kinds than a resource, selection, binding, subscriber or liveliness token.
    """
    match declaration:
        case ResourceDeclaration(rid=rid):
            return ForgetResource, rid
        case SelectionDeclaration(sid=sid) | BindingDeclaration(new=sid):
            return ForgetSelection, sid
        case SubscriberDeclaration(rid=rid):
            return ForgetSubscriber, rid
        case TokenDeclaration(token=token):
            return ForgetToken, token
        case _:
            raise TypeError(f"a device is never sent a {type(declaration).__name__}")
