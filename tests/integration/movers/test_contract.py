"""What every component that moves messages promises. Add a new one to `MOVERS`."""

import asyncio
import re
from itertools import count

import pytest

from forebay.migration.mosquitto import migration
from forebay.shovel import service
from forebay_spark.history import reader
from support.common.environment import CHECKOUT
from support.movers.brokers import (
    DeadLetterReplay,
    MosquittoMigration,
    RabbitMqMigration,
    Shovel,
)
from support.movers.store import InterruptibleStore
from support.movers.tables import ArchiveReplay, DeltaArchive, HistoryStream, ParquetArchive

MOVERS = [
    RabbitMqMigration,
    MosquittoMigration,
    Shovel,
    DeadLetterReplay,
    DeltaArchive,
    ParquetArchive,
    ArchiveReplay,
    HistoryStream,
]
RESENDING = RabbitMqMigration, MosquittoMigration, Shovel
"""Their deduplication shows only when a confirm is lost."""
NAMES = (f"orders-{number}" for number in count())


@pytest.fixture(scope="module")
def stores(tmp_path_factory):
    servers = [InterruptibleStore(tmp_path_factory.mktemp("store")) for _ in range(2)]
    for server in servers:
        asyncio.run(server.start())
    yield servers
    for server in servers:
        server.running.kill()


@pytest.fixture(params=MOVERS)
async def load(request, stores, tmp_path, monkeypatch):
    """A function that returns the mover of a virtual host, with messages in its source."""
    monkeypatch.setattr(migration, "RETRY_SECONDS", 0.1)
    monkeypatch.setattr(service, "FINISH_SECONDS", 0.2)
    monkeypatch.setattr(reader, "IDLE_SECONDS", 0)
    for store in stores:
        await store.reset()
    name = next(NAMES)

    async def load(host="shop"):
        mover = request.param(*stores, tmp_path, name, host)
        await mover.load()
        return mover

    return load


async def assert_moved(mover, *, may_repeat=False):
    arrived = await mover.arrived()
    assert (list(dict.fromkeys(arrived)) if may_repeat else arrived) == mover.bodies
    if mover.removes:
        assert await mover.waiting() == 0


@pytest.mark.quick(
    "RabbitMqMigration",
    "MosquittoMigration",
    "Shovel",
    "DeadLetterReplay",
    "ParquetArchive",
    "ArchiveReplay",
)
async def test_refusal_is_reported_and_a_rerun_moves_the_rest_in_order(load):
    mover = await load()
    await mover.refuse()
    assert not await mover.run()
    await mover.accept()
    assert await mover.run()
    await assert_moved(mover)


@pytest.mark.slow
async def test_completed_move_survives_a_power_loss_and_a_rerun_adds_nothing(load):
    mover = await load()
    assert await mover.run()
    await mover.lose_power()
    assert await mover.arrived() == mover.bodies
    assert await mover.run()
    await assert_moved(mover)


@pytest.mark.quick("HistoryStream")
async def test_power_loss_during_a_write_loses_and_repeats_nothing(load):
    mover = await load()
    await mover.run_into_crash(loses_power=True)
    assert await mover.run()
    await assert_moved(mover, may_repeat=mover.may_repeat)


@pytest.mark.slow
@pytest.mark.parametrize(
    "load",
    [each if each in RESENDING else pytest.param(each, marks=pytest.mark.slow) for each in MOVERS],
    indirect=True,
)
async def test_write_whose_confirm_is_lost_is_not_repeated(load):
    mover = await load()
    await mover.run_into_crash(loses_power=False)
    assert await mover.run()
    await assert_moved(mover, may_repeat=mover.may_repeat)


@pytest.mark.quick("Shovel", "DeadLetterReplay")
async def test_tenants_with_the_same_names_get_only_their_own_messages(load):
    mover, other = await load("shop"), await load("/")
    assert await mover.run()
    assert await other.arrived() == []
    assert await other.run()
    await assert_moved(mover)
    await assert_moved(other)


@pytest.mark.slow
@pytest.mark.parametrize("load", [MosquittoMigration], indirect=True)
async def test_session_without_messages_is_durable_when_the_migration_ends(load):
    mover = await load()
    mover.session.queued.clear()
    mover.bodies = [mover.session.client_id.encode()]  # the write to hold back
    await mover.run_into_crash(loses_power=True)


@pytest.mark.slow
def test_all_code_that_forwards_messages_belongs_to_a_mover():
    forwards = re.compile(r"forwarding=(True|not)|\.migrate_batch\(|\.load_mqtt_state\(")
    files = [file for top in ("services", "operator", "spark") for file in (CHECKOUT / top).rglob("*.py")]
    found = [str(file.relative_to(CHECKOUT)) for file in files if forwards.search(file.read_text())]
    assert found
    assert not [name for name in found if not name.startswith(tuple(mover.code for mover in MOVERS))]
