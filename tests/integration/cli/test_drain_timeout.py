"""Process exit when services fail to drain."""

import asyncio
import sys

import pytest

pytestmark = pytest.mark.slow

PROGRAM = """
import asyncio, time
import uvloop
from forebay.cli.hosting.drain_timeout import exit_on_drain_timeout
from forebay.common.errors import DrainTimeoutError

async def serve():
    asyncio.get_running_loop().run_in_executor(None, time.sleep, 1000)
    raise DrainTimeoutError("outfeed was not drained within 25 s")

uvloop.run(exit_on_drain_timeout(serve()))
"""


async def test_hung_thread_does_not_block_process_exit_after_the_drain_timeout():
    process = await asyncio.create_subprocess_exec(sys.executable, "-c", PROGRAM, stderr=asyncio.subprocess.PIPE)
    try:
        async with asyncio.timeout(30):
            _, text = await process.communicate()
    finally:
        if process.returncode is None:
            process.kill()
    assert process.returncode == 1
    assert text == b"Error: outfeed was not drained within 25 s\n"
