"""The Shovel resource: moves messages from one service to another."""

from datetime import timedelta
from typing import Annotated, ClassVar, Literal

from forebay.api.model import Items, Model, default_of
from forebay.api.rules import AtLeastOne, AtMostOne, Distinct, ExactlyOne, NotEqual, Rule, Transition
from forebay.api.v1alpha1.conduitnode import ResourceUri
from forebay.api.v1alpha1.metadata import WORD, CertificateSecret, Resource, ServiceMetadata, ServiceName
from forebay.api.v1alpha1.router import HOST_PORT
from forebay.api.v1alpha1.service import Access, ClientName, GrpcListener, HealthListener, Port, ServerTls
from forebay.api.v1alpha1.storeexchange import AmqpName
from forebay.api.v1alpha1.storequeue import Address, QueueReference
from forebay.api.v1alpha1.workload import CLIENT_SERVICE_RULES, ServiceSpec, memory_set_by
from forebay.api.values import Duration, Flag, Integer, Size, Text
from forebay.common.qualified_names import DEFAULT_HOST, split
from forebay.common.sizes import MEBIBYTE

_THREAD = "[A-Za-z0-9_][A-Za-z0-9_.:/+-]*"
ThreadName = Annotated[str, Text(f"^{_THREAD}$", "a thread name without a domain: letters, digits and _ . : / + -")]
Recipient = Annotated[
    str, Text(rf"^{_THREAD}(@[a-z0-9]([a-z0-9.-]*[a-z0-9])?)?$", "NAME or NAME@DOMAIN, e.g. billing@west")
]
SubscriptionName = Annotated[
    str,
    Text(
        r"^[A-Za-z0-9][A-Za-z0-9._-]*$",
        "letters, digits, '.', '_' and '-', starting with a letter or digit",
        max_length=128,
    ),
]
ExactUri = Annotated[
    str,
    Text(r"^/[A-Za-z0-9_/-]*[A-Za-z0-9_-]$", "a URI without wildcards, e.g. /plant/oven-1/setpoint", max_length=256),
]


class StoreSource(Model):
    """A queue of a Store. The shovel is its only consumer."""

    kind: ClassVar[str] = "Store"

    name: ServiceName
    """Name of the Store."""
    queue: QueueReference
    """Name of the queue. For a virtual host other than `/`, write `HOST::NAME`."""

    @property
    def target(self) -> str:
        """Description of the source queue for status and error messages, e.g. `queue orders`."""
        return f"queue {self.queue}"

    @property
    def methods(self) -> tuple[str, ...]:
        """Names of the gRPC methods that the shovel calls on the source Store."""
        return "Consume", "GetQueue"


class NewSubscription(Model):
    """Settings of the durable subscription that a Shovel creates on its source ConduitNode.

    The subscription remains when the Shovel is deleted.
    """

    uri: ResourceUri
    """URI or pattern to subscribe to. It cannot change while the subscription exists."""
    max_samples: Annotated[int, Integer(0, 10_000_000, "samples")] | None = None
    """Maximum number of unacknowledged samples in the subscription. At this limit, publishers are blocked.

    0 removes the limit. If omitted, a new subscription has none, and an existing one keeps its limit.
    """
    max_bytes: Annotated[int, Size("0B", "1TiB")] | None = None
    """Maximum size of the unacknowledged samples, before compression.

    0 removes the limit. If omitted, a new subscription has none, and an existing one keeps its limit.
    """
    max_stored_bytes: Annotated[int, Size("0B", "1TiB")] | None = None
    """Maximum memory that the subscription may use in Redis. A Compaction compresses its samples, so that more fit.

    0 removes the limit. If omitted, a new subscription without `maxBytes` gets 64 MiB, and an existing one keeps its
    limit.
    """


class ConduitSource(Model):
    """A durable subscription of a ConduitNode. The shovel is its only consumer."""

    kind: ClassVar[str] = "ConduitNode"

    name: ServiceName
    """Name of the ConduitNode, which needs a `spillRef`."""
    subscription: SubscriptionName
    """Name of the subscription."""
    create: NewSubscription | None = None
    """Creates the subscription if it does not exist. If omitted, the shovel waits until it does."""
    replica: Annotated[int, Integer(0, 15, "")] = 0
    """Ordinal of the ConduitNode's pod whose subscription is read, in Kubernetes.

    Each pod has its own subscriptions.
    """

    @property
    def target(self) -> str:
        """Description of the source subscription for status and error messages, e.g. `subscription sensors`."""
        return f"subscription {self.subscription}"

    @property
    def methods(self) -> tuple[str, ...]:
        """Names of the gRPC methods that the shovel calls on the source ConduitNode."""
        return "Consume", "Acknowledge", "GetSubscription", *(["CreateSubscription"] if self.create else [])


