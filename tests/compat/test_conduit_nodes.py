"""A conduit node exchanges reliable samples with one that runs the last release."""

import asyncio
import os
import sys

import pytest

from forebay.client.conduit import ConduitNodeSettings, Node
from support.common.eventually import eventually
from support.common.lossy_proxy import LossyProxy
from support.common.releases import LAST_RELEASE

pytestmark = pytest.mark.slow

ECHO = """
import asyncio, sys
import forebay
from forebay.client.conduit import ConduitNodeSettings, Node

async def main():
    assert forebay.__file__.startswith(sys.argv[1])
    async with Node(ConduitNodeSettings(listen="udp/127.0.0.1:0", peers=(sys.argv[2],), lease=30.0)) as node:
        publisher = node.publisher("/echo")
        async for delivery in node.subscribe("/call"):
            await publisher.write(delivery.payloads)

asyncio.run(main())
"""


@pytest.fixture
def released(code_of):
    return str(code_of(LAST_RELEASE) / "services")


async def test_released_node_echoes_all_samples_over_a_lossy_link_in_two_sessions(released):
    echoed = []

    async def take(delivery):
        echoed.extend(delivery.payloads)

    settings = ConduitNodeSettings(listen="udp/127.0.0.1:0", lease=30.0)
    async with Node(settings) as node, LossyProxy(node.address, 0.05) as proxy:
        node.subscribe("/echo", take)
        publisher = node.publisher("/call")
        arguments = "-c", ECHO, released, proxy.locator
        old = await asyncio.create_subprocess_exec(
            sys.executable, *arguments, env=os.environ | {"PYTHONPATH": released}
        )
        try:
            for session in range(2):
                while not echoed:
                    await publisher.write([b"probe"])
                    await asyncio.sleep(0.1)
                samples = [b"%d-%d" % (session, number) * (5000 if number == 7 else 10) for number in range(1000)]
                await publisher.write(samples)
                await eventually(lambda last=samples[-1]: last in echoed)
                assert [each for each in echoed if each != b"probe"] == samples
                await asyncio.sleep(0.5)
                node.close_session("test", peer_id=next(iter(node.peers)))
                echoed.clear()
        finally:
            old.kill()
            await old.wait()
