"""Ctrl-C at points where an event loop cannot safely be interrupted."""

import asyncio
import signal
import subprocess
import sys

import pytest

from forebay.client.signals import between_callbacks
from support.common.environment import CHECKOUT
from support.common.ports import free_port

pytestmark = pytest.mark.slow

PROGRAM = CHECKOUT / "tests" / "support" / "programs" / "applications" / "interrupted.py"


@pytest.mark.parametrize("runner", ["call", "loop", "worker"])
def test_ctrl_c_inside_a_callback_of_grpc_ends_the_program_cleanly(runner):
    command = [sys.executable, PROGRAM, runner, f"127.0.0.1:{free_port()}"]
    result = subprocess.run(command, capture_output=True, text=True, timeout=120, check=False)
    assert "Traceback" not in result.stderr
    assert (result.returncode, result.stdout) == (130, "cleaned up\n")


def test_every_command_starts_its_loop_with_the_handler_for_ctrl_c():
    modules = (CHECKOUT / "services" / "forebay" / "cli").rglob("*.py")
    assert [module.name for module in modules if "uvloop.run(" in module.read_text()] == ["async_runner.py"]


async def test_signal_handler_runs_immediately_inside_a_task():
    seen = []
    between_callbacks(lambda number, _: seen.append(number))(signal.SIGINT, None)
    assert seen == [signal.SIGINT]


@pytest.mark.parametrize("signals", [1, 2])
async def test_a_callback_is_interrupted_only_by_a_second_signal(signals):
    seen, loop = [], asyncio.get_running_loop()
    handler, during = between_callbacks(lambda number, _: seen.append(number)), loop.create_future()

    def callback():
        for _ in range(signals):
            handler(signal.SIGINT, None)
        during.set_result(len(seen))

    loop.call_soon(callback)
    assert (await during, len(seen)) == (signals - 1, signals)
