"""The ConduitNode resource: publish/subscribe nodes that exchange samples with peers over lossy networks."""

from datetime import timedelta
from enum import StrEnum
from typing import Annotated, ClassVar, Literal

from pydantic import Field

from forebay.api.model import Items, Model, default_of
from forebay.api.rules import (
    AtMostOne,
    ClusterRule,
    Distinct,
    ExactlyOne,
    NotAbove,
    RequiredWhen,
    Rule,
    SetOnce,
    Transition,
)
from forebay.api.v1alpha1.conduits import (
    Conduit,
    ConduitListeners,
    Extras,
    PeerConduit,
    SequenceNumberWidth,
    UnicastConduit,
)
from forebay.api.v1alpha1.metadata import Reference, Resource, SecretReference, ServiceMetadata
from forebay.api.v1alpha1.service import (
    Access,
    ClientName,
    ServerTls,
)
from forebay.api.v1alpha1.workload import CLIENT_SERVICE_RULES, ServiceOptions, ServiceSpec, SourceRange, memory_set_by
from forebay.api.values import Duration, Flag, Integer, Size, Text
from forebay.common.sizes import GIBIBYTE, MEBIBYTE

MAX_REPLICAS = 16
"""Maximum number of replicas of one ConduitNode, which form a full mesh."""
MAX_CONDUITS = 32
MAX_KEYS = 8
MAX_DEVICE_RULES = 64
MAX_DEVICE_PATTERNS = 16
MAX_DEVICE_NETWORKS = 32
DEVICE_NAME = "[A-Za-z0-9_-]{1,16}"
"""Regular expression for a device name. The name is also the device's peer ID, so it is limited to 16 bytes."""
PLACEHOLDER = "{device}"
_PORT = "[1-9][0-9]{0,3}|[1-5][0-9]{4}|6[0-4][0-9]{3}|65[0-4][0-9]{2}|655[0-2][0-9]|6553[0-5]"
_LETTERS = "A-Za-z0-9_?*-"
OwnPeerId = Annotated[
    str, Text(r"^([0-9a-f]{2}){1,15}$", "1 to 15 bytes as pairs of hexadecimal digits, e.g. 0a1b2c", max_length=30)
]
PeerAddress = Annotated[
    str,
    Text(
        rf"^(udp|tcp)/([0-9A-Za-z]([0-9A-Za-z._-]*[0-9A-Za-z])?|\[[0-9A-Fa-f]*:[0-9A-Fa-f:.]*:[0-9A-Fa-f.]*\]):({_PORT})$",
        "udp/HOST:PORT or tcp/HOST:PORT, e.g. udp/press.example.com:7448 or tcp/[2001:db8::7]:7448",
        max_length=300,
    ),
]
ResourceUri = Annotated[
    str,
    Text(
        rf"^(\*\*([{_LETTERS}/]*[{_LETTERS}])?|/[{_LETTERS}/]*[{_LETTERS}])$",
        "a URI such as /plant/oven-1/temp: letters, digits, '_', '-' and '/', not ending with '/'; "
        "'?', '*' and '**' are wildcards",
        max_length=256,
    ),
]
_NAMED = r"([A-Za-z0-9_-]|[{]device[}])"
_WILDCARD = r"([?]+[*]{0,2}|[*]{1,2})"
_SEGMENT = rf"({_WILDCARD}|{_WILDCARD}?({_NAMED}{_WILDCARD}?)+)"
DevicePattern = Annotated[
    str,
    Text(
        rf"^(/{_SEGMENT}|[*][*]({_NAMED}{_WILDCARD}?)*)(/{_SEGMENT})*$",
        "a URI or pattern such as /plant/{device}/**: letters, digits, '_', '-' and single slashes, not ending with "
        "'/'; '?', '*' and '**' are wildcards",
        max_length=256,
    ),
]
DeviceName = Annotated[str, Text(f"^{DEVICE_NAME}$", "1 to 16 letters, digits, '_' and '-', e.g. ovens", max_length=16)]


