"""Rules and listeners change in a running router."""

import socket

import pytest

from forebay.client.router import DroppedError
from support.common.eventually import eventually
from support.common.ports import free_port
from support.router.threads import Inbox

pytestmark = pytest.mark.slow


@pytest.mark.parametrize("others", [{}, {"maxThreads": -1}], ids=["valid", "beside an invalid field"])
async def test_a_change_of_domains_closes_a_link_that_is_no_longer_admitted(make_router, others):
    east, west = make_router("east", domain="east"), make_router("west", domain="west")
    east.link("to-west", "west", west.address)
    for each in (west, east):
        await each.start()
    await eventually(west.routes)
    west.spec |= {"domains": [{"domain": "north"}]} | others
    await west.apply()
    assert await west.routes() == []

    async def is_refused():
        return any("may not link for domain east" in link.problem for link in (await east.view()).links)

    await eventually(is_refused)
    assert any(each.value for each in await west.scrape() if each.labels.get("reason") == "LINK_DENIED")


async def test_a_change_of_names_ends_the_threads_that_are_no_longer_allowed(make_router):
    router = make_router()
    await router.start()
    async with router.process("one") as one, router.process("two") as two:
        alice, bob = await one.thread("alice"), await two.thread("bob", Inbox())
        router.spec["names"] = [{"principal": "*", "names": ["alice"]}]
        await router.applied()
        await eventually(bob.ended.done)
        with pytest.raises(DroppedError):
            await alice.send_confirmed("bob", "m")


async def test_the_tcp_listener_reports_a_port_in_use_and_then_moves(make_router):
    with socket.create_server(("127.0.0.1", 0)) as taken:
        router = make_router(unixSocket=False)
        await router.start()
        router.spec["listeners"] = {"tcp": {"port": taken.getsockname()[1]}}
        [violation] = (await router.apply())["Router/main"].violations
    assert violation.field == "spec.listeners.tcp"
    router.spec["listeners"] = {"tcp": {"port": free_port()}}
    await router.applied()
    async with router.process("one"):
        assert [each.transport for each in (await router.view()).processes] == ["tcp"]
