"""Base class of the gRPC clients."""

from typing import ClassVar, Self

from forebay.client.channels import open_channel, refuse_address
from forebay.client.secret import read_secret
from forebay.common.arguments import Directory
from forebay.common.cancellation import clean_up
from forebay.common.closing import Closing
from forebay.common.grpc.channel import ClientChannel
from forebay.common.grpc.limits import MESSAGE_LIMIT


class ServiceClient(Closing):
    """A client that owns one gRPC channel. It may be created before the event loop runs."""

    message_limit: ClassVar[int] = MESSAGE_LIMIT
    """Maximum size of a gRPC message in bytes, in either direction."""

    def __init__(self, channel: ClientChannel) -> None:
        """Create a client that uses `channel` and later closes it. Applications create a client with `connect`."""
        refuse_address(channel, type(self))
        self._channel = channel

    @classmethod
    def connect(cls, address: str, tls: Directory | None = None) -> Self:
        """Create a client. It connects on first use.

        Args:
            address: `host:port`, `unix:/path` or `grpc://host:port`. With `name@host:port`, the server certificate is
                verified against `name`.
            tls: directory with `tls.crt`, `tls.key` and `ca.crt`, for mutual TLS. If None, only `grpcs://` is
                encrypted, and trusts the machine's CAs.

        Returns:
            The client, to be used with `async with`.

        Raises:
            AddressError: the address is malformed.
            CertificateError: the certificate files cannot be loaded.
        """
        return cls(open_channel(address, tls, cls.message_limit))

    @classmethod
    def from_secret(cls, directory: Directory | None = None) -> Self:
        """Create a client from a Secret that the operator wrote. It connects on first use.

        Args:
            directory: Where the Secret is mounted. If None, read the environment.

        Returns:
            The client.

        Raises:
            AddressError: The Secret has no valid address.
            CertificateError: The Secret has no valid certificate.
        """
        return cls.connect(*read_secret(directory))

    async def close(self) -> None:
        """Cancel all calls and close the connection."""
        await clean_up(self._channel.close())