class Scouting(Model):
    """Peer discovery, in the multicast group and at the addresses in `peers`."""

    enabled: Flag = True
    """Whether the node sends SCOUT messages to discover peers. It always answers those of other nodes."""
    interval: Annotated[timedelta, Duration("100ms", "1h")] = timedelta(seconds=3)
    """Interval between SCOUT messages."""
    count: Annotated[int, Integer(0, 1_000_000, "")] = 0
    """Number of SCOUT messages after which discovery stops. 0 means never.

    The count starts again when the network comes up, or when a peer in `peers` has a new address.
    """
    resolve_interval: Annotated[timedelta, Duration("1s", "1h")] = timedelta(seconds=30)
    """Interval between DNS lookups of the host names in `peers`. All addresses of a name are used."""
    timeout: Annotated[timedelta, Duration("0s", "5m")] = timedelta(seconds=5)
    """Maximum time after startup that publishers wait for the node to find its peers and their subscriptions.

    Only publishers with the congestion policy `block` or `spill` wait, and only if the node has `peers`, other replicas
    or a multicast group.
    """


class SessionOpening(Model):
    """Retry settings for opening a session with a peer."""

    interval: Annotated[timedelta, Duration("100ms", "5m")] = timedelta(seconds=1)
    """Interval between OPEN messages to a peer that does not respond."""
    tries: Annotated[int, Integer(1, 1000, "")] = 5
    """Number of unanswered OPEN messages after which the node stops trying until it hears from the peer again."""


class DatagramKeySource(Model):
    """Source of a datagram authentication key."""

    secret_ref: SecretReference
    """Secret key whose value, of 16 to 64 bytes, is used to authenticate datagrams."""


class DatagramKey(Model):
    """A key used to authenticate datagrams."""

    id: Annotated[int, Integer(0, 255, "")]
    """Number that identifies the key on all nodes."""
    key_from: DatagramKeySource
    """Source of the key."""


class DeviceKeySource(Model):
    """Source of the keys of devices."""

    secret_ref: SecretReference
    """Secret key whose value has a line `NAME:KEY` for each device.

    A name has 1 to 16 letters, digits, `_` and `-`, and a key has 16 to 64 ASCII characters without spaces. A device
    may have two lines while its key is rotated. A changed line affects only its own device.
    """


class DeviceRule(Model):
    """An access rule that identifies a group of devices, and lists the URIs that they may use."""

    rules: ClassVar[tuple[Rule, ...]] = (ExactlyOne(("keysFrom", "networks")),)

    name: DeviceName
    """Name of the rule. Devices that the rule admits through `networks` also get this name."""
    keys_from: DeviceKeySource | None = None
    """Source of the devices' names and keys. A device must use its name as its peer ID."""
    networks: Annotated[Items[SourceRange], Field(min_length=1, max_length=MAX_DEVICE_NETWORKS)] | None = None
    """Source networks from which peers without a key, such as zhe clients, may connect.

    They are not authenticated, because an address can be forged. The first rule that contains an address applies.
    """
    publish: Annotated[Items[DevicePattern], Field(max_length=MAX_DEVICE_PATTERNS)] = ()
    """URIs and patterns on which a device may publish, answer queries and declare liveliness tokens.

    `{device}` stands for the device's name.
    """
    subscribe: Annotated[Items[DevicePattern], Field(max_length=MAX_DEVICE_PATTERNS)] = ()
    """URIs and patterns that a device may read.

    It may receive their samples and history, query them, and see their liveliness tokens. `{device}` stands for the
    device's name.
    """


class Authentication(Model):
    """Datagram authentication with a keyed hash (MAC). Peers need one of the shared keys, or a rule in `devices`."""

    rules: ClassVar[tuple[Rule, ...]] = (Distinct("keys", key="id"), Distinct("devices", key="name"))

    keys: Annotated[Items[DatagramKey], Field(min_length=1, max_length=MAX_KEYS)]
    """Shared keys that authenticate datagrams. A peer that has one may use every URI and peer ID.

    The node's other pods are such peers. The first key signs outgoing datagrams; any key is accepted on incoming ones.
    To rotate keys, append the new key on all nodes, then move it to the front on all nodes, then remove the old key.
    """
    tolerance: Annotated[timedelta, Duration("1s", "1h")] = timedelta(seconds=30)
    """Maximum clock skew between two nodes."""
    devices: Annotated[Items[DeviceRule], Field(max_length=MAX_DEVICE_RULES)] | None = None
    """Access rules for devices: peers that have their own identity, and may use only certain URIs.

    Changes need no restart.
    """


