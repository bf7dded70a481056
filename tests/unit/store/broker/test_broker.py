"""Declarations, permissions and durable records of the broker."""

import asyncio

import pytest

from forebay.common.errors import FailedPreconditionError, PermissionDeniedError
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.store.broker.shared_publisher import OnConfirm
from forebay.store.queueing.loop_pass import INPUT, OUTPUT, LoopPass
from support.store.broker import FakeUser
from support.store.hub import restart_quickly

QUORUM = {"x-queue-type": "quorum"}


@pytest.mark.quick("fanout-expected3")
@pytest.mark.parametrize(
    ("kind", "expected"),
    [
        ("direct", {"exact"}),
        ("topic", {"exact", "pattern"}),
        ("headers", {"red"}),
        ("fanout", {"exact", "pattern", "red"}),
    ],
)
async def test_exchange_routes_by_its_type_after_a_power_loss(core, kind, expected):
    session = core.session()
    await session.declare_exchange(pb.Exchange(name="events", type=kind, durable=True))
    for name, key in {"exact": "a.b", "pattern": "a.*", "red": "c"}.items():
        await core.declare(name)
        await session.bind(
            pb.Binding(exchange="events", destination=name, routing_key=key, arguments=f'{{"color": "{name}"}}')
        )
    await core.restart(clean=False)
    message = pb.Message(exchange="events", address="a.b", headers={"color": "red"})
    assert set(core.broker.route(message)) == expected
    await core.session().delete_exchange("events")
    assert core.broker.route(message) == ()


async def test_exclusive_queue_belongs_to_its_session_and_ends_with_it(core):
    owner = core.session()
    await owner.declare_queue(pb.QueueDeclaration(name="mine", exclusive=True))
    with pytest.raises(FailedPreconditionError, match="exclusive"):
        core.session().queue("mine")
    owner.close()
    assert not core.broker.has_queue("mine")


async def test_concurrent_declarations_create_one_queue(core):
    first, second = await asyncio.gather(core.declare("jobs"), core.declare("jobs"))
    assert first is second
    with pytest.raises(FailedPreconditionError, match="x-max-length"):
        await core.declare("jobs", {"x-max-length": 1})


async def test_deleted_queue_is_retained_only_if_it_has_messages(core):
    for name in ("empty", "full"):
        await core.declare(name)
    await core.publish("full", b"x", exchange="")
    assert [await core.session().delete_queue(name) for name in ("empty", "full")] == [0, 1]
    assert core.retained() == ["full"]


async def test_client_cannot_delete_a_resource(core):
    with pytest.raises(PermissionDeniedError, match="StoreQueue"):
        await core.session().delete_queue("orders")


async def test_dead_letters_are_no_detour_around_permissions(core):
    declaration = pb.QueueDeclaration(name="jobs", arguments='{"x-dead-letter-exchange": "secret"}')
    with pytest.raises(PermissionDeniedError, match="no write access"):
        await core.session(FakeUser()).declare_queue(declaration)
    assert not core.broker.has_queue("jobs")


async def test_only_an_unrestricted_caller_may_name_another_user(core):
    core.session().check_user_id("other")
    core.session(FakeUser()).check_user_id("guest")
    with pytest.raises(PermissionDeniedError, match="user_id"):
        core.session(FakeUser()).check_user_id("other")


async def test_configuration_in_progress_does_not_undo_a_quorum_declaration(core):
    async with core.broker.quorum_queues.configuring(core.specs) as specs:
        declaring = asyncio.ensure_future(core.declare("orders", QUORUM))
        await core.until(lambda: core.broker.table.values)
        await core.broker.table.flush()
        await core.apply(*specs)
    assert (await declaring).status().always_persistent


async def test_quorum_declaration_is_forgotten_with_the_data(core):
    await core.declare("orders", QUORUM)
    await core.apply()
    core.broker.quorum_queues.sweep(core.hub.is_stored)
    assert core.broker.table.values
    await core.hub.erase("uid-orders")
    core.broker.quorum_queues.sweep(core.hub.is_stored)
    assert not core.broker.table.values


@pytest.mark.parametrize("crash", [False, True])
async def test_table_has_its_last_flushed_values_after_a_power_loss(core, monkeypatch, crash):
    restart_quickly(monkeypatch)
    table = core.broker.table
    for key in "abc":
        table.put(key, b"old")
    await table.flush()
    if crash:
        table.queue.process.live.crash(RuntimeError("injected"))
    table.put("a", b"new")
    table.delete("b")
    await table.flush()
    await core.restart(clean=False)
    assert core.broker.table.values == {"a": b"new", "c": b"old"}


@pytest.mark.slow
async def test_each_sender_of_a_shared_batch_gets_its_own_outcome(core):
    await core.declare("small", {"x-max-length": 1, "x-overflow": "reject-publish"})
    outcomes = {}
    message = pb.Message(body=b"x")
    for number, name in enumerate(["small", "small", "orders"]):
        sender = OnConfirm(lambda refusal, number=number: outcomes.update({number: refusal is None}))
        core.broker.publisher.publish(sender, message, message.SerializeToString(), (name,))
    await core.until(lambda: len(outcomes) == 3)
    assert outcomes == {0: True, 1: False, 2: True}


async def test_loop_pass_runs_later_phases_at_once_despite_a_failing_step():
    loop_pass = LoopPass()
    ran = []
    loop_pass.add(INPUT, lambda: 1 / 0)
    loop_pass.add(INPUT, lambda: loop_pass.add(INPUT, lambda: ran.append("input")))
    loop_pass.add(INPUT, lambda: loop_pass.add(OUTPUT, lambda: ran.append("output")))
    await asyncio.sleep(0)
    assert ran == ["output"]
    await asyncio.sleep(0)
    assert ran == ["output", "input"]
