"""Receiving runs concurrently with writing, housekeeping and handlers."""

from concurrent.futures import ThreadPoolExecutor
from threading import Event

import pytest

from forebay.protocols.conduit.reliability.settings import ConduitSettings
from forebay.protocols.conduit.reliability.transmit import TransmitConduit
from forebay.protocols.conduit.session.peer import PeerState
from support.conduit.simulated_network import SimNet, numbered

RID, SLOW = 3, 4
SMALL = ConduitSettings(window_samples=10, latency_budget=0.0)
TIMEOUT = 60.0


class BlockingHandler:
    """A handler that blocks until it is released."""

    def __init__(self):
        self.entered = Event()
        self.released = Event()
        self.payloads = []

    def __call__(self, delivery):
        self.entered.set()
        assert self.released.wait(TIMEOUT)
        self.payloads += delivery.payloads


@pytest.fixture
def blocking_handler():
    handler = BlockingHandler()
    yield handler
    handler.released.set()


@pytest.fixture
def pool():
    with ThreadPoolExecutor(1) as pool:
        yield pool


def start_blocked_receiver(net, pool, blocking_handler):
    """Start two nodes, and a receiver thread that is blocked in a handler of the first."""
    one, two = net.start("one", conduit=SMALL, lease=60.0), net.start("two", conduit=SMALL, lease=60.0)
    one.node.subscribe(SLOW, blocking_handler, net.now)
    for node in (one, two):
        node.subscribe(RID)
    net.run_until(
        lambda: (
            one.node.declarations.subscribers(RID)
            and two.node.declarations.subscribers(RID)
            and two.node.declarations.subscribers(SLOW)
        )
    )
    two.node.write(two.publish(SLOW, conduit=1), [b"slow"], net.now)
    (sent,) = two.node.outgoing()
    receiver = pool.submit(one.node.receive, sent.datagram, "two", net.now)
    assert blocking_handler.entered.wait(TIMEOUT)
    return one, two, receiver


def test_a_slow_handler_does_not_stop_acknowledgements_from_opening_windows(pool, blocking_handler):
    net = SimNet()
    one, two, receiver = start_blocked_receiver(net, pool, blocking_handler)
    samples = numbered(50)
    write = one.write(one.publish(RID), *samples)
    net.run_until(lambda: two.received[RID] == samples)
    assert write.pending == 0
    assert not receiver.done()


def test_a_slow_handler_does_not_stop_other_conduits(pool, blocking_handler):
    net = SimNet()
    one, two, receiver = start_blocked_receiver(net, pool, blocking_handler)
    samples = numbered(50)
    two.write(two.publish(RID, conduit=0), *samples)
    net.run_until(lambda: one.received[RID] == samples)
    assert not receiver.done()


def test_sample_that_arrives_while_its_conduit_is_busy_is_redelivered(pool, blocking_handler):
    net = SimNet()
    one, two, receiver = start_blocked_receiver(net, pool, blocking_handler)
    two.write(two.publish(SLOW, conduit=1), b"next")
    net.run(0.5)
    blocking_handler.released.set()
    receiver.result(TIMEOUT)
    net.run_until(lambda: blocking_handler.payloads == [b"slow", b"next"])
    assert len(one.peers) == 1


def test_blocked_writer_does_not_stop_receiving():
    net = SimNet()
    one, two = net.start("one", conduit=SMALL, lease=60.0), net.start("two", conduit=SMALL, lease=60.0)
    for node in (one, two):
        node.subscribe(RID)
    net.run_until(lambda: all(node.node.declarations.subscribers(RID) for node in (one, two)))
    write = one.node.write(one.publish(RID), numbered(50), net.now)
    # Discard the outgoing datagrams, so that the write stays blocked.
    one.node.outgoing()
    assert write.pending
    samples = numbered(50)
    two.write(two.publish(RID), *samples)
    net.run_until(lambda: one.received[RID] == samples)


@pytest.mark.parametrize("is_resumed", [False, True])
def test_write_continues_if_the_window_is_freed_just_after_it_was_found_full(monkeypatch, is_resumed):
    net = SimNet()
    one, two = net.start("one", conduit=SMALL, lease=0.0), net.start("two", conduit=SMALL, lease=0.0)
    two.subscribe(RID)
    net.run_until(lambda: one.node.declarations.subscribers(RID))
    publisher, samples = one.publish(RID), numbered(2 * SMALL.window_samples)
    net.run(1.0)
    first = len(samples) if is_resumed else SMALL.window_samples
    one.node.write(publisher, samples[:first], net.now)
    answers = [answer for sent in one.node.outgoing() for answer in two.node.receive(sent.datagram, "one", net.now)]
    assert answers
    drain = TransmitConduit.drain

    def drain_and_receive(conduit):
        """Act as a receiver thread that runs at this point."""
        drain(conduit)
        while answers:
            one.node.receive(answers.pop(0).datagram, "two", net.now)

    monkeypatch.setattr(TransmitConduit, "drain", drain_and_receive)
    if is_resumed:
        one.node.housekeep(net.now)
    else:
        one.node.write(publisher, samples[first:], net.now)
    assert not answers
    assert one.node.transmission.due() <= net.now
    net.run_until(lambda: two.received[RID] == samples)


def test_an_expired_peer_is_kept_until_its_receiver_is_done(pool, blocking_handler):
    net = SimNet()
    one, two, receiver = start_blocked_receiver(net, pool, blocking_handler)
    (peer,) = one.node.sessions.peers
    one.node.close_session("test", peer_id=two.peer_id)
    net.part(["one"], ["two"])
    net.pump(one)
    assert (peer.state, peer.active) == (PeerState.EXPIRED, 1)
    assert one.listener.changes == ["connected"]
    # Datagrams from the expired peer are now ignored.
    assert one.node.receive(b"\x0c\x05", "two", net.now) == []
    blocking_handler.released.set()
    receiver.result(TIMEOUT)
    # The receiver woke housekeeping.
    assert one.node.wake_at <= net.now
    net.pump(one)
    assert peer.state is PeerState.UNKNOWN
    assert one.listener.changes == ["connected", "disconnected"]


@pytest.mark.slow
def test_receiver_and_writer_threads_deliver_samples_once_and_in_order():
    net = SimNet()
    one, two = net.start("one", lease=0.0), net.start("two", lease=0.0)
    two.subscribe(RID)
    net.run_until(lambda: one.node.declarations.subscribers(RID))
    publisher, samples, now = one.publish(RID), numbered(20_000), net.now
    done = Event()

    def exchange(datagrams):
        """Deliver the writer's datagrams and the replies to them."""
        for sent in datagrams:
            for answer in two.node.receive(sent.datagram, "one", now):
                for again in one.node.receive(answer.datagram, "two", now):
                    two.node.receive(again.datagram, "one", now)

    def write_all():
        nonlocal now
        write = one.node.write(publisher, samples, now)
        while write.pending:
            pending = pool.submit(exchange, one.node.outgoing())
            now += 0.02
            one.node.housekeep(now)
            pending.result(TIMEOUT)
        while len(two.received[RID]) < len(samples):
            now += 0.02
            one.node.housekeep(now)
            exchange(one.node.outgoing())
        done.set()

    with ThreadPoolExecutor(2) as pool:
        pool.submit(write_all).result(TIMEOUT)
    assert done.is_set()
    assert two.received[RID] == samples
