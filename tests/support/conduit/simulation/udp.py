"""A fake of UDP and one multicast group, with latency, losses and outages."""

import asyncio
import errno
from contextvars import Context
from functools import partial
from socket import IP_ADD_MEMBERSHIP

from forebay.protocols.conduit.transport.segment_backoff import SegmentBackoff
from support.conduit.simulation.model import GROUP, FaultKind
from support.store.simulation.loop import PROCESS

LOSS_RATE = 0.3


class UdpNetwork:
    def __init__(self, world):
        self._world = world
        self._machines = {machine.host: machine for machine in world.plan.machines}
        self._sockets = {}
        self._members = {}
        """The latest socket of each member of the multicast group."""

    def open(self, _host, port, _buffer_bytes):
        """Replaces `open_unicast`. The port of a crashed process is free again."""
        process = PROCESS.get()
        address = process.machine.host, port or self._world.loop.random.randrange(32_768, 61_000)
        self._sockets[address] = FakeSocket(self, process, address)
        return self._sockets[address]

    def open_group(self, *_):
        """Replaces `open_group`."""
        process = PROCESS.get()
        self._members[process.machine] = FakeSocket(self, process, GROUP)
        return self._members[process.machine]

    def send(self, source, datagrams, address):
        for receiver in self._members if address == GROUP else [self._machines[address[0]]]:
            self._send_to(receiver, source, datagrams, address)

    def _send_to(self, receiver, source, datagrams, address):
        world = self._world
        sender = source.process.machine
        faults = world.faults[sender] | world.faults[receiver]
        if FaultKind.OUTAGE in faults or FaultKind.DEAF in world.faults[receiver]:
            return
        random = world.loop.random
        for datagram in datagrams:
            delay = max(sender.round_trip, receiver.round_trip) / 2
            if FaultKind.LOSS in faults:
                if random.random() < LOSS_RATE:
                    continue
                delay *= 1 + random.random()
            world.note_traffic(datagram)
            world.loop.call_later(delay, self._arrive, datagram, source.address, receiver, address, context=Context())

    def _arrive(self, datagram, source, receiver, address):
        if socket := self._members[receiver] if address == GROUP else self._sockets.get(address):
            socket.receive(datagram, source)


class FakeSocket:
    """Replaces `UdpSocket`. It is its own file descriptor for the simulation's event loop."""

    reply_addresses = None
    lost = 0

    def __init__(self, network, process, address):
        self.process = process
        self.address = address
        self.segment_backoff = SegmentBackoff()
        self._network = network
        self._has_joined = False
        self._received = []
        self._on_readable = None

    def fileno(self):
        return self

    def set_address_option(self, option, *_):
        if option == IP_ADD_MEMBERSHIP:
            if self._has_joined:
                raise OSError(errno.EADDRINUSE, "Address already in use")
            self._has_joined = True

    def add_reader(self, callback, *arguments):
        self._on_readable = partial(callback, *arguments)

    def remove_reader(self):
        self._on_readable = None

    def receive(self, datagram, source):
        if not self._received:
            asyncio.get_running_loop().call_soon(self._notify, context=self.process.context)
        self._received.append((datagram, source))

    def _notify(self):
        if self._on_readable:
            self._on_readable()

    def read(self):
        received, self._received = self._received, []
        return received

    def send_all(self, datagrams, address):
        self._network.send(self, datagrams, address)

    def close(self):
        self.remove_reader()
