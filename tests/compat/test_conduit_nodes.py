"""A conduit node exchanges reliable samples with one that runs the released code."""

import asyncio
import os
import sys
from asyncio.subprocess import PIPE
from contextlib import AsyncExitStack

import pytest

from compat.released_code import extract, older_release
from forebay.client.conduit import ConduitNodeSettings, Node
from support.common.eventually import eventually
from support.common.lossy_proxy import LossyProxy
from support.common.releases import FIRST_RELEASE, LAST_RELEASE

pytestmark = pytest.mark.slow

WITHOUT_REFUSALS = "0.9.0"
"""Release 0.9.0, whose nodes do not learn that a closing peer has refused a sample."""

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

COMMAND = """
import asyncio, sys
import forebay
from forebay.client.conduit import ConduitNodeSettings, Node, SamplesLostError

async def main():
    assert forebay.__file__.startswith(sys.argv[1])
    async with Node(ConduitNodeSettings(listen="udp/127.0.0.1:0", peers=(sys.argv[2],), lease=30.0)) as node:
        publisher = node.publisher("/commands", deadline=600)
        await node.until(lambda: publisher.matched)
        await publisher.write([b"calibrate"])
        await node.drained()
        print("ready", flush=True)
        await asyncio.to_thread(input)
        try:
            await publisher.write([b"x" * 1000] * 100)  # More than a window holds.
            await node.drained()
        except SamplesLostError:
            print("lost", flush=True)

asyncio.run(main())
"""


@pytest.fixture(params=[pytest.param(FIRST_RELEASE, marks=older_release), LAST_RELEASE])
def released(request, tmp_path):
    return str(extract(request.param, tmp_path, "services") / "services")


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


@older_release
@pytest.mark.parametrize("released", [WITHOUT_REFUSALS], indirect=True)
async def test_sender_of_0_9_reports_the_loss_when_a_closing_node_has_ended(released):
    handled = []
    async with AsyncExitStack() as stack:
        async with Node(ConduitNodeSettings(listen="udp/127.0.0.1:0", lease=30.0)) as node:
            node.subscribe("/commands", lambda delivery: handled.extend(delivery.payloads))
            arguments = "-c", COMMAND, released, "udp/{}:{}".format(*node.address)
            old = await asyncio.create_subprocess_exec(
                sys.executable, *arguments, env=os.environ | {"PYTHONPATH": released}, stdin=PIPE, stdout=PIPE
            )
            stack.push_async_callback(old.wait)
            stack.callback(lambda: old.returncode is None and old.kill())
            assert await old.stdout.readline() == b"ready\n"
            node.stop_intake()
            old.stdin.write(b"\n")
            await eventually(lambda: node.participant.node.reception.refused)
        output, _ = await old.communicate()
    assert (handled, output, old.returncode) == ([b"calibrate"], b"lost\n", 0)
