"""gRPC client channels with explicit limits, server-compatible keepalive and certificate reloading."""

import asyncio
import json
import os
from collections.abc import Callable, Coroutine, Sequence
from dataclasses import dataclass
from typing import Any, ClassVar, cast
from weakref import WeakSet

import grpc

from forebay.common.errors import ClientError, ClosedError
from forebay.common.grpc.intercepted_channel import with_plain_streams
from forebay.common.grpc.limits import MESSAGE_LIMIT, MIN_PING_SECONDS, keepalive_options
from forebay.common.grpc.login_metadata import AUTHORIZATION, Metadata
from forebay.common.grpc.metadata_channel import MetadataChannel
from forebay.common.grpc.process_checks import check_native_threads, check_not_forked, warn_at_first_fork
from forebay.common.network.proxy import grpc_proxy_options
from forebay.common.security.certificates import CertificateDirectory
from forebay.common.security.tls import SocketTls, channel_credentials, machine_credentials

MAX_DNS_CACHE_SECONDS = 30.0
"""Upper bound on the interval between DNS lookups; equal to gRPC's default."""


@dataclass(frozen=True)
class ChannelSettings:
    """Settings of a client channel to a Forebay service."""

    receive_limit: int = MESSAGE_LIMIT
    """Maximum bytes of a response message."""
    send_limit: int = MESSAGE_LIMIT
    """Maximum bytes of a request message."""
    keepalive: float = 30.0
    """Seconds of silence during a call before a keepalive ping. Values below 20 count as 20."""
    retire: float = 30.0
    """Seconds that running calls get to finish on the old connection after `ClientChannel.renew` reconnects.

    The limit does not apply when the connection is replaced because the certificates have changed.
    """
    server_name: str = ""
    """Name to verify in the server's certificate. Defaults to the target's host; set it for an IP target."""
    max_backoff: float = 120.0
    """Maximum seconds between reconnection attempts.

    DNS is resolved again at least as often, because a restarted pod has a new address.
    """
    keepalive_timeout: float = 10.0
    """Seconds to wait for the reply to a ping before closing the connection."""
    idle_timeout: float = 1800.0
    """Seconds without any call after which the connections are closed; equal to gRPC's default."""

    def options(self) -> list[tuple[str, int | str]]:
        """Return the gRPC channel options. Round-robin balancing spreads calls over a headless Service's pods."""
        named = [("grpc.ssl_target_name_override", self.server_name)] if self.server_name else []
        return [
            *named,
            # Do not share connections between channels, so that a new channel really reconnects.
            ("grpc.use_local_subchannel_pool", 1),
            ("grpc.max_reconnect_backoff_ms", int(self.max_backoff * 1000)),
            ("grpc.dns_min_time_between_resolutions_ms", int(min(self.max_backoff, MAX_DNS_CACHE_SECONDS) * 1000)),
            ("grpc.client_idle_timeout_ms", int(self.idle_timeout * 1000)),
            ("grpc.max_receive_message_length", self.receive_limit),
            ("grpc.max_send_message_length", self.send_limit),
            *keepalive_options(max(self.keepalive, MIN_PING_SECONDS), self.keepalive_timeout),
            ("grpc.service_config", json.dumps({"loadBalancingConfig": [{"round_robin": {}}]})),
        ]


