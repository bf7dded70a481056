"""Datagrams that arrive together have the same effect as single ones, with fewer acknowledgements."""

from random import Random

import pytest

from forebay.conduit.streams.subscriber_queue import GuardedQueue, Slow, SubscriberQueue
from forebay.protocols.conduit.authenticator import Authentication
from forebay.protocols.conduit.reliability.ack_holds import Hold
from forebay.protocols.conduit.reliability.settings import SAFE_DATAGRAM_BYTES
from forebay.protocols.conduit.wire.authentication import OVERHEAD
from forebay.protocols.conduit.wire.encoder import encode
from forebay.protocols.conduit.wire.extras import Extra, Extras
from forebay.protocols.conduit.wire.locators import Locator
from forebay.protocols.conduit.wire.messages import Data, Fragment, SelectiveAck, Synch
from support.conduit.simulated_network import Impairments, SimNet, numbered
from support.conduit.wan import RID, pair, start, subscribe

KEYS = Authentication({1: b"k" * 32}, 1, lambda: 1e9)
sessions = pytest.mark.parametrize(
    "options",
    [{}, {"authentication": KEYS}, {"session": {"extras": Extras(Extra.FRAGMENTS, 14, 1 << 20)}}],
    ids=["selective", "authenticated", "cumulative"],
)


class Receiver:
    """A hub whose datagrams the test writes. Its subscriber accepts `space` more samples."""

    def __init__(self, options):
        self.net = SimNet()
        self.hub, self.device = start(self.net, "hub", **options), start(self.net, "device", "hub", **options)
        self.space, self.deliveries = 1_000_000, []
        for rid in (RID, RID + 1):
            self.hub.subscribe(rid, self.take)
        self.net.run(1.0)
        (writer,) = self.device.node.transmission.reaching(0, [0])
        self.first, self.mask = writer.conduit.window.next, writer.conduit.numbers.mask

    def take(self, delivery):
        accepted = min(self.space, len(delivery.payloads))
        self.space -= accepted
        self.deliveries.append(accepted)
        return accepted

    def receive(self, datagrams):
        """Return the replies, without their signatures."""
        keys = self.device.node.authenticator
        signed = [(keys.sign(each, self.hub.peer_id) if keys else each, "device") for each in datagrams]
        replies = self.hub.node.receive_all(signed, self.net.now)
        return [each.datagram[OVERHEAD if keys else 0 :] for some in replies for each in some]

    def sample(self, offset, payload, rid=RID, *, asks=False):
        return Data(0, True, asks, self.first + offset & self.mask, rid, None, payload)

    def datagrams_of(self, samples):
        return [encoded(self.sample(offset, each, asks=True)) for offset, each in enumerate(samples)]

    @property
    def state(self):
        return self.hub.received, self.hub.node.reception.reassembly.broken, self.hub.node.datagram_receiver.malformed


def encoded(*messages):
    out = bytearray()
    for message in messages:
        encode(out, message)
    return bytes(out)


def random_stream(random, receiver):
    """Return the datagrams of small and fragmented samples of two resources, and how many numbers they take."""
    datagrams, count = [], 0

    def sample(size, rid):
        nonlocal count
        count += 1
        return receiver.sample(count - 1, random.randbytes(size), rid, asks=random.random() < 0.2)

    for _ in range(6):
        rid, length = RID + random.randrange(2), random.randrange(2, 7)
        if random.random() < 0.5:
            datagrams += [encoded(*(sample(random.randrange(200), rid) for _ in range(3))) for _ in range(length)]
        else:
            base = receiver.first + count & receiver.mask
            sizes = [random.choice([20] * 30 + [19]) for _ in range(length - 1)] + [random.choice([1, 20])]
            datagrams += [encoded(Fragment(base, length, sample(size, rid))) for size in sizes]
    return datagrams, count


@pytest.mark.slow
@sessions
def test_batches_have_the_effect_of_single_datagrams_despite_loss_repetition_and_refusals(options):
    random, single, batched = Random(1), Receiver(options), Receiver(options)
    for _ in range(12):
        datagrams, count = random_stream(random, single)
        synch = encoded(Synch(0, True, True, single.first + count & single.mask, count))
        damaged = [copy for each in datagrams for copy in random.choice([[each]] * 20 + [[], [each] * 2, [each[:-1]]])]
        for arriving, space in ((damaged, random.choice([5, 20, 1000])), (datagrams, 1000)):
            single.space = batched.space = space
            replies = [reply for each in arriving for reply in single.receive([each])]
            assert bool(batched.receive(arriving)) == bool(replies)
            assert batched.state == single.state
        assert batched.receive([synch]) == single.receive([synch])
        single.first = batched.first = single.first + count
    assert batched.deliveries == single.deliveries


@sessions
def test_datagrams_that_continue_a_stream_keep_their_deliveries_and_share_an_acknowledgement(options):
    single, batched, samples = Receiver(options), Receiver(options), numbered(20)
    replies = [reply for each in single.datagrams_of(samples) for reply in single.receive([each])]
    assert batched.receive(batched.datagrams_of(samples)) == [replies[0], replies[-1]]
    assert (batched.deliveries, batched.hub.received[RID]) == ([1] * 20, samples)


def test_refused_samples_of_a_batch_pause_the_sender_and_need_no_retransmission():
    single, batched, samples = Receiver({}), Receiver({}), numbered(20)
    single.space = batched.space = 5
    replies = [reply for each in single.datagrams_of(samples) for reply in single.receive([each])]
    assert batched.receive(batched.datagrams_of(samples))[-1] == replies[-1]
    batched.space = 15
    batched.receive([encoded(Synch(0, True, True, batched.first + 20 & batched.mask, 15))])
    assert batched.hub.received[RID] == samples


