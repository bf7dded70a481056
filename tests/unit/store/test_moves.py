"""After a crash at any moment, a message that was moving is in its source or in all of its targets."""

import asyncio
from dataclasses import replace

import pytest
from pika.spec import Basic, Channel, Tx

from forebay.api.v1alpha1 import StoreSpec
from forebay.msgstore.bodies import slab_index
from forebay.msgstore.reserve import Reserve
from forebay.store.backing import registry
from forebay.store.backing.registry import BUILT_IN, opener
from forebay.store.broker.broker import DELAYED_QUEUE
from forebay.store.queueing.commit.full_disk import RETRY_SECONDS
from support.common.ballast import FakeBallast, fill
from support.common.eventually import eventually
from support.common.fake_clock import FakeClock, settle
from support.store.amqp_peer import AmqpPeer
from support.store.broker import BrokerHarness
from support.store.hub import REJECT, REQUEUE, RecordingConsumer, RecordingPublisher, message, queue
from support.store.moves import PlugInQueue, RecordingDisk

EMBEDDED, LOGGED, STORED = b"e" * 100, b"l" * 5000, b"s" * 70_000
"""Bodies that are in the indexes, in the log, and in the message store from the start."""
BEFORE, AFTER = ("source",), ("first", "second")
FORWARDS_OVERFLOW = "reject-publish-dead-letter"
UIDS = {name: f"uid-{name}" for name in (*BEFORE, *AFTER)}


@pytest.fixture
async def core(monkeypatch):
    monkeypatch.setattr(slab_index, "SHARDS", 4)  # It makes the many recoveries cheap.
    monkeypatch.setattr(slab_index, "_SHARD_MASK", 3)
    monkeypatch.setattr(registry, "opener", lambda name: opener(name) if name == BUILT_IN else PlugInQueue.open)
    core = BrokerHarness(FakeClock())
    core.disk = RecordingDisk(limit=100 << 20)
    yield core
    core.disk.limit = 1 << 40
    await core.close()


async def start(core, body=EMBEDDED, *, source=None, second=None):
    """Open a queue with one message, and its two targets."""
    await core.open(
        queue("source", dead_letter_address="targets", **source or {}),
        queue("first", bindings=("targets", "first"), max_priority=2),
        queue("second", bindings=("targets", "second"), **second or {}),
    )
    await core.publish("source", body, priority=1)
    await core.hub.flush()


async def until(core, condition, step=0.0):
    async def holds():
        await core.pass_time(step)
        return condition()

    await eventually(holds, every=0.001)


async def arrival(core, step=0.0):
    """Wait until the targets have the message, and the source has let go of it."""
    await until(core, lambda: all(core.hub.queue(name).ready_messages for name in AFTER), step)
    await until(core, lambda: not core.status("source").dead_letters_pending)
    await core.hub.flush()


async def held(core):
    consumer = RecordingConsumer(core.hub, "source")
    await consumer.deliveries(1)
    await core.hub.flush()
    return consumer


async def transaction(core, body=EMBEDDED, *, publishes=True):
    """Return a client that is about to commit the acknowledgement of the message, and a copy for each target."""
    peer = await AmqpPeer(core).open()
    await peer.call(Tx.Select())
    await peer.call(Basic.Get(0, "source"))
    for name in AFTER if publishes else ():
        peer.publish(body, name)
    peer.send(Basic.Ack(1))
    await core.hub.flush()
    return peer


async def rejection(core, body=EMBEDDED):
    """Return a function that starts the move."""
    consumer = await held(core)
    return lambda: consumer.settle(1, disposition=REJECT)


async def commit(core, body=EMBEDDED):
    """Like `rejection`."""
    peer = await transaction(core, body)
    return lambda: peer.send(Tx.Commit())


either_move = pytest.mark.parametrize("prepare", [rejection, commit])


def before_next_write(core, action):
    """Await an action between the moment at which a commit takes a move and the one at which it writes that."""
    writer = core.hub._committer._writer

    async def write(batches, moves, **options):
        if moves:
            del writer.write
            await action()
        return await type(writer).write(writer, batches, moves, **options)

    writer.write = write


def after_next_write(core, action):
    """Await an action between the moment at which a commit has written a move and the one at which it confirms that."""
    writer = core.hub._committer._writer

    async def write(batches, moves, **options):
        outcome = await type(writer).write(writer, batches, moves, **options)
        if moves:
            del writer.write
            await action()
        return outcome

    writer.write = write


