"""Connects a node's protocol logic to its sockets, and to the one asyncio timer that runs its timed work."""

import asyncio
import time
from collections.abc import Callable, Hashable, Sequence
from contextlib import suppress
from functools import partial
from ipaddress import ip_address
from math import inf

from forebay.protocols.conduit.datagram_dispatcher import AddressedDatagram, group_into_bursts
from forebay.protocols.conduit.node import Node as Core
from forebay.protocols.conduit.reliability.barrier import Barrier
from forebay.protocols.conduit.reliability.publisher_route import Receipt
from forebay.protocols.conduit.reliability.waiters import Obstacle, Waiters
from forebay.protocols.conduit.session.problems import ProblemKind
from forebay.protocols.conduit.transport.membership import Membership
from forebay.protocols.conduit.transport.network_watch import CHECK_INTERVAL, NetworkWatch
from forebay.protocols.conduit.transport.settings import TransportSettings
from forebay.protocols.conduit.transport.tcp import TcpStreams
from forebay.protocols.conduit.transport.udp import UdpSocket, open_unicast
from forebay.protocols.conduit.transport.watches import until_clear
from forebay.protocols.conduit.wire.locators import Locator

MAX_PAUSE = 0.05
"""Maximum seconds for which a publisher pauses to let a slow receiving peer catch up.

After that it continues to send, as long as the transmit windows have space.
"""