class ClientChannel:
    """A channel to one target that is recreated when its certificates change.

    gRPC clients cannot reload certificates (https://github.com/grpc/grpc/issues/41779). Call `get` before every call or
    stream instead of keeping the channel. The first `get` creates it, so no event loop is needed before that.
    """

    _in_use: ClassVar[WeakSet[grpc.aio.Channel]] = WeakSet()
    """The gRPC channels that this process has created, which are tracked to detect an unsafe fork.

    As long as any channel object exists, even a closed one, gRPC relies on a background poller thread. A forked child
    process does not inherit that thread, so its calls would hang.
    """
    _in_use_by = 0
    """The ID of the process that most recently created a gRPC channel, or 0.

    It is used to detect calls from a forked child process.
    """

    def __init__(
        self,
        target: str,
        directory: CertificateDirectory | None = None,
        settings: ChannelSettings | None = None,
        interceptors: Sequence[grpc.aio.ClientInterceptor] = (),
        metadata: Metadata = (),
        *,
        secure: bool = False,
    ) -> None:
        """Create a channel to a gRPC `target`, such as `dns:///host:port`. `metadata` is added to every call.

        If a certificate `directory` is given, the channel uses TLS with those certificates. Otherwise it uses
        plaintext, unless `secure` is true, which selects TLS with the CAs that the machine trusts.
        """
        self.target = target
        self.secure = secure or directory is not None
        self.uses_machine_cas = secure and directory is None
        self.has_login = AUTHORIZATION in dict(metadata)
        self.problem = ""
        """A description of the latest failure that keeps calls on this channel from succeeding, or an empty string.

        The channel does not set this itself. The client code that makes the calls does.
        """
        self.has_worked = False
        """Whether the service has answered a call, which shows that the address is right."""
        self._directory = directory
        self._settings = settings or ChannelSettings()
        self.send_limit = self._settings.send_limit
        self.server_name = self._settings.server_name
        """The name to verify in the server's certificate, if it is not the target's host."""
        self.socket_tls = SocketTls(directory, server=False) if directory else None
        """TLS settings for opening non-gRPC sockets with this channel's certificates, or None if it has none."""
        self._interceptors = list(interceptors)
        self._metadata = metadata
        self._retiring: dict[asyncio.Task[None], grpc.aio.Channel] = {}
        self._certificates = directory.current if directory else None
        self._channel: grpc.aio.Channel | None = None
        self._loop: asyncio.AbstractEventLoop | None = None
        self._closed = False
        self._is_diverted = False
        """Whether the current connection leads to an address other than this channel's target.

        That can happen after `adopt` has taken over another channel's connection.
        """

    def get(self) -> grpc.aio.Channel:
        """Return the gRPC channel to use for the next call, creating or replacing it if necessary.

        Raises `ClientError` if this channel is closed or is in use on another running event loop, or if gRPC cannot
        work in this process.
        """
        if self._closed:
            raise ClosedError(f"the client of {self.target.removeprefix('dns:///')} is closed: create another")
        # Not the running loop: a program may create its stubs before it runs the loop that it has set.
        if (loop := asyncio.get_event_loop()) is not self._loop:
            self._move_to(loop)
        if self._directory is not None:
            self._directory.refresh()
            if self._directory.current is not self._certificates:
                self._certificates = self._directory.current
                self._retire(self._close_when_idle)
        if self._is_diverted and self._channel and self._channel.get_state() is not grpc.ChannelConnectivity.READY:
            self._retire(self._close_when_idle)
        if self._channel is None:
            self._is_diverted = False
            self._channel = self._create()
            if not ClientChannel._in_use_by:
                warn_at_first_fork(self._in_use)
            ClientChannel._in_use_by = os.getpid()
            self._in_use.add(self._channel)
            self._channel = with_plain_streams(self._channel)
            if self._metadata:
                self._channel = cast("grpc.aio.Channel", MetadataChannel(self._channel, self._metadata))
        return self._channel

    def renew(self) -> None:
        """Make the next call resolve the target's address again and open a new connection.

        Calls in progress get `ChannelSettings.retire` seconds to finish. This requires a running event loop.
        """
        self._retire(lambda channel: channel.close(self._settings.retire))

    def duplicate(self) -> ClientChannel:
        """Return a new channel with the same target and settings, which opens its own connections."""
        return ClientChannel(
            self.target, self._directory, self._settings, self._interceptors, self._metadata, secure=self.secure
        )

    def adopt(self, other: ClientChannel) -> None:
        """Replace this channel's gRPC connection with the connection of `other`, which gives it up.

        If `other` has a different target address, the connection is used only until it breaks. This channel then
        connects to its own target again.
        """
        self.renew()
        self._channel, other._channel = other._channel, None
        self._is_diverted = other.target != self.target

    def _move_to(self, loop: asyncio.AbstractEventLoop) -> None:
        """Switch the channel to another event loop, closing the previous loop's connection.

        This is needed because a module-level client outlives the loop of each `asyncio.run` or test.
        """
        check_native_threads()
        if self._in_use:
            check_not_forked(self._in_use_by)
        if self._loop is not None and self._loop.is_running():
            raise ClientError(
                "this client is in use on another event loop: create one client per loop, "
                "or share a blocking client from forebay.client.sync between threads"
            )
        self._retiring = {}
        self._retire(lambda channel: channel.close())
        self._loop = loop

    def _retire(self, close: Callable[[grpc.aio.Channel], Coroutine[Any, Any, None]]) -> None:
        channel, self._channel = self._channel, None
        if channel is not None:
            retiring = self._retiring
            task = asyncio.get_event_loop().create_task(close(channel))
            retiring[task] = channel
            task.add_done_callback(retiring.pop)

    async def _close_when_idle(self, channel: grpc.aio.Channel) -> None:
        """Close a replaced gRPC channel once its running calls have ended, however long they take.

        This waits for the channel state IDLE, which gRPC reports `idle_timeout` seconds after the last call has ended.
        """
        await asyncio.sleep(self._settings.retire)
        while channel.get_state() is not grpc.ChannelConnectivity.IDLE:  # noqa: ASYNC110 gRPC has no event for it
            await asyncio.sleep(self._settings.retire)
        await channel.close()

    def _create(self) -> grpc.aio.Channel:
        options = [*self._settings.options(), *grpc_proxy_options(self.target)]
        if self.target.removeprefix("dns:///").lower().startswith("localhost:"):
            # Both of its addresses lead to the same server, so there is nothing to balance.
            options = [option for option in options if option[0] != "grpc.service_config"]
        if not self.secure:
            return grpc.aio.insecure_channel(self.target, options, interceptors=self._interceptors)
        credentials = channel_credentials(self._certificates) if self._certificates else machine_credentials()
        return grpc.aio.secure_channel(self.target, credentials, options, interceptors=self._interceptors)

    async def close(self) -> None:
        """Cancel all calls and close the connections immediately."""
        self._closed = True
        retiring = dict(self._retiring)
        for task in retiring:
            task.cancel()
        await asyncio.gather(*retiring, return_exceptions=True)
        for channel in (*retiring.values(), self._channel):
            if channel is not None:
                await channel.close()