def test_hold_of_a_subscriber_withholds_the_acknowledgement_of_a_batch():
    receiver, hold = Receiver({}), Hold()
    node, samples = receiver.hub.node, numbered(20)

    def store(delivery):
        if samples[-1] in delivery.payloads:
            node.reception.holds.take(hold)

    receiver.hub.subscribe(RID, store)
    first, rest = receiver.receive(receiver.datagrams_of(samples))
    assert first == encoded(SelectiveAck(0, receiver.first + 1 & receiver.mask))
    assert rest == encoded(SelectiveAck(0, receiver.first + 1 & receiver.mask, held=((0, 19),)))
    node.release(hold, receiver.net.now)
    assert [each.datagram for each in node.outgoing()] == [
        encoded(SelectiveAck(0, receiver.first + 20 & receiver.mask))
    ]


@pytest.mark.parametrize("is_guarded", [False, True])
@pytest.mark.parametrize(("slow", "replies"), [(Slow.HOLD, 2), (Slow.END, 10), (Slow.DROP, 10)])
def test_datagrams_form_a_run_unless_their_subscriber_may_overflow(slow, replies, is_guarded):
    receiver, queue = Receiver({}), SubscriberQueue(100_000, slow)
    receiver.hub.node.subscribe(RID + 2, GuardedQueue(queue, lambda: True) if is_guarded else queue, receiver.net.now)
    samples = [receiver.sample(at, b"", RID + 2, asks=True) for at in range(10)]
    assert len(receiver.receive(map(encoded, samples))) == replies


@pytest.mark.parametrize(("handler", "replies"), [(lambda _: None, 3), (SubscriberQueue(100, Slow.END), 10)])
def test_fragments_form_a_run_unless_their_subscriber_may_overflow(handler, replies):
    receiver = Receiver({})
    receiver.hub.node.subscribe(RID + 2, handler, receiver.net.now)
    fragments = [Fragment(receiver.first, 10, receiver.sample(at, b"x", RID + 2, asks=True)) for at in range(10)]
    assert len(receiver.receive(map(encoded, fragments))) == replies


def test_datagram_of_another_source_or_with_a_wrong_signature_does_not_continue_a_stream():
    plain, signed = Receiver({}), Receiver({"authentication": KEYS})
    first, second = plain.datagrams_of([b"own", b"foreign"])
    list(plain.hub.node.receive_all([(first, "device"), (second, "stranger")], plain.net.now))
    first, second = signed.datagrams_of([b"own", b"foreign"])
    first = signed.device.node.authenticator.sign(first, signed.hub.peer_id)
    list(signed.hub.node.receive_all([(first, "device"), (second, "device")], signed.net.now))
    assert plain.hub.received[RID] == signed.hub.received[RID] == [b"own"]


class BatchingNet(SimNet):
    """Nodes read their sockets once a millisecond."""

    def __init__(self, *arguments, **options):
        super().__init__(*arguments, **options)
        self._unread = {}

    def _arrive(self, source, target, datagram):
        if target not in self._unread:
            self.at(self.now + 0.001, lambda: self._read(self.nodes[target]))
        self._unread.setdefault(target, []).append((datagram, source))

    def _read(self, node):
        for replies in node.node.receive_all(self._unread.pop(node.address), self.now):
            self._carry(node, replies)
        self.pump(node)


@pytest.mark.quick("lossy-cumulative")
@sessions
@pytest.mark.parametrize("link", [{"loss": 0.1}, {"bandwidth": 256e3, "rtt": 0.1}], ids=["lossy", "slow"])
def test_small_and_large_samples_arrive_in_order_at_a_node_that_reads_batches(options, link):
    net = BatchingNet()
    net.connect("device", "hub", **link)
    device, hub = pair(net, **options)
    samples = [*numbered(400, 64), *numbered(1, 64_000), *numbered(100, 64)]
    device.write(device.publish(RID), *samples)
    net.run_until(lambda: device.node.settled)
    assert hub.received[RID] == samples


class TcpOrTunnel(BatchingNet):
    """TCP connects the device and the hub until it fails. From then on, a UDP tunnel with a small MTU does."""

    HUB, DEVICE = Locator("tcp", "hub", 1), Locator("tcp", "device", 2)
    has_tcp = True

    def _send(self, source, target, datagram):
        if isinstance(target, Locator) and self.has_tcp:
            seen_as = self.DEVICE if source == "device" else self.HUB
            self.at(self.now + 0.01, lambda: self._arrive(seen_as, target.host, datagram))
        elif not (self.has_tcp or isinstance(target, Locator)) and len(datagram) <= SAFE_DATAGRAM_BYTES:
            super()._send(source, target, datagram)


def test_large_samples_in_flight_arrive_when_a_session_moves_from_tcp_to_a_narrow_udp_path():
    net, samples = TcpOrTunnel(1, Impairments(delay=(0.01, 0.01))), numbered(3, 64_000)
    hub, device = start(net, "hub"), start(net, "device", net.HUB, "hub")
    subscribe(net, device, hub)
    device.write(device.publish(RID), *samples)
    net.run_until(lambda: hub.received[RID])
    net.has_tcp = False
    net.run_until(lambda: device.node.settled)
    assert (hub.received[RID], device.node.sessions.moved) == (samples, 1)