class SocketEngine:
    """Owns the sockets. It runs on the event loop thread and creates no task or future per sample or datagram."""

    def __init__(self, settings: TransportSettings, core: Core) -> None:
        self.core = core
        self.prepare: Callable[[], None] = lambda: None
        """A callback that runs before the node handles a datagram, a timer or a closed connection.

        The node's owner uses it to write samples that it has buffered, before the protocol state changes.
        """
        self.network = NetworkWatch(settings)
        self._settings = settings
        self._udp: UdpSocket | None = None
        self._membership: Membership | None = None
        self._is_open = False
        self._dialed: list[Locator] = []
        """The addresses of the configured peers that this node connects to over TCP."""
        self._network_timer: asyncio.TimerHandle | None = None
        self._streams = TcpStreams(self, settings.max_streams)
        self._timer: asyncio.TimerHandle | None = None
        self._due = inf
        self._closing = Waiters()

    @property
    def udp_address(self) -> tuple[str, int]:
        """The bound UDP address."""
        if self._udp is None:
            raise RuntimeError("the engine has not been opened")
        host, port = self._udp.address[:2]
        return host, port

    @property
    def stream_address(self) -> tuple[str, int] | None:
        """The bound TCP address, or None."""
        return self._streams.address

    @property
    def lost(self) -> int:
        """Datagrams that could not be sent."""
        return self._streams.lost + (self._udp.lost if self._udp else 0)

    async def open(self) -> None:
        """Open the sockets. With `wait_for_network`, their addresses need not exist yet. Raises `OSError`."""
        settings = self._settings
        endpoint, group = settings.listen, settings.group
        try:
            self._udp = open_unicast(endpoint.host, endpoint.port, settings.socket_bytes)
            self._is_open = True
            self.core.sessions.local_addresses = self._udp.reply_addresses
            asyncio.get_running_loop().add_reader(self._udp.fileno(), self._read, self._udp)
            if group:
                self._membership = Membership(group, settings, self._udp, self._read)
            if settings.streams:
                await self._streams.listen(settings.streams)
            tcp_host = self.stream_address[0] if self.stream_address else None
            self.network.start(self.udp_address[0], tcp_host, self._membership)
        except BaseException:
            await self._close()
            raise
        self._schedule_network_check()
        self.advance()

    async def close(self) -> None:
        """Notify the peers and close the sockets."""
        now = time.monotonic()
        self.core.acknowledge_all(now)
        self.core.shutdown()
        self.core.housekeep(now)
        self._send(self.core.outgoing())
        await self._close()

    def advance(self) -> None:
        """Send the protocol's queued datagrams and reschedule its timer.

        Call this after every direct call to the protocol node (`core`), which does no I/O itself.
        """
        self._send(self.core.outgoing())
        self._set_timer(self.core.wake_at)

    def _set_timer(self, due: float) -> None:
        if due < self._due:
            if self._timer:
                self._timer.cancel()
            self._due = due
            delay = max(0.0, due - time.monotonic())
            self._timer = asyncio.get_running_loop().call_later(delay, self._housekeep)

    def seek(self, addresses: Sequence[Hashable]) -> None:
        """Replace the addresses to which discovery messages are sent by unicast."""
        if self._udp and self._udp.reply_addresses:
            self._udp.reply_addresses.dialed = frozenset(addresses)
        self._dialed = [address for address in addresses if isinstance(address, Locator)]
        self.network.await_routes(addresses)
        self._schedule_network_check()
        self.core.seek(addresses)
        self.advance()

    async def drained(self) -> None:
        """Wait until the reliable samples written so far are acknowledged or lost, or until the engine closes."""
        for write in self.core.held_writes():
            await self._until_clear(write.obstacle)
        self.core.flush(time.monotonic())
        self.advance()
        await self._until_clear(Barrier(self.core.transmission.busy()).obstacle)
        # Samples that were lost as they were written have nothing to wait for.
        self.core.report_losses()

    async def settled(self, receipt: Receipt) -> None:
        """Wait until the published samples that `receipt` tracks are acknowledged or lost.

        Peers that are temporarily unreachable (suspended) are not waited for.
        """
        self.core.flush(time.monotonic())
        self.advance()
        await self._until_clear(receipt.connected_obstacle)
        self.core.report_losses()

    async def pause(self, publisher: int) -> None:
        """Let other tasks run, and pause a publisher briefly if a low-latency peer is falling behind it.

        Without the pause, that peer's socket would never be empty. The peer would read samples faster than it passes
        them on, and its subscribers' queues would overflow.
        """
        if self.core.lag(publisher) is None:
            await asyncio.sleep(0)
            return
        with suppress(TimeoutError):
            async with asyncio.timeout(MAX_PAUSE):
                await self._until_clear(partial(self.core.lag, publisher))

    async def _until_clear(self, find_obstacle: Callable[[], Obstacle | None]) -> None:
        await until_clear(lambda: find_obstacle() if self._is_open else None, self._closing)

    def received(self, datagrams: list[tuple[bytes, Hashable]]) -> None:
        """Pass received datagrams to the node's protocol logic, send its replies, and run any timers that are due."""
        self.prepare()
        core, now = self.core, time.monotonic()
        for replies in core.receive_all(datagrams, now):
            self._send(replies)
        due = core.wake_at
        try:
            if due <= now:
                due = core.housekeep(now)
            elif core.notify_capacity():
                # An acknowledgement frees window space without making housekeeping due. The listener may have written.
                due = core.wake_at
        finally:
            self._send(core.outgoing())
            self._set_timer(due)

    def received_part(self, address: Locator) -> None:
        """Handle the arrival of part of a large TCP frame, which may renew the lease of that connection's session."""
        self._send(self.core.datagram_receiver.receive_part(address, time.monotonic()))

    def has_session(self, address: Locator) -> bool:
        """Return whether a TCP connection carries a session that is not suspended."""
        peer = self.core.sessions.at(address)
        return peer is not None and peer.connected

    def stream_refused(self, address: Locator) -> None:
        """Report that a TCP connection was refused because the node has its maximum number of connections."""
        cause = (
            f"refused because {self._settings.max_streams} TCP connections are open: raise limits.peers or max_peers"
        )
        self.core.sessions.problems.record(ProblemKind.PEER_LIMIT, address, b"", cause)
        self.advance()

    def stream_ended(self, address: Locator, reason: str) -> None:
        """Suspend or end the session that was using a TCP connection, because that connection has closed."""
        self.prepare()
        self.core.connection_lost(address, f"TCP connection closed: {reason}")
        self.advance()

    def _schedule_network_check(self) -> None:
        if self._is_open and self._network_timer is None and (self.network.has_work or self._dialed):
            self._network_timer = asyncio.get_running_loop().call_later(CHECK_INTERVAL, self._check_network)

    def _check_network(self) -> None:
        self._network_timer = None
        self._schedule_network_check()
        closed = [address for address in self._dialed if self._streams.close_if_silent(address)]
        for address in closed:
            self.stream_ended(address, "the peer is silent")
        if self.network.check(self.core.sessions.peers.group_sent):
            self.core.restart_scouting()
            self.advance()

    def _read(self, sock: UdpSocket) -> None:
        datagrams = sock.read()
        if datagrams:
            self.received(datagrams)

    def _housekeep(self) -> None:
        self._timer, self._due = None, inf
        try:
            self.prepare()
            self.core.housekeep(time.monotonic())
        finally:
            # An exception in an application handler must not stop the node.
            self.advance()

    def _send(self, batch: Sequence[AddressedDatagram]) -> None:
        if not batch:
            return
        udp, membership = self._udp, self._membership
        # Until the node has joined, the kernel would send to the group through an interface of its own choice.
        unjoined = membership.group if membership and membership.error else None
        for datagram in batch:
            if datagram.repeated and udp:
                udp.segment_backoff.record_loss(datagram.address, time.monotonic())
        for address, datagrams in group_into_bursts(batch):
            if isinstance(address, Locator):
                self._streams.send_all(datagrams, address)
            elif udp is not None and address == unjoined:
                udp.lost += len(datagrams)
            elif udp is not None:
                udp.send_all(datagrams, address)

    async def _close(self) -> None:
        if self._udp and self._is_open:
            asyncio.get_running_loop().remove_reader(self._udp.fileno())
            self._udp.close()
        self._is_open = False
        if self._membership:
            self._membership.close()
        if self._network_timer:
            self._network_timer.cancel()
        self._closing.wake()
        await self._streams.close()
        # Closing the connections may have rescheduled the timer.
        if self._timer:
            self._timer.cancel()
        self._timer, self._due = None, -inf


def ip_version(host: str) -> int:
    """Return the IP version, 4 or 6, of an address."""
    return ip_address(host).version