class RouterSource(Model):
    """A Router as a shovel's source.

    The shovel registers a thread (a named endpoint), and moves the messages that are sent to it.
    """

    kind: ClassVar[str] = "Router"

    name: ServiceName
    """Name of the Router."""
    thread: ThreadName
    """Name under which the shovel receives messages from the Router.

    A sender gets its delivery receipt once the shovel's destination has confirmed the message.
    """

    @property
    def target(self) -> str:
        """Description of the Router endpoint that the shovel reads, for status and error messages: `thread NAME`."""
        return f"thread {self.thread}"

    @property
    def methods(self) -> tuple[str, ...]:
        """Names of the gRPC methods that the shovel calls on the source Router."""
        return ("Attach",)


class RemoteStore(Model):
    """A Store in another namespace or cluster, or on another machine."""

    endpoint: Annotated[str, Text(HOST_PORT, "HOST:PORT of a Store, e.g. store.example.com:7672", max_length=300)]
    """Address of the remote Store's gRPC listener, as HOST:PORT."""
    server_name: (
        Annotated[str, Text(r"^[0-9A-Za-z]([0-9A-Za-z.-]*[0-9A-Za-z])?$", "a host name", max_length=253)] | None
    ) = None
    """Name expected in the remote Store's certificate, if it differs from the host name in `endpoint`."""
    secret_ref: CertificateSecret | None = None
    """Secret with a client certificate that the remote Store trusts: `tls.crt`, `tls.key` and `ca.crt`.

    If omitted, the shovel uses its own certificate, or plain text if it runs without TLS.
    """


class StoreDestination(Model):
    """A Store as a shovel's destination. Messages are published by routing key, to an exchange, or to one queue."""

    kind: ClassVar[str] = "Store"
    rules: ClassVar[tuple[Rule, ...]] = (
        ExactlyOne(("name", "remote")),
        AtMostOne(("queue", "address")),
        AtMostOne(("queue", "exchange")),
    )

    name: ServiceName | None = None
    """Name of the Store."""
    remote: RemoteStore | None = None
    """A Store in another namespace or cluster, or on another machine."""
    address: Address | None = None
    """Routing key to publish with.

    By default, a Store's message keeps its own routing key. A Router's message uses its name. A conduit sample uses its
    URI, with slashes replaced by dots.
    """
    exchange: AmqpName | None = None
    """Exchange to publish to, in the virtual host of the source queue. To choose the virtual host, write `HOST::NAME`.

    Default: `amq.topic`.
    """
    queue: AmqpName | None = None
    """The only queue that gets the messages. Its virtual host is chosen as for `exchange`.

    The queue's name becomes the routing key of the messages.
    """

    @property
    def target(self) -> str:
        """Description of the destination queue, or routing key and exchange, for status and error messages."""
        if self.queue:
            return f"queue {self.queue}"
        address = f"address {self.address}" if self.address else "each message's address"
        return f"{address} on {self.exchange}" if self.exchange else address

    @property
    def methods(self) -> tuple[str, ...]:
        """Names of the gRPC methods that the shovel calls on the destination Store."""
        return ("Publish",)


class DeadLetterDestination(StoreDestination):
    """The routing key or queue of a Store to which a shovel sends the messages that it cannot deliver."""

    rules: ClassVar[tuple[Rule, ...]] = (*StoreDestination.rules, AtLeastOne(("address", "queue")))

    address: Address | None = None
    """Routing key to publish with."""