# Every kind of move
@pytest.mark.quick("stored-commit")
@either_move
@pytest.mark.parametrize("body", [EMBEDDED, LOGGED, STORED], ids=["embedded", "logged", "stored"])
async def test_move_is_atomic(core, prepare, body):
    await start(core, body, source={"max_priority": 1})
    move = await prepare(core, body)
    core.disk.record()
    move()
    await arrival(core)
    assert await core.disk.outcomes(body, **UIDS) == {BEFORE, AFTER}


@pytest.mark.slow
async def test_expiry_is_atomic(core):
    await start(core, source={"ttl_ms": 500})
    core.disk.record()
    await arrival(core, step=1)
    assert await core.disk.outcomes(EMBEDDED, **UIDS) == {BEFORE, AFTER}


@pytest.mark.slow
async def test_overflow_is_atomic(core):
    await start(core, source={"max_length": 1})
    core.disk.record()
    await core.publish("source", b"newer")
    await arrival(core)
    assert await core.disk.outcomes(EMBEDDED, **UIDS) == {BEFORE, AFTER}


@pytest.mark.slow
async def test_reaching_the_delivery_limit_is_atomic(core):
    await start(core, source={"delivery_limit": 1})
    consumer = await held(core)
    core.disk.record()
    consumer.settle(1, disposition=REQUEUE)
    await arrival(core)
    assert await core.disk.outcomes(EMBEDDED, **UIDS) == {BEFORE, AFTER}


@pytest.mark.slow
async def test_release_of_a_delayed_message_is_atomic(core):
    await start(core, b"other")
    peer = await AmqpPeer(core).open()
    peer.publish(EMBEDDED, "targets", "amq.topic", headers={"x-forebay-delay": 500})
    await until(core, lambda: core.broker.delayed.process and core.broker.delayed.process.ready_messages)
    core.disk.record()
    await arrival(core, step=1)
    assert await core.disk.outcomes(EMBEDDED, **UIDS | {"source": DELAYED_QUEUE.uid}) == {BEFORE, AFTER}


@pytest.mark.slow
async def test_acknowledgements_of_a_transaction_in_two_queues_are_atomic(core):
    await start(core)
    await core.publish("first", EMBEDDED)
    peer = await transaction(core, publishes=False)
    await peer.call(Basic.Get(0, "first"))
    peer.send(Basic.Ack(2))
    before_next_write(core, core.hub.storage.trimmer.trim)
    core.disk.record()
    assert isinstance(await peer.call(Tx.Commit()), Tx.CommitOk)
    assert await core.disk.outcomes(EMBEDDED, **UIDS) == {("first", "source"), ()}


@either_move
async def test_move_takes_one_record_and_one_sync_and_releases_the_old_body(core, prepare):
    await start(core, LOGGED)
    move = await prepare(core, LOGGED)
    wal = core.hub.storage.wal
    records, syncs = wal.records, wal.stats.syncs
    move()
    await arrival(core)
    assert (wal.records - records, wal.stats.syncs - syncs) == (1, 1)
    for name in AFTER:
        await core.hub.queue(name).purge()
    await core.reopen()
    assert core.hub.storage.persistent.stats.messages == 0


async def test_letters_stay_in_their_source_if_a_full_target_can_pass_on_only_some_of_them(core):
    await core.open(
        queue("source", dead_letter_address="relay"),
        queue("relay", max_length=1, overflow=FORWARDS_OVERFLOW, dead_letter_address="last"),
        queue("last", max_length=1, overflow="reject-publish"),
    )
    await core.publish("source", b"1", b"2", b"3")
    consumer = RecordingConsumer(core.hub, "source")
    await consumer.deliveries(3)
    consumer.settle(1, 3, REJECT)
    await until(core, lambda: core.hub.queue("last").ready_messages)
    await core.hub.flush()
    assert [await core.contents(name) for name in ("relay", "last")] == [[b"1"], [b"2"]]
    assert core.status("source").dead_letters_pending == 1
    await core.hub.queue("last").purge()
    await until(core, lambda: core.hub.queue("last").ready_messages, step=1)
    assert await core.contents("last") == [b"3"]


async def test_transient_message_that_is_paged_out_during_its_move_leaves_no_entry(core):
    await start(core)
    await core.publish("source", b"transient", transient=True)
    peer = await transaction(core)
    await peer.call(Basic.Get(0, "source"))
    peer.send(Basic.Ack(2))
    source = core.hub.queue("source").live

    async def page_out():
        source.shrink()

    after_next_write(core, page_out)
    assert isinstance(await peer.call(Tx.Commit()), Tx.CommitOk)
    assert len(source.core.backing.index) == 0


