"""A broker whose queues reject messages, and the dead letters that it sets aside."""

import pytest

from forebay.msgstore.bodies import slab_index
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.store.queueing.dead_letters.set_aside import SET_ASIDE
from support.common.eventually import eventually
from support.common.fake_clock import FakeClock
from support.store.broker import BrokerHarness
from support.store.hub import CONFIRMED, REJECT, REQUEUE, RecordingConsumer
from support.store.moves import RecordingDisk

TO_FANOUT = {"x-dead-letter-exchange": "amq.fanout"}


@pytest.fixture
async def core(monkeypatch):
    monkeypatch.setattr(slab_index, "SHARDS", 4)  # It makes the recoveries cheap.
    monkeypatch.setattr(slab_index, "_SHARD_MASK", 3)
    core = BrokerHarness(FakeClock())
    core.disk = RecordingDisk(limit=100 << 20)
    await core.open()
    yield core
    await core.close()


async def subscribe(core, name, settings=None):
    await core.declare(name, settings)
    await core.session().bind(pb.Binding(exchange="amq.fanout", destination=name))


async def until(core, condition):
    async def holds():
        await core.pass_time(0.01)
        return condition()

    await eventually(holds, every=0.001)


async def idle(core, name="jobs"):
    await until(core, lambda: not core.status(name).dead_letters_pending)
    await core.hub.flush()


async def reject(core, *bodies, name="jobs"):
    assert await core.publish(name, *bodies, exchange="") == [CONFIRMED] * len(bodies)
    consumer = RecordingConsumer(core.hub, name, credit=len(bodies))
    await consumer.deliveries(len(bodies))
    consumer.settle(1, len(bodies), REJECT)
    consumer.close()


async def fail(core, *bodies, name="jobs", **fields):
    """Publish jobs, and fail the first delivery of each."""
    host, separator, local = name.rpartition("::")
    assert await core.publish(local, *bodies, exchange=host + separator, **fields) == [CONFIRMED] * len(bodies)
    consumer = RecordingConsumer(core.hub, name, credit=len(bodies))
    for number in range(1, len(bodies) + 1):
        await consumer.deliveries(number)
        consumer.settle(number, disposition=REQUEUE)
    consumer.close()


async def failed_jobs(core, name="jobs"):
    await idle(core, name)
    keeper, _ = core.session().searchable(name, failed=True)
    return [each.message for each in (await keeper.browse(0, 1000)).deliveries] if keeper else []


async def failed_bodies(core, name="jobs"):
    return [job.body for job in await failed_jobs(core, name)]


async def set_aside(core, name=SET_ASIDE):
    return [each.message.body for each in (await core.session().inspect(name).browse(0, 1000)).deliveries]
