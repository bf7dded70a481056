"""The interfaces between a listener and the protocol that serves one of its connections."""

import asyncio
from abc import ABC, abstractmethod
from typing import NamedTuple, Protocol

from forebay.pb.store.v1 import store_pb2 as pb
from forebay.runtime.errors import ServiceError
from forebay.store.access.principal import Principal

CHANNEL_BYTES, CONSUMER_BYTES = 2500, 2400
"""Estimated memory of an AMQP channel and of a consumer."""
ORIGIN_REFUSED = "ORIGIN_REFUSED"
"""The reason of an error that may be due to the client's web page."""


class Client(Protocol):
    """The listener's side of a connection."""

    listener: str
    """Its name in `spec.listeners`."""
    peer: str
    """The client's own network address, also if a mirror relays it."""
    client_id: str
    """Names the client in events. The protocol sets it."""
    has_certificate: bool
    """Whether its certificate names a user. Some clients ignore their password if a certificate login is offered."""

    async def login(self, name: str, password: bytes | None) -> Principal:
        """Authenticate by password, or by certificate if that is None. Raises `UnauthenticatedError`."""
        ...

    def has_password(self, name: str) -> bool:
        """Return whether a user or device can log in with this name."""
        ...

    async def login_anonymously(self, name: str) -> Principal:
        """Act as the user that clients without credentials become. Raises like `login`."""
        ...

    def opened(self, virtual_host: str) -> None:
        """End the handshake. Raises `ServiceError` if the host is unknown or forbidden, or a limit is reached."""
        ...

    @property
    def is_current(self) -> bool:
        """False once its login has been changed or revoked, so that the connection is about to end."""
        ...

    def check_relay(self) -> asyncio.Future[bool] | None:
        """Find out whether the mirror that relays the connection still runs. None if it is not relayed."""
        ...

    def count_channels(self, count: int) -> None:
        """Set the number of its channels. Raises `ResourceExhaustedError` if a higher one exceeds a limit."""
        ...

    def add_consumers(self, change: int) -> None:
        """Count new AMQP consumers, or ended ones with a negative number. Raises `ResourceExhaustedError`."""
        ...

    def refused(self, reason: str, problem: str) -> None:
        """Count and log an error that the protocol has sent to the client."""
        ...

    def note(self, reason: str, problem: str) -> None:
        """Record an event that is not a refusal."""
        ...

    def closed(self) -> None:
        """Report that the connection is lost."""
        ...


class ChannelStatus(NamedTuple):
    """An open AMQP channel."""

    number: int
    consumers: list[tuple[str, str]]
    """The queue and tag of each."""
    prefetch: int
    confirm: bool
    transactional: bool
    unacked: int
    unconfirmed: int


class ClientProtocol(asyncio.Protocol, ABC):
    """The protocol's side of a connection."""

    __slots__ = ()

    @abstractmethod
    def tick(self, now: float) -> None:
        """Send and check heartbeats. Called twice a second with the monotonic time."""

    @abstractmethod
    def end(self, error: ServiceError) -> None:
        """Stop serving at once, send the reason if possible, and close."""

    @abstractmethod
    def describe(self, status: pb.ConnectionStatus) -> None:
        """Set the fields other than `peer`, `user`, `virtual_host`, `tls` and `since`."""

    def channels(self) -> list[ChannelStatus]:
        """Describe its channels, if the protocol has any."""
        return []

    @property
    @abstractmethod
    def buffered_bytes(self) -> int:
        """The memory that closing the connection would free."""
