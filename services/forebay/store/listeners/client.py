"""The interfaces between a listener and the protocol that serves one of its connections."""

import asyncio
from abc import ABC, abstractmethod
from typing import NamedTuple, Protocol

from forebay.common.errors import ServiceError
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.store.access.principal import Principal

CHANNEL_BYTES, CONSUMER_BYTES = 2500, 2400
"""Estimated memory of an AMQP channel and of a consumer."""
ORIGIN_REFUSED = "ORIGIN_REFUSED"
"""Error reason for refusing a WebSocket client when the cause may be that its `Origin` is not allowed."""


class Client(Protocol):
    """The services that a listener offers to the protocol handler of one connection.

    They include login, limits and the reporting of errors.
    """

    listener: str
    """The name of the connection's listener in `spec.listeners`."""
    peer: str
    """The client's network address, even if a mirror pod relays the connection to this pod."""
    client_id: str
    """The ID that identifies the client in events. The protocol sets it."""
    has_certificate: bool
    """Whether the client presented a TLS certificate that may be used to log in as a user or a device.

    It decides whether to offer a login by certificate. Some clients ignore their password once that is offered.
    """

    async def login(self, name: str, password: bytes | None) -> Principal:
        """Authenticate the client by `password`, or by its certificate if `password` is None.

        Raises `UnauthenticatedError`.
        """
        ...

    def distrust_address(self, problem: str) -> None:
        """Stop counting a client on loopback as local. `problem` is logged if a `loopbackOnly` user is then refused."""
        ...

    def has_password(self, name: str) -> bool:
        """Return whether `name` is the login name of a user or device that has a password."""
        ...

    async def login_anonymously(self, name: str) -> Principal:
        """Log in as `name`, the user for clients without credentials. Raises like `login`."""
        ...

    def opened(self, virtual_host: str) -> None:
        """Report that the client has completed its handshake, and count it as connected to `virtual_host`.

        Raises `ServiceError` if the virtual host is unknown or forbidden, or a limit is reached.
        """
        ...

    @property
    def is_current(self) -> bool:
        """Whether the client's login is still valid. If it was changed or revoked, the connection is about to close."""
        ...

    def check_relay(self) -> asyncio.Future[bool] | None:
        """Return a future for whether the mirror pod that forwards this connection to the primary is still running.

        Return None if the client is connected directly.
        """
        ...

    def count_channels(self, count: int) -> None:
        """Record how many AMQP channels the connection has open.

        Raises `ResourceExhaustedError` if an increase exceeds a limit.
        """
        ...

    def add_consumers(self, change: int) -> None:
        """Add `change` to the connection's number of AMQP consumers; it is negative if consumers were removed.

        Raises `ResourceExhaustedError`.
        """
        ...

    def refused(self, reason: str, problem: str) -> None:
        """Count and log an error that the protocol has sent to the client."""
        ...

    def note(self, reason: str, problem: str) -> None:
        """Record something that happened to the connection, other than a refusal, as a client event."""
        ...

    def closed(self) -> None:
        """Report that the connection is lost."""
        ...


class ChannelStatus(NamedTuple):
    """An open AMQP channel."""

    number: int
    consumers: list[tuple[str, str]]
    """The queue name and consumer tag of each of the channel's consumers."""
    prefetch: int
    confirm: bool
    transactional: bool
    unacked: int
    unconfirmed: int


class ClientProtocol(asyncio.Protocol, ABC):
    """Base class for the handler that speaks a protocol, such as AMQP or MQTT, on one client connection."""

    __slots__ = ()

    @abstractmethod
    def tick(self, now: float) -> None:
        """Send and check heartbeats. Called twice a second with the monotonic time."""

    @abstractmethod
    def end(self, error: ServiceError) -> None:
        """Stop serving the client and close the connection, first sending `error` to the client if that is possible.

        The protocol's closing handshake may keep the socket open for a short time.
        """

    @abstractmethod
    def describe(self, status: pb.ConnectionStatus) -> None:
        """Fill in the protocol-specific fields of a connection's status.

        The listener itself sets `peer`, `user`, `virtual_host`, `tls` and `since`.
        """

    def channels(self) -> list[ChannelStatus]:
        """Return the status of the connection's channels, if the protocol has any."""
        return []

    @property
    @abstractmethod
    def buffered_bytes(self) -> int:
        """The memory that closing the connection would free."""
