"""What a confirm promises: kind of queue, persistence, body size, targets and fsync mode, across a power loss."""

from random import Random

import pytest
from pika.spec import Basic, Confirm

from forebay.api.v1alpha1 import StoreSpec
from forebay.msgstore.bodies import slab_index
from forebay.msgstore.queue_index.records import EMBED_BELOW
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.store.backing import registry
from forebay.store.backing.registry import BUILT_IN, opener
from support.common.fake_clock import FakeClock, settle
from support.common.power_loss import PowerLossDisk
from support.store.amqp_peer import AmqpPeer
from support.store.hub import CONFIRMED, HubHarness, queue
from support.store.moves import PlugInQueue

SIZES = 0, 10, EMBED_BELOW - 100, EMBED_BELOW - 1, EMBED_BELOW, 300_000
"""The threshold applies to the body together with its properties, which take less than 100 bytes."""
BODIES = [Random(size).randbytes(size) for size in SIZES]
KEEPS_TRANSIENT = {"classic": False, "quorum": True, "resource": False, "always-persistent": True, "claimed": True}
"""By kind of queue. The last three are StoreQueues."""
TARGETS = [
    *([kind] for kind in KEEPS_TRANSIENT),
    ["classic", "resource"],
    ["quorum", "quorum"],
    list(KEEPS_TRANSIENT),
]
INTERVAL = 0.125
"""Shorter than the period of any other background work, which could sync too."""


async def create(core, name, kind):
    if kind in ("classic", "quorum"):
        await core.declare(name, {"x-queue-type": kind})
    else:
        await core.apply(*core.specs, queue(name, always_persistent=kind == "always-persistent"))
    if kind == "claimed":
        await core.session().queue(name).claim("reader")
    await core.session().bind(pb.Binding(exchange="amq.topic", destination=name, routing_key="all"))


@pytest.fixture(autouse=True)
def small_index(monkeypatch):
    """Make the many restarts cheap."""
    monkeypatch.setattr(slab_index, "SHARDS", 4)
    monkeypatch.setattr(slab_index, "_SHARD_MASK", 3)


async def publish_with_amqp(core, body, transient):
    peer = await AmqpPeer(core).open()
    await peer.call(Confirm.Select())
    peer.publish(body, "all", "amq.topic", delivery_mode=1 if transient else 2)
    assert isinstance(await peer.receive(), Basic.Ack)
    peer.transport.close()


@pytest.mark.slow
@pytest.mark.parametrize("transient", [False, True], ids=["persistent", "transient"])
@pytest.mark.parametrize("kinds", TARGETS, ids="+".join)
async def test_power_loss_right_after_a_confirm_keeps_exactly_the_durable_messages(core, kinds, transient):
    async def lose_power(confirmed):
        await core.restart(clean=False)
        for name, kind in targets.items():
            expected = confirmed if KEEPS_TRANSIENT[kind] or not transient else []
            found = await core.contents(name)
            assert list(map(len, found)) == list(map(len, expected)), name
            assert found == expected, name
        assert not core.problems()

    targets = {f"{kind}-{number}": kind for number, kind in enumerate(kinds)}
    for name, kind in targets.items():
        await create(core, name, kind)
    # Each size has its own power loss, because the sync of a later message would hide a missing one.
    for count, body in enumerate(BODIES, 1):
        await publish_with_amqp(core, body, transient)
        await lose_power(BODIES[:count])
    # A batch, as gRPC sends it, mixes the sizes in one commit.
    assert await core.publish("all", *BODIES, transient=transient) == [CONFIRMED] * len(BODIES)
    await lose_power(BODIES * 2)


async def pass_interval(core):
    """Let the fsync interval end, and wait until the next one has begun."""
    await settle()
    core.clock.advance(INTERVAL)
    await core.until(lambda: any(deadline == core.clock.now + INTERVAL for deadline, *_ in core.clock.sleepers))


@pytest.mark.quick("always-variable-0", "interval-variable-1", "interval-plug-in-1")
@pytest.mark.parametrize("max_priority", [0, 1])
@pytest.mark.parametrize("implementations", [[BUILT_IN], ["plug-in"], [BUILT_IN, "plug-in"]], ids="+".join)
@pytest.mark.parametrize("mode", ["always", "interval", "none"])
async def test_power_loss_keeps_confirmed_messages_from_the_time_that_the_fsync_mode_promises(
    monkeypatch, mode, implementations, max_priority
):
    """That time is the confirm, the end of the interval, or a clean stop."""
    monkeypatch.setattr(registry, "opener", lambda name: opener(name) if name == BUILT_IN else PlugInQueue.open)
    core = HubHarness(PowerLossDisk(), FakeClock())
    core.store = StoreSpec.model_validate({"fsync": {"mode": mode, "interval": f"{INTERVAL * 1000:.0f}ms"}})
    await core.open(
        *(queue(name, bindings=("all",), implementation=name, max_priority=max_priority) for name in implementations)
    )
    bodies = [BODIES[1], BODIES[-2]]
    for count, body in enumerate(bodies, 1):
        assert await core.publish("all", body) == [CONFIRMED]
        if mode == "interval":
            await pass_interval(core)
        elif mode == "none":
            await core.close()
        await core.restart(clean=False)
        for name in implementations:
            assert await core.contents(name) == bodies[:count]
    await core.close()
