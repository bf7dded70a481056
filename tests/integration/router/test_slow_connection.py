"""A process whose connection to its router is slow."""

import pytest

from forebay.client.router import OutboxSettings, Process, ProcessSettings
from forebay.router.settings import RouterSettings
from support.common.link_model import Link
from support.common.lossy_proxy import TcpProxy
from support.router.routers import running_router
from support.router.threads import Inbox

pytestmark = pytest.mark.slow

SIZE = 400_000
"""Takes five seconds in each direction, which is more than the heartbeats allow."""


async def test_slow_transfer_causes_no_reconnect_or_retransmission():
    inbox, up, down = Inbox(), Link(bandwidth=640_000), Link(bandwidth=640_000)
    settings = ProcessSettings(outbox=OutboxSettings(repeat=1.0))
    async with (
        running_router(RouterSettings(grace=0.0, heartbeat=0.1, missed=35)) as router,
        TcpProxy(("127.0.0.1", router.port), forward=up, backward=down) as proxy,
        Process.connect(proxy.address, "one", settings=settings) as one,
        Process.connect(proxy.address, "two") as two,
    ):
        await two.thread("bob", inbox)
        await (await one.thread("alice")).send_confirmed("bob", "m", bytes(SIZE))
        assert (one._stream.attachments, two._stream.attachments, router.switch.messages) == (1, 1, 1)