class CongestionPolicy(StrEnum):
    """Action taken on a sample when the send window is full."""

    BLOCK = "block"
    """Wait until the window has capacity."""
    DROP = "drop"
    """Drop the sample and count it."""
    ERROR = "error"
    """Return an error to the publisher."""
    SPILL = "spill"
    """Queue the sample in the Spill."""


class CongestionDefault(Model):
    """Congestion handling for publishers that do not specify their own."""

    policy: CongestionPolicy = CongestionPolicy.BLOCK
    """Action when the send window is full.

    `block` waits for capacity, `drop` drops and counts the sample, `error` returns an error to the publisher, and
    `spill` queues the sample in the Spill.
    """
    deadline: Annotated[timedelta, Duration("0s", "24h")] = timedelta(0)
    """Maximum time that `block` waits before the publisher gets an error. `0s` means no limit."""


class SampleDurability(StrEnum):
    """How long the samples recently published to a URI are retained for subscribers that join later."""

    VOLATILE = "volatile"
    TRANSIENT = "transient"
    PERSISTENT = "persistent"


class DeclaredResource(Model):
    """A resource (a URI that samples are published to) that the node declares at startup."""

    uri: ResourceUri
    """URI of the resource."""
    id: Annotated[int, Integer(1, 2_147_483_647, "")] | None = None
    """Numeric ID that all nodes use for the resource. If omitted, the node picks an unused one."""
    reliable: Flag | None = None
    """Whether samples of the resource are delivered reliably.

    If omitted, nothing is advertised and each publisher decides.
    """
    durability: SampleDurability | None = None
    """How long the publishing node retains recent samples for late subscribers that request `history`.

    `volatile` retains none. `transient` retains them while the resource has a publisher. `persistent` retains them
    indefinitely, and across restarts if the node has a Spill. If omitted, the node advertises no durability to its
    peers.
    """
    unicast: Flag = False
    """Whether only one subscriber may subscribe to this URI. Additional subscribers are refused with a reason."""


class ConduitLimits(Model):
    """Limits on peers, declarations and buffers."""

    rules: ClassVar[tuple[Rule, ...]] = (NotAbove("pendingDeclarations", "declarations"),)

    peers: Annotated[int, Integer(1, 4096, "peers")] = 256
    """Maximum number of concurrent peers. Further peers are refused."""
    conduits: Annotated[int, Integer(1, 255, "conduits")] = 16
    """Maximum number of conduits (ordered streams of samples) that the node receives from each peer.

    Traffic on further conduits is ignored.
    """
    declarations: Annotated[int, Integer(16, 1_000_000, "declarations")] = 16_384
    """Maximum number of declarations stored per peer. Further declarations are refused."""
    pending_declarations: Annotated[int, Integer(1, 100_000, "declarations")] = 1024
    """Maximum number of declarations, such as subscriptions, that a peer may send in one transaction.

    A larger transaction is refused as a whole.
    """
    resources: Annotated[int, Integer(1, 1_000_000, "resources")] = 10_000
    """Maximum number of resources (URIs) and selections (URI patterns) that gRPC clients can declare.

    Their bindings, liveliness tokens and query handlers count too.
    """
    publishers: Annotated[int, Integer(1, 1_000_000, "publishers")] = 10_000
    """Maximum number of publishers that gRPC clients can declare."""
    subscribers: Annotated[int, Integer(1, 1_000_000, "subscribers")] = 10_000
    """Maximum number of subscribers that gRPC clients can declare."""
    queries: Annotated[int, Integer(1, 100_000, "queries")] = 1024
    """Maximum number of this node's queries that are awaiting replies."""
    uri_length: Annotated[int, Integer(16, 4096, "characters")] = 256
    """Maximum length of a URI. Programs built on zhe accept 100 characters, or 40 in small configurations."""
    queued_samples: Annotated[int, Integer(1, 1_000_000, "samples")] = 16_384
    """Maximum number of samples queued for one gRPC subscriber.

    Beyond it, publishers wait by default, and a subscriber that reads nothing for 30 seconds is ended. A subscriber can
    choose another policy with its `slow` option.
    """
    queued_size: Annotated[int, Size("1KB", "16GiB")] = 64 * MEBIBYTE
    """Maximum total size of the samples queued for one gRPC subscriber.

    Beyond it, the subscriber's `slow` option decides what happens.
    """
    pulled_samples: Annotated[int, Integer(1, 100_000, "samples")] = 64
    """Maximum number of samples buffered for each pull or periodic subscriber. Older samples are dropped."""
    history: Annotated[int, Size("1KB", "1GiB")] = MEBIBYTE
    """Maximum total size of the recent samples of one resource that are retained for late-joining subscribers."""
    retained_samples: Annotated[int, Integer(1, 100_000, "samples")] = 100
    """Number of recent samples that each transient or persistent resource retains for late subscribers.

    `history` limits their total size.
    """
    retained: Annotated[int, Size("1MiB", "256MiB")] = 64 * MEBIBYTE
    """Maximum total size of the samples that all persistent resources retain for late subscribers.

    Beyond it, the least recently written are evicted.
    """
    durable_subscriptions: Annotated[int, Integer(1, 512, "subscriptions")] = 64
    """Maximum number of durable subscriptions on each pod."""
    aside: Annotated[int, Size("64KiB", "4GiB")] = 16 * MEBIBYTE
    """Maximum memory per publisher for samples that wait to be written to the Spill, or for room in the send window.

    It applies to publishers with the congestion policy `spill`.
    """
    socket_buffer: Annotated[int, Size("64KiB", "256MiB")] = 4 * MEBIBYTE
    """Requested size of the socket receive buffer. The operating system may grant less."""


