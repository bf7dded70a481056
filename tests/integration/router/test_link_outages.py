"""A gRPC link over real connections that stop carrying data."""

from contextlib import AsyncExitStack

import pytest

from forebay.client.router import Process
from forebay.router.links.settings import LinkSettings, LinksSettings
from forebay.router.settings import RouterSettings
from support.common.eventually import eventually
from support.common.link_model import duplex
from support.common.lossy_proxy import HOST, TcpProxy
from support.router.domains import BACKOFF, RETRY
from support.router.routers import Router
from support.router.threads import Inbox

pytestmark = pytest.mark.slow


async def start(stack, domain, *links):
    router = Router(RouterSettings(domain=domain), LinksSettings(links=links, retry=RETRY, backoff=BACKOFF))
    await router.start()
    stack.push_async_callback(router.stop)
    return router, await stack.enter_async_context(Process.connect(router.address, domain))


async def test_a_connection_that_a_nat_has_forgotten_is_replaced_and_nothing_is_lost():
    async with AsyncExitStack() as stack:
        (west, receiving), (forward, backward) = await start(stack, "west"), duplex()
        proxy = await stack.enter_async_context(TcpProxy((HOST, west.port), forward=forward, backward=backward))
        east, sending = await start(stack, "east", LinkSettings("west", [proxy.address]))
        inbox, sender_inbox = Inbox(), Inbox()
        await receiving.thread("bob", inbox)
        alice = await sending.thread("alice", on_event=sender_inbox.on_event)
        await eventually(lambda: east.switch.routes)
        [dialer] = east.node.dialers
        channel = dialer._channels[0].get()

        forward.down = backward.down = True
        proxy.forward, proxy.backward = duplex()
        bodies = [bytes([number]) * 100_000 for number in range(10)]
        for body in bodies:
            alice.send("bob@west", "m", body)

        await inbox.wait_for_messages(len(bodies))
        assert (inbox.bodies, sender_inbox.events) == (bodies, [])
        assert dialer._channels[0].get() is not channel, "it did not wait for gRPC's keepalive"
