"""Sends announces to UDP trackers, with retransmission (BEP 15) and URL options (BEP 41)."""

import asyncio
import errno
import math
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from functools import partial
from urllib.parse import urlsplit

from forebay.announcer.announce import Announce
from forebay.announcer.forwarding.forwarder_spec import ForwarderSpec
from forebay.announcer.forwarding.outcome import FailureCause, Outcome, UpstreamFailure
from forebay.announcer.upstream.connection_errors import connection_failure
from forebay.announcer.upstream.dns_cache import DnsCache
from forebay.announcer.upstream.udp_channel import CONNECTION_ID_TTL, TrackerError, UdpChannel
from forebay.announcer.upstream.udp_messages import ANNOUNCE, announce_request, read_announce_response, read_error
from forebay.common.clock import Clock
from forebay.runtime.network.happy_eyeballs import AddressInfo, demote, race_addresses

RETRANSMIT_TIMEOUT = 15.0
"""Seconds before the first retransmission. The timeout doubles each time."""
MAX_RETRANSMISSIONS = 8
CHANNEL_TTL = 300.0
"""Seconds after which the socket to a UDP tracker is replaced, so that its host name is resolved again."""

_Address = tuple[str, int]


class _PooledChannel:
    """The socket to one UDP tracker, with its expiry time and reference count."""

    def __init__(self, channel: UdpChannel, has_alternatives: bool, now: float) -> None:
        self.channel = channel
        self.has_alternatives = has_alternatives
        """Whether the tracker's host name resolved to more than one IP address."""
        self.expires = now + CHANNEL_TTL
        self.users = 0
        self.released_at = now


class UdpUpstream:
    """A client for all UDP trackers, with one socket each. Idle sockets are closed during later requests."""

    def __init__(self, clock: Clock, timeout: float = RETRANSMIT_TIMEOUT) -> None:
        self._clock = clock
        self._timeout = timeout
        self._dns = DnsCache()
        self._channels: dict[_Address, _PooledChannel] = {}

    async def close(self) -> None:
        """Close all sockets. Pending requests fail with a connection error."""
        await self._dns.close()
        for address, pooled in list(self._channels.items()):
            self._close_channel(address, pooled)

    async def announce(self, spec: ForwarderSpec, announce: Announce) -> Outcome:
        """Send an announce and return its outcome. The caller must set a timeout: retransmission can take hours."""
        parts = urlsplit(spec.url)
        address = parts.hostname or "", parts.port or 0
        try:
            async with self._acquire(address) as channel:
                return await self._exchange(channel, spec, announce)
        except TrackerError as error:
            return read_error(error.args[0])
        except OSError as error:
            return connection_failure(error)

    async def _exchange(self, channel: UdpChannel, spec: ForwarderSpec, announce: Announce) -> Outcome:
        """Send an announce to a UDP tracker, and retransmit it until the tracker responds or the attempts run out.

        An error response may mean that the connection ID has expired. After the first error, the announce is therefore
        repeated with a new connection ID.
        """
        renewed = False
        for attempt in range(MAX_RETRANSMISSIONS + 1):
            timeout = self._timeout * 2**attempt
            connection = await channel.connection(timeout)
            if connection is None:
                continue
            try:
                response = await channel.request(ANNOUNCE, _request(connection, spec, announce), timeout)
            except TrackerError:
                if renewed:
                    raise
                renewed = True
                channel.disconnect(connection)
                continue
            if response is not None:
                return read_announce_response(response, ipv6=channel.ipv6, local_address=channel.local_address)
        return UpstreamFailure(FailureCause.TIMEOUT, f"no response to {MAX_RETRANSMISSIONS + 1} packets")

    @asynccontextmanager
    async def _acquire(self, address: _Address) -> AsyncIterator[UdpChannel]:
        self._sweep(self._clock.monotonic())
        pooled = self._channels.get(address)
        if pooled is None or pooled.expires <= self._clock.monotonic():
            pooled = await self._open(address)
        pooled.users += 1
        try:
            yield pooled.channel
        except OSError, asyncio.CancelledError:
            # A connected socket keeps its source address, which this machine may no longer have.
            pooled.expires = -math.inf
            if pooled.has_alternatives:
                # The address refused or timed out, so the next request looks for another.
                demote(pooled.channel.peer)
            raise
        finally:
            self._release(address, pooled)

    async def _open(self, address: _Address) -> _PooledChannel:
        found = await self._dns.addresses(*address)
        has_alternatives = len(found) > 1
        channel = await race_addresses(found, self._probe if has_alternatives else self._new_channel, UdpChannel.close)
        now = self._clock.monotonic()
        current = self._channels.get(address)
        if current is not None and current.expires > now:
            # A concurrent request has already opened a channel.
            channel.close()
            return current
        if current is not None and not current.users:
            self._close_channel(address, current)
        pooled = self._channels[address] = _PooledChannel(channel, has_alternatives, now)
        return pooled

    async def _new_channel(self, address: AddressInfo) -> UdpChannel:
        _, channel = await asyncio.get_running_loop().create_datagram_endpoint(
            partial(UdpChannel, self._clock), remote_addr=address[4][:2]
        )
        return channel

    async def _probe(self, address: AddressInfo) -> UdpChannel:
        """Open a UDP socket to an address, and return it once a tracker there has issued a connection ID.

        Raises `TrackerError` or `OSError`.
        """
        channel = await self._new_channel(address)
        try:
            for attempt in range(MAX_RETRANSMISSIONS + 1):
                if await channel.connection(self._timeout * 2**attempt) is not None:
                    return channel
            raise OSError(errno.ETIMEDOUT, f"no response to {MAX_RETRANSMISSIONS + 1} packets")
        except BaseException:
            channel.close()
            raise

    def _release(self, address: _Address, pooled: _PooledChannel) -> None:
        pooled.users -= 1
        pooled.released_at = self._clock.monotonic()
        if not pooled.users and self._channels.get(address) is not pooled:
            pooled.channel.close()

    def _sweep(self, now: float) -> None:
        """Close the sockets to UDP trackers that have been idle for more than `CONNECTION_ID_TTL` seconds."""
        for address, pooled in list(self._channels.items()):
            if not pooled.users and now - pooled.released_at > CONNECTION_ID_TTL:
                self._close_channel(address, pooled)

    def _close_channel(self, address: _Address, pooled: _PooledChannel) -> None:
        del self._channels[address]
        pooled.channel.close()


def _request(connection: int, spec: ForwarderSpec, announce: Announce) -> Callable[[int], bytes]:
    return lambda transaction: announce_request(connection, transaction, spec, announce)