class ConduitNodeSpec(ServiceSpec):
    """Desired state of a ConduitNode."""

    rules: ClassVar[tuple[Rule, ...]] = (
        *CLIENT_SERVICE_RULES,
        Distinct("clients"),
        Distinct("peers"),
        Distinct("unicastByPeer", key="peerId"),
        Distinct("resources", key="uri"),
        # Every member of a group receives all that is sent to it.
        AtMostOne(("listeners.multicast", "authentication.devices")),
        RequiredWhen("spillRef", "congestion.policy", ("spill",)),
        AtMostOne(("authentication", "allowAnonymous")),
    )
    transitions: ClassVar[tuple[Transition, ...]] = (
        *(
            ClusterRule(
                f"!self.hostNetwork || self.?listeners.?{name}.?port.orValue(1024) >= 1024",
                f"listeners.{name}.port",
                "must be at least 1024 with hostNetwork",
            )
            for name in ("grpc", "health", "udp", "tcp", "multicast")
        ),
        memory_set_by("spec.memory"),
        SetOnce("spillRef", "spilled samples are stored in that Spill"),
    )

    peer_id: OwnPeerId | None = None
    """ID by which peers identify the node, including across restarts.

    In Kubernetes the first pod uses this ID and each other pod appends its ordinal as one more byte. If omitted, it is
    derived from the resource's UID and the pod's ordinal.
    """
    replicas: Annotated[int, Integer(1, MAX_REPLICAS, "pods")] = 1
    """Number of node pods in Kubernetes, which form a full mesh.

    Nodes do not relay samples, so an external peer needs a session with each pod, through that pod's Service. Outside
    Kubernetes one node runs, and `peers` lists the others.
    """
    host_network: Flag = False
    """Whether the pods use the network of their Kubernetes node, with at most one pod per node.

    Required for multicast if the pod network does not support it.
    """
    listeners: ConduitListeners = default_of(ConduitListeners)
    """Network listeners."""
    external_service: ServiceOptions | None = None
    """Settings of the per-pod Kubernetes Services `NAME-conduit-N`, which exist unless `hostNetwork` is set.

    If omitted, they are reachable only in the cluster.
    """
    peers: Annotated[Items[PeerAddress], Field(max_length=256)] = ()
    """Addresses of peers to contact directly, in addition to this resource's pods and the multicast group.

    Host names are resolved periodically, and all their addresses are used.
    """
    scouting: Scouting = default_of(Scouting)
    """Peer discovery settings."""
    lease: Annotated[timedelta, Duration("0s", "24h")] = timedelta(seconds=5)
    """Time after this node's last datagram for which peers consider it alive, in steps of 100 ms.

    The node sends at least four datagrams per lease. `0s` never expires. Peers apply the lease that a node advertises,
    not their own.
    """
    resume_period: Annotated[timedelta, Duration("0s", "24h")] = timedelta(seconds=60)
    """Time for which a session with another Forebay node can resume without loss after it has timed out.

    A session times out when the peer's lease expires. During this period, unacknowledged samples are kept and
    publishers get backpressure. `0s` ends the session at once.
    """
    opening: SessionOpening = default_of(SessionOpening)
    """Retry settings for opening a session with a peer."""
    numbers: SequenceNumberWidth = SequenceNumberWidth.STANDARD
    """Width of sequence numbers.

    `standard` is 14 bits, as in all zhe implementations. `long` is 28 bits, for networks with long delays; peers that
    do not also use `long` are refused.
    """
    conduits: Annotated[Items[Conduit], Field(min_length=1, max_length=MAX_CONDUITS)] = Field(
        default_factory=lambda: (Conduit(), Conduit())
    )
    """Settings of the conduits (ordered streams of samples) that send to all peers, numbered from 0.

    Each publisher selects one. Each conduit has its own send window, so congestion on one does not block another. All
    nodes should have the same number of conduits. Defaults to two.
    """
    unicast: UnicastConduit = default_of(UnicastConduit)
    """Settings of the unicast conduit to each peer."""
    unicast_by_peer: Annotated[Items[PeerConduit], Field(max_length=256)] = ()
    """Unicast conduit settings for specific peers, used instead of `unicast`."""
    extras: Extras = default_of(Extras)
    """Protocol extensions offered to other Forebay nodes."""
    authentication: Authentication | None = None
    """Datagram authentication with a keyed hash (MAC), and the rights of devices. The traffic is not encrypted.

    If omitted, the node admits only the peers that have the key in the Secret `forebay-conduit-key`, which the operator
    generates for the namespace's nodes. Outside Kubernetes, it then admits only peers on loopback.
    """
    allow_anonymous: Flag | None = None
    """Whether anyone who can reach the node may publish and subscribe, without a key. Default: false."""
    congestion: CongestionDefault = default_of(CongestionDefault)
    """Congestion handling for publishers that do not specify their own."""
    spill_ref: Reference | None = None
    """Spill (Redis server) that stores durable subscriptions and the retained samples of persistent resources.

    It also queues the samples of publishers with the congestion policy `spill`. If omitted, durable subscriptions and
    that policy are refused.
    """
    resources: Annotated[Items[DeclaredResource], Field(max_length=1000)] = ()
    """Resources (URIs that samples are published to) that the node declares at startup."""
    limits: ConduitLimits = default_of(ConduitLimits)
    """Limits on peers, declarations and buffers."""
    offload_replies: Flag = False
    """Whether acknowledgements and retransmissions wait for the node's next periodic task.

    Otherwise they are sent immediately.
    """
    memory: Annotated[int, Size("128MiB", "1TiB")] = GIBIBYTE
    """Memory limit of the container in Kubernetes."""
    tls: ServerTls | None = None
    """Custom certificate for the gRPC server. Clients of its CA are trusted only with `trustClients: true`.
    If omitted, the operator issues a certificate. Outside Kubernetes, use `--tls` instead."""
    access: Access = ()
    """Authorization rules for gRPC calls over TLS.

    If empty, a cluster admits `@forebay` and `@clients`, and a host every client with a trusted certificate.
    """
    clients: Items[ClientName] = ()
    """Names of the applications that call this service over gRPC.

    The operator issues a client certificate for each name, and stores it in a Secret.
    """


class ConduitNode(Resource):
    """Publish/subscribe nodes that exchange samples with peers over lossy networks."""

    parents: ClassVar[dict[str, str]] = {"spillRef": "Spill"}

    kind: Literal["ConduitNode"] = "ConduitNode"
    """Kind of the resource."""
    metadata: ServiceMetadata
    """Standard object metadata."""
    spec: ConduitNodeSpec
    """Desired state of the resource."""

    @property
    def has_default_admission(self) -> bool:
        """Whether the spec leaves it to the default which peers are admitted."""
        return self.spec.authentication is None and not self.spec.allow_anonymous
