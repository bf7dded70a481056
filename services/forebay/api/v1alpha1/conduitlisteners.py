"""Network listeners of a ConduitNode."""

from typing import Annotated, ClassVar

from forebay.api.model import Model
from forebay.api.rules import NotEqual, Rule
from forebay.api.v1alpha1.service import BindAddress, GrpcListener, HealthListener, Port
from forebay.api.values import Text

_BYTE = "(25[0-5]|2[0-4][0-9]|1[0-9][0-9]|[1-9]?[0-9])"
GroupAddress = Annotated[
    str,
    Text(rf"^(22[4-9]|23[0-9])(\.{_BYTE}){{3}}$", "an IPv4 address from 224.0.0.0 to 239.255.255.255", max_length=15),
]
InterfaceAddress = Annotated[
    str, Text(rf"^{_BYTE}(\.{_BYTE}){{3}}$", "the IPv4 address of an interface, e.g. 192.0.2.7", max_length=15)
]


class ConduitGrpcListener(GrpcListener):
    """gRPC API listener."""

    port: Port = 7449
    """Port to listen on."""


class ConduitHealthListener(HealthListener):
    """Plain HTTP listener for health checks and metrics."""

    port: Port = 9449
    """Port to listen on."""


class DatagramListener(Model):
    """UDP socket on which datagrams are received and sent."""

    address: BindAddress | None = None
    """Address to listen on. Defaults to 127.0.0.1, or to all addresses in Kubernetes."""
    port: Port = 7448
    """Port to listen on."""


class StreamListener(Model):
    """TCP listener for peers. Each message has a length prefix."""

    address: BindAddress | None = None
    """Address to listen on. Defaults to 127.0.0.1, or to all addresses in Kubernetes."""
    port: Port = 7448
    """Port to listen on. May be the same as the UDP port."""


class MulticastGroup(Model):
    """Multicast group used for peer discovery and for messages addressed to all peers."""

    group: GroupAddress = "239.255.0.1"
    """IPv4 address of the multicast group."""
    port: Port = 7447
    """Port of the multicast group."""
    interface: InterfaceAddress | None = None
    """Address of the interface used to join and send to the group. If omitted, the operating system chooses."""


class ConduitListeners(Model):
    """Network listeners of a ConduitNode."""

    rules: ClassVar[tuple[Rule, ...]] = (
        NotEqual("health.port", "grpc.port"),
        NotEqual("tcp.port", "grpc.port"),
        NotEqual("tcp.port", "health.port"),
        NotEqual("multicast.port", "udp.port"),
    )

    udp: DatagramListener = DatagramListener()
    """UDP socket on which datagrams are received and sent."""
    multicast: MulticastGroup | None = None
    """Multicast group used for peer discovery and for messages addressed to all peers.

    If omitted, such messages are sent to each peer individually. Most pod networks do not support multicast, so also
    set `hostNetwork`.
    """
    tcp: StreamListener | None = None
    """TCP listener for peers. If omitted, the node accepts no TCP connections but still connects to `tcp/` peers."""
    grpc: ConduitGrpcListener = ConduitGrpcListener()
    """gRPC API listener."""
    health: ConduitHealthListener = ConduitHealthListener()
    """Plain HTTP listener for health checks and metrics."""
