"""Pull and periodic subscriptions, and histories, that are wider than a device's publish right."""

import pytest

from forebay.protocols.conduit.declarations.declared_qos import DeclaredQos
from forebay.protocols.conduit.wire.messages import PERIODIC, Period, SubscriptionMode
from forebay.protocols.conduit.wire.properties import Durability
from support.conduit.simulated_network import numbered
from unit.protocols.conduit.access.plant import Plant, device

ALLOWED, FORBIDDEN = "/plant/oven/temp", "/plant/kiln/temp"
BUFFERED_MODES = [each for each in SubscriptionMode if each is not SubscriptionMode.PUSH]


class Scene:
    """A subscription of the node, and a device with a publisher within its right and one outside of it."""

    def __init__(self, mode=SubscriptionMode.PULL, pattern="/plant/**", period=None, **options):
        self.plant = Plant(device("oven", ["/plant/oven/**"], ["/**"]))
        self.hub, self.received, self.room = self.plant.hub, [], 1000
        self.subscriber = self.hub.call("declare_subscriber", pattern, self._take, mode=mode, period=period, **options)
        self.oven = self.plant.join("oven")
        self.allowed, self.forbidden = self.oven.publish(ALLOWED), self.oven.publish(FORBIDDEN)
        self.plant.settle()

    def _take(self, delivery):
        accepted = delivery.payloads[: self.room - len(self.received)]
        self.received += accepted
        return len(accepted)

    def write(self, *samples):
        self.oven.write(self.allowed, *samples)
        self.plant.settle()

    def pull(self, limit=None):
        self.hub.call("pull", self.subscriber, limit=limit)
        self.plant.settle()

    def taken(self, publisher):
        return self.oven.node.publisher(publisher).taken_from(0)


@pytest.mark.quick("4-/plant/*/temp")
@pytest.mark.parametrize("pattern", ["/plant/**", "/plant/*/temp"])
@pytest.mark.parametrize("mode", BUFFERED_MODES)
def test_only_the_permitted_sample_is_taken_and_received(mode, pattern):
    scene = Scene(mode, pattern, Period(0, 100, 50) if mode in PERIODIC else None)
    scene.oven.write(scene.forbidden, b"900")
    scene.write(b"180")
    assert (scene.taken(scene.forbidden), scene.taken(scene.allowed)) == (0, 1)
    is_pushed = mode in (SubscriptionMode.PERIODIC_PUSH, SubscriptionMode.PUSH_AND_PULL)
    assert scene.received == [b"180"] * is_pushed
    scene.pull()
    assert scene.received == [b"180"] * (2 if mode is SubscriptionMode.PUSH_AND_PULL else 1)


def test_sample_that_is_written_by_uri_waits_for_a_pull():
    scene = Scene()
    for uri in (ALLOWED, FORBIDDEN):
        scene.oven.call("write_uri", uri, [uri.encode()])
    scene.plant.settle()
    assert scene.received == []
    scene.pull()
    assert scene.received == [ALLOWED.encode()]


def test_buffer_takes_only_what_its_subscription_matches():
    scene = Scene(pattern="/plant/*/flow")
    scene.hub.subscribe(ALLOWED)
    scene.plant.settle()
    scene.write(b"180")
    scene.pull()
    assert (scene.received, scene.hub.received) == ([], {ALLOWED: [b"180"]})


def test_subscription_within_the_right_leaves_the_samples_on_the_device():
    scene = Scene(pattern="/plant/oven/*")
    assert not scene.oven.reaches(scene.allowed)
    scene.write(b"180")
    scene.pull()
    assert scene.received == [b"180"]


@pytest.mark.quick("70-8-64")
@pytest.mark.parametrize(("count", "size", "kept"), [(70, 8, 64), (6, 1 << 18, 4)])
def test_pulls_get_the_latest_samples_up_to_their_limit(count, size, kept):
    scene, samples = Scene(), numbered(count, size)
    scene.pull()
    scene.write(*samples)
    scene.plant.net.run_until(lambda: scene.taken(scene.allowed) == count)
    scene.plant.settle()
    scene.pull(1)
    assert scene.received == [samples[-kept]]
    scene.pull()
    assert scene.received == samples[-kept:]


def test_pulled_samples_wait_for_a_full_subscriber():
    scene = Scene()
    scene.room = 1
    for samples in ([b"1", b"2"], [b"3"]):
        scene.write(*samples)
        scene.pull()
    assert scene.received == [b"1"]
    scene.room = 3
    scene.plant.settle()
    assert scene.received == [b"1", b"2", b"3"]


@pytest.mark.parametrize("mode", sorted(PERIODIC))
def test_periodic_samples_wait_for_the_window(mode):
    scene = Scene(mode, period=Period(3000, 10_000, 100))
    scene.write(b"180")
    scene.pull()
    assert scene.received == []
    scene.plant.net.run(3)
    assert scene.received == [b"180"]


def test_burst_within_an_open_window_is_complete():
    scene = Scene(SubscriptionMode.PERIODIC_PUSH, period=Period(0, 60_000, 30_000))
    scene.write(*numbered(200))
    assert scene.received == numbered(200)


def test_samples_are_not_kept_for_a_later_subscriber():
    scene = Scene()
    scene.write(b"180")
    scene.hub.call("forget_subscriber", scene.subscriber)
    scene.subscriber = scene.hub.subscribe("/plant/**", mode=SubscriptionMode.PULL)
    scene.plant.settle()
    scene.pull()
    assert scene.hub.deliveries == []


@pytest.mark.quick("2-2")
@pytest.mark.parametrize("mode", [SubscriptionMode.PUSH, SubscriptionMode.PUSH_AND_PULL, SubscriptionMode.PULL])
@pytest.mark.parametrize("durability", [Durability.TRANSIENT, Durability.PERSISTENT])
def test_history_does_not_take_a_forbidden_sample(durability, mode):
    scene = Scene(pattern="/other")
    for uri in (ALLOWED, FORBIDDEN):
        scene.oven.define(uri, qos=DeclaredQos(None, durability))
    scene.plant.settle()
    scene.oven.write(scene.forbidden, b"900")
    scene.write(b"180")
    scene.hub.subscribe("/plant/**", mode=mode, history=5)
    scene.plant.settle()
    scene.oven.write(scene.forbidden, b"901")
    scene.plant.settle()
    assert [scene.oven.node.publisher(scene.forbidden).taken_from(each) for each in (0, 1)] == [0, 0]
    assert scene.hub.received == ({} if mode is SubscriptionMode.PULL else {ALLOWED: [b"180"]})


@pytest.mark.quick("subscription")
@pytest.mark.parametrize("end", ["session", "subscription"])
def test_buffer_that_has_ended_frees_its_samples_before_its_window_opens(end):
    scene = Scene(SubscriptionMode.PERIODIC_PUSH, period=Period(600_000, 600_000, 100))
    scene.write(b"180")
    buffers = scene.hub.node.declarations._device_buffers
    [(_, _, buffer)] = buffers._schedule
    assert buffer.kept
    if end == "session":
        buffers.remove_peer(buffer.peer)
    else:
        scene.hub.call("forget_subscriber", scene.subscriber)
    scene.plant.settle()
    assert not buffer.kept
