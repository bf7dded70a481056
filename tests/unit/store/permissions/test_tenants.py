"""The limits and credentials of one virtual host or user affect no other."""

from contextlib import AsyncExitStack, aclosing
from dataclasses import replace

import pytest
from pika.spec import Channel, Queue

from forebay.common.errors import ResourceExhaustedError
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.store.budgets.memory_shares import STREAM_BYTES
from support.common.eventually import eventually
from support.store.hub import CONFIRMED, REFUSED
from support.store.socketless import EVERYTHING, PASSWORD
from unit.store.grpc.streams import Requests
from unit.store.permissions import table
from unit.store.permissions.clients import Amqp, RefusedError
from unit.store.permissions.grants import add_user, all_but

SHOP = EVERYTHING | {"virtualHost": "shop"}


def with_tenants(store, **limits):
    store.spec = {"virtualHosts": [{"name": "shop", "limits": limits}]}
    store.user("shop", SHOP)
    store.user("other", EVERYTHING)
    return store.running()


async def shop(store, password=PASSWORD):
    return await Amqp(store).login("shop", "shop", password)


async def connections(store):
    return (await store.call("ListConnections")).connections


def reasons(store):
    return {each.reason for each in store.service.degradations()}


async def test_user_cannot_enter_another_virtual_host(store):
    async with with_tenants(store):
        with pytest.raises(RefusedError, match="no access to the virtual host 'shop'"):
            await Amqp(store).login("other", "shop")


async def test_limits_of_a_virtual_host_spare_the_others(store):
    async with with_tenants(store, maxConnections=1, maxQueues=1):
        client = await shop(store)
        with pytest.raises(RefusedError, match="'shop' has reached its limit of 1 connection:"):
            await shop(store)
        await client.call(Queue.Declare(queue="first"))
        with pytest.raises(RefusedError, match="maxQueues"):
            await client.call(Queue.Declare(queue="second"))
        other = await Amqp(store).login("other")
        assert isinstance(await other.call(Queue.Declare(queue="second")), Queue.DeclareOk)


async def test_limits_of_a_user_span_its_connections_and_end_none(store):
    async with with_tenants(store):
        clients = first, second = await shop(store), await shop(store)
        store.user("shop", SHOP, limits={"maxConnections": 2, "maxChannels": 2})
        await store.apply()
        await first.call(Channel.Close(200, "", 0, 0))
        await first.call(Channel.Open())
        with pytest.raises(RefusedError, match="user 'shop' has reached its limit of 2"):
            await shop(store)
        with pytest.raises(RefusedError, match=r"530.*maxChannels"):
            await second.call(Channel.Open(), 2)
        for client in clients:
            client.transport.close()
        await store.flush()
        again = await shop(store)
        assert isinstance(await again.call(Channel.Open(), 2), Channel.OpenOk)


async def test_leaked_streams_leave_the_reserve_of_another_virtual_host(store):
    async def leak(count):
        for _ in range(count):
            responses = await streams.enter_async_context(aclosing(store.handle("Publish", Requests(), "shop")))
            await anext(responses)

    store.add("StoreQueue", "orders")
    async with with_tenants(store), AsyncExitStack() as streams:
        store.service._shares = replace(store.service._shares, budget=40 * STREAM_BYTES)
        with pytest.raises(ResourceExhaustedError, match=r"virtual host 'shop' has \d+ gRPC streams"):
            await leak(40)
        assert await store.publish(pb.Message(address="orders"), user="other") == [CONFIRMED]


@pytest.mark.parametrize("delay_ms", [0, 3_600_000])
async def test_full_virtual_host_is_stopped_alone_until_it_has_room(store, delay_ms):
    async def is_full(expected):
        await store.clock.run(1)
        return ("VirtualHostFull" in reasons(store)) == expected

    large = pb.Message(exchange="shop::", address="big", body=bytes(1_100_000), delay_ms=delay_ms)
    store.add("StoreQueue", "orders")
    async with with_tenants(store, maxStoredBytes="1MiB"):
        await store.call("DeclareQueue", queue={"name": "shop::big", "durable": True})
        await store.publish(large)
        await eventually(lambda: is_full(True))
        assert await store.publish(large, pb.Message(address="orders", delay_ms=delay_ms)) == [REFUSED, CONFIRMED]
        waiting = await shop(store)
        waiting.publish(b"kept", "big")
        other = await Amqp(store).login("other")
        other.publish(b"x", "orders")
        await other.confirmed()
        assert [each.user for each in await connections(store) if "maxStoredBytes" in each.blocked] == ["shop"]
        await store.call("Purge", queue="amq.delayed" if delay_ms else "shop::big")
        await eventually(lambda: is_full(False))
        await waiting.confirmed()
        assert await store.bodies("shop::big") == [b"kept"]


async def test_rotation_ends_only_the_logins_of_a_removed_password(store):
    async with with_tenants(store):
        old = await shop(store)
        store.user("shop", SHOP, passwords=["new", PASSWORD])
        await store.apply()
        new = await shop(store, "new")
        await old.call(Channel.Open(), 2)
        await shop(store)
        assert [each.second_password for each in await connections(store)] == [True, False, True]
        store.user("shop", SHOP, passwords=["new"])
        await store.apply()
        with pytest.raises(RefusedError, match=r"320.*password was removed"):
            await old.receive()
        assert isinstance(await new.call(Channel.Open(), 2), Channel.OpenOk)
        with pytest.raises(RefusedError, match="login was refused"):
            await shop(store)