# Checkpoints
@pytest.mark.slow
@either_move
@pytest.mark.parametrize("mode", ["always", "none"])
async def test_checkpoints_before_and_after_the_record_do_not_split_a_move(core, prepare, mode):
    core.store = StoreSpec.model_validate({"fsync": {"mode": mode}})
    await start(core)
    await core.hub.storage.trimmer.trim()
    move = await prepare(core)
    source = core.hub.queue("source").live
    before_next_write(core, lambda: asyncio.to_thread(source.checkpoint))
    core.disk.record()
    move()
    await arrival(core)
    await asyncio.to_thread(source.checkpoint)
    assert await core.disk.outcomes(EMBEDDED, **UIDS) == {BEFORE, AFTER}


@pytest.mark.parametrize("mode", ["interval", "none"])
async def test_transaction_with_an_acknowledgement_is_synced_in_every_fsync_mode(core, mode):
    core.store = StoreSpec.model_validate({"fsync": {"mode": mode}})
    await start(core)
    peer = await transaction(core)
    assert isinstance(await peer.call(Tx.Commit()), Tx.CommitOk)
    core.disk.record()
    assert await core.disk.outcomes(EMBEDDED, **UIDS) == {AFTER}


async def test_trim_between_the_record_and_its_confirm_does_not_bring_the_message_back(core):
    await start(core)
    move = await rejection(core)
    writer = core.hub._committer._writer

    async def write(*changes, **options):
        outcome = await type(writer).write(writer, *changes, **options)
        if any(changes[1]):
            await core.hub.storage.trimmer.trim()
            core.disk.record()
        return outcome

    writer.write = write
    move()
    await arrival(core)
    assert await core.disk.outcomes(EMBEDDED, **UIDS) == {AFTER}


# Queues that stop
@pytest.mark.quick("first-commit")
@either_move
@pytest.mark.parametrize("name", ["source", "first"])
async def test_move_is_completed_once_although_a_queue_crashes_before_its_commit(core, prepare, name):
    await start(core, LOGGED)
    move = await prepare(core, LOGGED)
    live = core.hub.queue(name).live
    committer = core.hub._committer

    def take(moves):
        if moves:
            live.crash(RuntimeError("the test says so"))
        return type(committer)._take(committer, moves)

    committer._take = take
    core.disk.record()
    move()
    await until(core, lambda: core.hub.queue(name).live not in (None, live), step=0.1)
    await arrival(core)
    assert await core.disk.outcomes(LOGGED, **UIDS) == {BEFORE, AFTER}
    assert [await core.contents(each) for each in UIDS] == [[], [LOGGED], [LOGGED]]
    assert core.hub.storage.persistent.stats.messages == (1 if prepare is rejection else 2)


@pytest.mark.slow
@pytest.mark.parametrize("name", ["source", "first"])
async def test_move_is_atomic_while_a_queue_is_detached(core, name):
    await start(core)
    move = await rejection(core)
    detaching = asyncio.get_running_loop().create_future()

    async def detach():
        detaching.set_result(asyncio.ensure_future(core.apply(*(each for each in core.specs if each.name != name))))
        await settle()

    before_next_write(core, detach)
    core.disk.record()
    move()
    await (await detaching)
    assert await core.disk.outcomes(EMBEDDED, **UIDS) == {BEFORE, AFTER}


async def test_transaction_is_refused_if_its_deliveries_have_returned_to_a_crashed_queue(core):
    await start(core)
    peer = await transaction(core)
    core.hub.queue("source").live.failed = True
    assert (await peer.call(Tx.Commit())).NAME.endswith(".Close")
    await core.hub.flush()
    assert [await core.contents(name) for name in AFTER] == [[], []]


async def test_transaction_with_a_refused_message_acknowledges_nothing(core):
    await start(core, second={"max_length": 1, "overflow": "reject-publish"})
    await core.publish("second", b"full")
    peer = await transaction(core)
    assert isinstance(await peer.call(Tx.Commit()), Channel.Close)
    await core.restart(clean=False)
    assert await core.contents("source") == [EMBEDDED]


# A full disk
async def postpone_publish(core, address):
    """Leave room for a move, but not for a message that then holds up its queue."""
    core.disk.limit = core.disk.used() + 20_000
    RecordingPublisher(core.hub).send([message(address, STORED)])
    await until(core, lambda: core.hub.disk_full)


@pytest.mark.slow
@either_move
async def test_move_waits_as_a_whole_for_a_target_whose_publishes_do_not_fit(core, prepare):
    await start(core)
    move = await prepare(core)
    await postpone_publish(core, "second")
    core.disk.record()
    move()
    await until(core, lambda: core.hub.moves.pending)
    await core.hub.flush()
    await core.hub.storage.trimmer.trim()
    assert await core.disk.outcomes(EMBEDDED, **UIDS) == {BEFORE}
    core.disk.record()
    core.disk.limit += 50 << 20
    await arrival(core, step=RETRY_SECONDS)
    assert await core.disk.outcomes(EMBEDDED, **UIDS) == {BEFORE, AFTER}


