"""A process exits whatever hangs in its shutdown."""

import json
import os
import signal
from contextlib import asynccontextmanager, suppress

import psutil
import pytest

from integration.cli.command import BackgroundCommand
from support.common.commands import start_command
from support.common.eventually import eventually
from support.outfeed.server import OutfeedServer

pytestmark = pytest.mark.slow

FAULTS = """
import asyncio, ctypes, threading, time
from forebay.hosting import shutdown_limit
from forebay.runtime import Host

async def ignore_cancellation():
    while True:
        try:
            await asyncio.sleep(1000)
        except asyncio.CancelledError:
            pass

def block():
    in_place.release()
    time.sleep(1000)

async def stubborn_task(host):
    host.tasks.spawn("stubborn", ignore_cancellation)
    await asyncio.sleep(0)
    in_place.release()
    await host.tasks.close()

async def blocked_loop(host):
    block()

async def blocked_thread(host):
    def write():
        threading.main_thread().join()  # until the interpreter exits
        block()

    threading.Thread(target=write, name="writer").start()

async def held_interpreter_lock(host):
    shutdown_limit.CLOSE_SECONDS = 0
    shutdown_limit.REPORT_SECONDS = 1
    shutdown_limit.limit_shutdown(0)
    ctypes.PyDLL(None).sleep(1000)

# The time runs out when the fault is in place, so that the load of the machine does not matter.
in_place = threading.Lock()
in_place.acquire()
give_up = shutdown_limit._give_up
shutdown_limit._give_up = lambda *arguments: in_place.acquire() and give_up(*arguments)
shutdown_limit.CLOSE_SECONDS = -25
shutdown_limit.REPORT_SECONDS = 1000
"""


@asynccontextmanager
async def stopped_with(fault, directory):
    """Run an Outfeed whose shutdown has a fault. Yields the command after it has exited, and its Valkey."""
    outfeed = OutfeedServer(directory, "managed")
    outfeed.spill = {"managed": {}}
    file = directory / "outfeed.yaml"
    file.write_text("\n---\n".join(map(json.dumps, outfeed.manifests())))
    words = ["forebay", "up", "-f", file, "--data", directory / "data", "--no-console"]
    process = await start_command(words, dict(os.environ), directory / "log", f"{FAULTS}\nHost.stop = {fault}")
    command = BackgroundCommand(process, directory / "out")
    children = []
    try:
        await command.logged("ready")
        children = psutil.Process(process.process.pid).children()
        process.send(signal.SIGTERM)
        await eventually(lambda: not process.running)
        assert process.status == 1, process.tail()
        yield command, children
    finally:
        process.kill()
        for child in children:
            with suppress(psutil.NoSuchProcess):
                child.kill()


def is_alive(process):
    try:
        return process.status() != psutil.STATUS_ZOMBIE
    except psutil.NoSuchProcess:
        return False


@pytest.mark.parametrize(
    ("fault", "field", "culprit"),
    [
        ("stubborn_task", "tasks", "stubborn: Supervisor._run_once"),
        ("blocked_loop", "threads", "MainThread: block"),
        ("blocked_thread", "threads", "writer: block"),
    ],
    ids=["task", "loop", "thread"],
)
async def test_hung_shutdown_is_named_and_ends_the_process_and_its_valkey(tmp_path, fault, field, culprit):
    async with stopped_with(fault, tmp_path) as (command, [valkey]):
        [entry] = command.events("shutdown timed out")
        assert any(each.startswith(culprit) for each in entry[field]), entry
        await eventually(lambda: not is_alive(valkey))


async def test_process_exits_although_no_other_python_thread_can_run(tmp_path):
    async with stopped_with("held_interpreter_lock", tmp_path) as (command, _):
        assert "in held_interpreter_lock" in command.process.log.read_text()