async def test_binding_routes_only_while_its_user_may_read_the_source(store):
    async def routes():
        return await store.publish(pb.Message(exchange="shop::amq.fanout")) == [CONFIRMED]

    async with with_tenants(store):
        client = await shop(store)
        await client.call(Queue.Declare(queue="tap", durable=True))
        await client.call(Queue.Bind(0, "tap", "amq.fanout"))
        del store.resources["StoreUser", "shop"]
        await store.apply()
        assert await routes()
        store.user("shop", SHOP | {"read": "^tap$"})
        await store.apply()
        assert not await routes()
        del store.resources["StoreUser", "shop"]
        await store.apply()
    async with store.running():
        assert not await routes()
        assert "BindingsSuspended" in reasons(store)
        store.user("shop", SHOP)
        await store.apply()
        assert await routes()


@pytest.mark.parametrize(
    ("binding", "needs"), [(table.TO_QUEUE, table.BIND_QUEUE), (table.TO_EXCHANGE, table.BIND_EXCHANGE)]
)
async def test_binding_is_suspended_only_without_access_to_its_source(store, binding, needs):
    add_user(store, "app", needs)
    async with store.running():
        await table.populate(store)
        await store.call("Bind", "app", binding=binding | table.NEW_KEY)
        for lost in needs:
            add_user(store, "app", all_but(lost))
            await store.apply()
            assert ("BindingsSuspended" in reasons(store)) == lost.startswith("read events"), lost
        add_user(store, "app", ())
        store.spec = {"mirrors": -1}
        await store.apply(valid=False)
        assert "BindingsSuspended" in reasons(store)


async def test_suspended_binding_is_named_by_a_dry_run_and_by_apply_until_access_returns(store):
    store.user("app", EVERYTHING)
    async with store.running():
        await table.populate(store)
        await store.call("Bind", "app", binding=table.TO_QUEUE | table.NEW_KEY)
        store.user("app", {"read": "^jobs$"})
        planned = await store.plan()
        assert not reasons(store)
        [warning] = (await store.apply())[0].warnings
        assert "from 'events' to 'jobs' with the key 'new' (bound by 'app')" in warning
        assert planned[0].warnings == (warning,)
        assert [each.message for each in store.service.degradations()] == [warning]
        store.user("app", {"read": "^(jobs|events)$"})
        assert not (await store.plan())[0].warnings
        assert not (await store.apply())[0].warnings


@pytest.mark.parametrize("reason", ["ForwardingSuspended", "ForwardingOrphaned"])
@pytest.mark.parametrize("kind", ["queue", "exchange"])
async def test_dead_letter_and_alternate_exchanges_are_named_by_a_dry_run_and_by_apply(store, kind, reason):
    store.user("app", EVERYTHING)
    async with store.running():
        if kind == "queue":
            declaration = {"name": "sales", "arguments": '{"x-dead-letter-exchange": "amq.fanout"}'}
            await store.call("DeclareQueue", "app", queue=declaration)
        else:
            declaration = {"name": "sales", "type": "direct", "arguments": '{"alternate-exchange": "amq.fanout"}'}
            await store.call("DeclareExchange", "app", exchange=declaration)
        if reason == "ForwardingSuspended":
            store.user("app", {"write": "^sales$"})
        else:
            del store.resources["StoreUser", "app"]
        planned = await store.plan()
        assert not reasons(store)
        [warning] = (await store.apply())[0].warnings
        assert "from 'sales' to 'amq.fanout' (declared by 'app')" in warning
        assert (planned[0].warnings, reasons(store)) == ((warning,), {reason})


async def test_binding_of_a_deleted_user_is_reported_until_another_user_binds_it(store):
    for name in ("old", "new"):
        store.user(name, EVERYTHING)
    async with store.running():
        await table.populate(store)
        await store.call("Bind", "old", binding=table.TO_QUEUE | table.NEW_KEY)
        del store.resources["StoreUser", "old"]
        planned = await store.plan()
        [warning] = (await store.apply())[0].warnings
        assert "(bound by 'old'). Bind them as another user" in warning
        assert planned[0].warnings == (warning,)
        assert reasons(store) == {"BindingsOrphaned"}
        await store.call("Bind", "new", binding=table.TO_QUEUE | table.NEW_KEY)
        assert not reasons(store)


async def test_deleting_a_user_does_not_resume_its_suspended_binding(store):
    for name in ("old", "new"):
        store.user(name, EVERYTHING)
    async with store.running():
        await table.populate(store)
        for name in ("old", "new"):
            await store.call("Bind", name, binding=table.TO_QUEUE | table.NEW_KEY)
        del store.resources["StoreUser", "old"]
        store.user("new", {"read": "^jobs$"})
        await store.apply()
        del store.resources["StoreUser", "new"]
        await store.apply()
        assert reasons(store) == {"BindingsSuspended"}
        store.user("old", EVERYTHING)
        await store.apply()
        assert not reasons(store)


async def test_binding_of_a_team_is_suspended_outside_its_grant(store):
    grant = {"namespace": "red", "names": ["jobs"], "read": ["events"]}
    store.spec = {"grants": [grant], "virtualHosts": [{"name": "shop"}]}
    store.user("app.red.forebay-team", EVERYTHING, username="red.app")
    async with store.running():
        await table.populate(store)
        await store.call("Bind", "red.app", binding=table.TO_QUEUE | table.NEW_KEY)
        for change in ({"names": ["other"]}, {"read": []}, {"virtualHost": "shop"}, {"namespace": "blue"}, {}):
            store.spec["grants"] = [grant | change]
            await store.apply()
            assert ("BindingsSuspended" in reasons(store)) == bool(change), change
