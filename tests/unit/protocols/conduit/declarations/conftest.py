from random import Random

import pytest

from forebay.protocols.conduit.declarations.declaration_registry import DeclarationRegistry
from forebay.protocols.conduit.declarations.settings import DeclarationSettings
from forebay.protocols.conduit.reliability.publisher import PublisherSettings
from forebay.protocols.conduit.session.peer import Peer
from forebay.protocols.conduit.subscribers import Subscription
from forebay.protocols.conduit.wire.messages import Declare
from unit.protocols.conduit.declarations.programs import ALL_AGREED


class FakeRegistryHost:
    """Records the messages sent to peers and the events reported to the application."""

    def __init__(self):
        self.sent = []
        self.events = []
        self.reports = []
        self.room = True
        self.acked = True
        self.agreed = ALL_AGREED
        self.woken = 0
        self.problem = None

    def send(self, peer, messages, now):
        self.sent += [(peer.index, message) for message in messages]

    def check(self, peer, message):
        if self.problem:
            raise self.problem

    def has_room(self, peer):
        return self.room

    def mark(self, peer, now, *, unicast=False):
        return self

    def passed(self):
        return self.acked

    def undelivered(self, rid):
        return 0

    def agreement(self, peer):
        return self.agreed

    def emit(self, event):
        self.events.append(event)

    def report(self, peer, kind, cause):
        self.reports.append(cause)

    def wake(self):
        self.woken += 1


class RegistryHarness:
    """A DeclarationRegistry whose peers are simulated by the test."""

    def __init__(self, **limits):
        self.host = FakeRegistryHost()
        self.register = DeclarationRegistry(b"mmm", DeclarationSettings(**limits), Random(1), self.host)
        self.now = 100.0
        self.peers = {}

    def meet(self, index, peer_id=None):
        peer = self.peers[index] = Peer(index, f"address{index}", 1)
        peer.peer_id = peer_id or b"p%d" % index
        peer.establish()
        peer.announced = True
        self.register.add_peer(peer, self.now)
        return peer

    def leave(self, index):
        self.register.remove_peer(self.peers.pop(index))
        self.settle()

    def settle(self, seconds=0.0):
        self.now += seconds
        self.register.housekeep(self.now)

    def receive_from(self, index, *declarations, committed=True):
        assert self.register.receive(self.peers[index], Declare(2, False, committed, 0, declarations), self.now)
        self.settle()

    def take(self):
        """Return and clear the declarations sent to peers, in order, each with the peer's index."""
        sent, self.host.sent = self.host.sent, []
        return [(index, *message.declarations) for index, message in sent]

    def events(self):
        events, self.host.events = self.host.events, []
        return events

    def publish(self, rid, **options):
        settings = PublisherSettings(rid, **options)
        self.register.publish(settings, self.now)
        return settings

    def subscribe(self, rid, number=0, **options):
        subscription = Subscription(number, rid, lambda _: None, **options)
        self.register.subscribe(subscription, self.now)
        return subscription

    def uri(self, rid):
        return self.register.routing.names.resources.uri(rid)


@pytest.fixture
def harness():
    return RegistryHarness()


@pytest.fixture
def make_harness():
    return RegistryHarness