class ConduitDestination(Model):
    """A ConduitNode as a shovel's destination. The shovel publishes each message as a sample to one URI."""

    kind: ClassVar[str] = "ConduitNode"

    name: ServiceName
    """Name of the ConduitNode."""
    uri: ExactUri
    """URI to which the shovel publishes reliable samples. The shovel waits while nothing can take them."""
    durable: bool = True
    """Whether a sample counts as delivered only if a durable subscription stores it.

    If false, any subscriber is enough, and the samples in its queue are lost when it ends. Use that for a device with
    an embedded node, which cannot have a durable subscription.
    """
    skip_suspended: bool = False
    """Whether the shovel stops waiting for an unreachable peer once another subscription has the samples.

    This concerns suspended peers, which are unreachable but may still resume their sessions. The samples that such a
    peer misses are counted as lost. The shovel still waits for a peer that stores durable subscriptions (a gateway).
    """

    @property
    def target(self) -> str:
        """Description of the destination URI for status and error messages, e.g. `URI /plant/oven`."""
        return f"URI {self.uri}"

    @property
    def methods(self) -> tuple[str, ...]:
        """Names of the gRPC methods that the shovel calls on the destination ConduitNode."""
        return "Attach", "DeclarePublisher", "GetPublisher", "Publish", "DrainPublisher", "Undeclare"


class RouterDestination(Model):
    """A Router as a shovel's destination. Messages go to one thread (a named endpoint) or a group of threads.

    The sender's name is `shovel.NAME`.
    """

    kind: ClassVar[str] = "Router"
    rules: ClassVar[tuple[Rule, ...]] = (ExactlyOne(("thread", "group")),)

    name: ServiceName
    """Name of the Router."""
    thread: Recipient | None = None
    """Name of the Router thread (endpoint) to which every message is sent."""
    group: Recipient | None = None
    """Load-balanced group, of which one member gets each message."""
    message_name: Annotated[str, Text(WORD, "a name without spaces")] | None = None
    """Name that each message is given when it is sent to the Router.

    By default, a Store's message uses its routing key, and a Router's message keeps its name. A conduit sample uses its
    URI, with slashes replaced by dots.
    """

    @property
    def target(self) -> str:
        """Description of the recipient for status and error messages: `thread NAME` or `group NAME`."""
        return f"thread {self.thread}" if self.thread else f"group {self.group}"

    @property
    def methods(self) -> tuple[str, ...]:
        """Names of the gRPC methods that the shovel calls on the destination Router."""
        return ("Attach",)


class OutfeedDestination(Model):
    """An Outfeed as a shovel's destination. Each message body must be a news article with CRLF line endings."""

    kind: ClassVar[str] = "Outfeed"

    name: ServiceName
    """Name of the Outfeed."""

    @property
    def target(self) -> str:
        """Description of what the shovel delivers to an Outfeed, for status messages. It is always `articles`."""
        return "articles"

    @property
    def methods(self) -> tuple[str, ...]:
        """Names of the gRPC methods that the shovel calls on the destination Outfeed."""
        return ("Offer",)


SourceEndpoint = StoreSource | ConduitSource | RouterSource
DestinationEndpoint = StoreDestination | ConduitDestination | RouterDestination | OutfeedDestination
Endpoint = SourceEndpoint | DestinationEndpoint


class ShovelSource(Model):
    """The service from which a shovel reads messages. Exactly one field must be set."""

    rules: ClassVar[tuple[Rule, ...]] = (ExactlyOne(("store", "conduit", "router")),)

    store: StoreSource | None = None
    """A queue of a Store. The shovel is its only consumer."""
    conduit: ConduitSource | None = None
    """A durable subscription of a ConduitNode. The shovel is its only consumer."""
    router: RouterSource | None = None
    """A Router as the source. The shovel registers a thread (a named endpoint), and moves the messages sent to it."""

    @property
    def endpoint(self) -> SourceEndpoint:
        """The configured source: whichever of `store`, `conduit` and `router` is set."""
        return next(endpoint for endpoint in (self.store, self.conduit, self.router) if endpoint)

    @property
    def virtual_host(self) -> str:
        """The virtual host of the source queue, or the default virtual host if the source is not a Store."""
        return split(self.store.queue)[0] if self.store else DEFAULT_HOST


