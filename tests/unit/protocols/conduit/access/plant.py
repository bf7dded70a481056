"""A node with devices on a simulated network."""

from dataclasses import replace
from ipaddress import ip_network

from forebay.client.conduit.node import OFFERED
from forebay.protocols.conduit.authenticator import Authentication
from forebay.protocols.conduit.device import Device, Right
from forebay.protocols.conduit.session.problems import ProblemKind
from forebay.protocols.conduit.wire.encoder import encode
from forebay.protocols.conduit.wire.extras import Extra, Extras
from support.conduit.simulated_network import SimNet
from unit.protocols.conduit.declarations.programs import Program

SHARED = b"the key that has all rights"
EXTRAS = Extras(OFFERED | Extra.FRAGMENTS, 28, 1 << 20)


def key_of(name):
    return f"the secret key of {name}".encode()


def device(name, publish=(), subscribe=(), key=None):
    return Device(name, Right(tuple(publish)), Right(tuple(subscribe)), key or key_of(name))


def keyless(name, network, publish=(), subscribe=()):
    return Device(name, Right(tuple(publish)), Right(tuple(subscribe)), networks=(ip_network(network),))


class Plant:
    """The node `hub`, and the programs that connect to it."""

    def __init__(self, *devices, **options):
        self._options = options
        self.net = SimNet(record_sent=True)
        self._starts = 0
        self.hub = self.start("hub", b"hub", SHARED, peers=())
        self.admit(*devices)

    def admit(self, *devices):
        self.hub.node.admit([replace(each) for each in devices])
        self.net.pump(self.hub.sim)

    def start(self, address, peer_id, key, *, peers=("hub",), offers=EXTRAS, key_id=1):
        self._starts += 1
        keys = Authentication({key_id: key}, key_id, lambda: self.net.now) if key else None
        session = {"peer_id": peer_id, "incarnation": self._starts, "resume_period": 60.0}
        return Program(
            self.net,
            address,
            offers=offers,
            session=session,
            group=None,
            peers=peers,
            authentication=keys,
            **self._options,
        )

    def join(self, name, **options):
        """Start a device, whose address is its name. It asks for all declarations."""
        return self.start(name, name.encode(), key_of(name), **options)

    def settle(self):
        self.net.run(0.5)

    def session(self, peer_id):
        return self.hub.node.sessions.peers.by_id(peer_id)

    def sent_to(self, address):
        """Return all that the node has sent to an address."""
        return b"".join(each.datagram for each in self.hub.sim.sent if each.address == address)

    def forge(self, program, message, source):
        """Let the node receive a session message with a program's key, from any address."""
        encode(out := bytearray(), message)
        authenticator = program.node.authenticator
        datagram = authenticator.sign(bytes(out), b"") if authenticator else bytes(out)
        replies = self.hub.node.receive(datagram, source, self.net.now)
        self.net.pump(self.hub.sim)
        return replies

    def send(self, program, *messages):
        """Send messages within a program's session, which its own checks might not let it send."""
        program.node.send(program.node.sessions.peers.by_id(b"hub"), messages, self.net.now)
        self.net.pump(program.sim)
        self.settle()

    @property
    def denials(self):
        return self.hub.node.sessions.problems.counts[ProblemKind.ACCESS_DENIED]