@pytest.mark.slow
@either_move
async def test_shutdown_writes_no_part_of_a_move_that_waits_for_space(core, prepare):
    await start(core)
    move = await prepare(core)
    await postpone_publish(core, "second")
    core.disk.record()
    move()
    await until(core, lambda: core.hub.moves.pending)
    await core.close()
    assert await core.disk.outcomes(EMBEDDED, **UIDS) == {BEFORE}


async def test_crashed_source_restarts_only_after_its_move_that_waits_for_space(core):
    await start(core)
    move = await rejection(core)
    await postpone_publish(core, "second")
    move()
    await until(core, lambda: core.hub.moves.pending)
    core.hub.queue("source").live.crash(RuntimeError("the test says so"))
    for _ in range(5):
        await core.pass_time(RETRY_SECONDS)
        await core.hub.flush()
    assert core.hub.queue("source").live is None
    core.disk.limit += 50 << 20
    await until(core, lambda: core.hub.queue("source").live, step=RETRY_SECONDS)
    assert await core.contents("source") == []


async def test_dead_letter_moves_with_the_reserve_while_a_publish_to_its_source_does_not_fit(core):
    core.reserve = lambda disk: Reserve(FakeBallast(disk))
    await start(core)
    move = await rejection(core)
    await postpone_publish(core, "source")
    fill(core.disk)
    core.disk.record()
    move()
    await arrival(core)
    assert core.hub.disk_full
    assert await core.disk.outcomes(EMBEDDED, **UIDS) == {BEFORE, AFTER}


async def test_transaction_that_only_acknowledges_commits_while_a_publish_does_not_fit(core):
    core.reserve = lambda disk: Reserve(FakeBallast(disk))
    await start(core)
    peer = await transaction(core, publishes=False)
    await postpone_publish(core, "source")
    fill(core.disk)
    assert isinstance(await peer.call(Tx.Commit()), Tx.CommitOk)
    core.disk.record()
    assert await core.disk.outcomes(EMBEDDED, **UIDS) == {()}


async def test_queues_whose_changes_or_moves_wait_for_space_are_held_up(core):
    await start(core)
    move = await commit(core)
    await postpone_publish(core, "second")
    assert core.hub.held_up() == {UIDS["second"]}
    move()
    await until(core, lambda: core.hub.moves.pending)
    assert core.hub.held_up() == set(UIDS.values())
    core.disk.limit += 50 << 20
    await until(core, lambda: not core.hub.held_up(), step=RETRY_SECONDS)


async def test_transaction_that_only_acknowledges_is_retried_if_nothing_fits(core):
    await start(core)
    peer = await transaction(core, publishes=False)
    fill(core.disk)
    peer.send(Tx.Commit())
    await until(core, lambda: core.hub.disk_full)
    core.disk.limit += 50 << 20
    await until(core, lambda: not core.hub.disk_full, step=RETRY_SECONDS)
    assert isinstance(await peer.receive(), Tx.CommitOk)
    assert await core.contents("source") == []


# Queues that are not logged
@pytest.mark.quick("source-commit")
@either_move
@pytest.mark.parametrize("role", ["source", "second"])
async def test_message_leaves_only_after_it_has_arrived_if_a_plug_in_takes_part(core, prepare, role):
    await start(core, **{role: {"implementation": "plug-in"}})
    move = await prepare(core)
    core.disk.record()
    move()
    await arrival(core)
    await until(core, lambda: not core.status("source").unacked)
    await core.hub.flush()
    outcomes = await core.disk.outcomes(EMBEDDED, **UIDS)
    assert {each for each in outcomes if "source" not in each} == {AFTER}


async def test_transaction_ends_only_after_a_plug_in_has_stored_its_acknowledgement(core):
    await start(core, source={"implementation": "plug-in"})
    peer = await transaction(core)
    assert isinstance(await peer.call(Tx.Commit()), Tx.CommitOk)
    core.disk.record()
    assert await core.disk.outcomes(EMBEDDED, **UIDS) == {AFTER}


async def test_temporary_target_does_not_keep_a_move_from_being_atomic(core):
    await start(core)
    await core.apply(*core.specs, replace(queue("watcher", bindings=("targets",)), durable=False, temporary=True))
    move = await rejection(core)
    core.disk.record()
    move()
    await arrival(core)
    await until(core, lambda: core.hub.queue("watcher").ready_messages)
    assert await core.disk.outcomes(EMBEDDED, **UIDS) == {BEFORE, AFTER}