class ShovelDestination(Model):
    """The service to which a shovel delivers messages. Exactly one field must be set."""

    rules: ClassVar[tuple[Rule, ...]] = (ExactlyOne(("store", "conduit", "router", "outfeed")),)

    store: StoreDestination | None = None
    """A Store, to which messages are published by routing key, to an exchange, or to one queue."""
    conduit: ConduitDestination | None = None
    """A ConduitNode, on which each message is published as a sample to one URI."""
    router: RouterDestination | None = None
    """A Router, which delivers the messages to a thread (a named endpoint) or a group of threads.

    The sender's name is `shovel.NAME`.
    """
    outfeed: OutfeedDestination | None = None
    """An Outfeed. Each message body must be an article with CRLF line endings."""

    @property
    def endpoint(self) -> DestinationEndpoint:
        """The configured destination: whichever of `store`, `conduit`, `router` and `outfeed` is set."""
        return next(endpoint for endpoint in (self.store, self.conduit, self.router, self.outfeed) if endpoint)


class ShovelGrpcListener(GrpcListener):
    """gRPC API listener."""

    port: Port = 7680
    """Port to listen on."""


class ShovelHealthListener(HealthListener):
    """Plain HTTP listener for health checks and metrics."""

    port: Port = 9680
    """Port to listen on."""


class ShovelListeners(Model):
    """Network listeners of a Shovel."""

    rules: ClassVar[tuple[Rule, ...]] = (NotEqual("health.port", "grpc.port"),)

    grpc: ShovelGrpcListener = default_of(ShovelGrpcListener)
    """gRPC API listener, for status and configuration."""
    health: ShovelHealthListener = default_of(ShovelHealthListener)
    """Plain HTTP listener for health checks and metrics."""


class ShovelSpec(ServiceSpec):
    """Desired state of a Shovel."""

    transitions: ClassVar[tuple[Transition, ...]] = (memory_set_by("spec.memory"),)
    rules: ClassVar[tuple[Rule, ...]] = (*CLIENT_SERVICE_RULES, Distinct("clients"))

    source: ShovelSource
    """Where messages come from."""
    destination: ShovelDestination
    """Where messages go."""
    dead_letter: DeadLetterDestination | None = None
    """The Store, and the routing key or queue, that receives undeliverable messages, with the reason in a header.

    If omitted, the shovel stops at such a message and retries it.
    """
    max_hops: Annotated[int, Integer(1, 1000, "Shovels")] = 16
    """Maximum number of Shovels that a message may pass through, including this one.

    A message that exceeds it is undeliverable, so it cannot loop forever. The header `x-shovel-hops` holds the count.
    """
    pause: Flag = False
    """Whether to disconnect from the endpoints and move nothing. The endpoints of a paused shovel need not exist."""
    max_lag: Annotated[timedelta, Duration("1s", "30d")] = timedelta(minutes=5)
    """Time that a message may wait in the source before the shovel reports that it is lagging."""
    memory: Annotated[int, Size("128MiB", "1TiB")] = 256 * MEBIBYTE
    """Memory limit of the container in Kubernetes. Raise it for messages above 16 MiB."""
    listeners: ShovelListeners = default_of(ShovelListeners)
    """Network listeners."""
    tls: ServerTls | None = None
    """Custom certificate for the gRPC server. If omitted, the operator issues one. Outside Kubernetes, use `--tls`."""
    access: Access = ()
    """Authorization rules for gRPC calls to the shovel over TLS.

    If empty, a cluster admits `@forebay` and `@clients`, and a host every client with a trusted certificate.
    """
    clients: Items[ClientName] = ()
    """Names of the applications that call this service over gRPC.

    The operator issues a client certificate for each name, and stores it in a Secret.
    """

    def endpoints(self) -> dict[str, Endpoint]:
        """Return the shovel's endpoints by spec field: `source`, `destination` and, if set, `deadLetter`."""
        found: dict[str, Endpoint] = {"source": self.source.endpoint, "destination": self.destination.endpoint}
        return found | ({"deadLetter": self.dead_letter} if self.dead_letter else {})


class Shovel(Resource):
    """A service that moves messages from one service to another, at least once and in order."""

    parents: ClassVar[dict[str, str]] = {
        "source.store": "Store",
        "source.conduit": "ConduitNode",
        "source.router": "Router",
        "destination.store": "Store",
        "destination.conduit": "ConduitNode",
        "destination.router": "Router",
        "destination.outfeed": "Outfeed",
        "deadLetter": "Store",
    }

    kind: Literal["Shovel"] = "Shovel"
    """Kind of the resource."""
    metadata: ServiceMetadata
    """Standard object metadata."""
    spec: ShovelSpec
    """Desired state of the resource."""
