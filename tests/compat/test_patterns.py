"""The applications in `compat.patterns` get their work done."""

import asyncio
import json
import os
import subprocess
import sys

import pytest

from compat.patterns.catalog import PATTERNS
from support.common.environment import TESTS
from support.router.server import RouterProcess

pytestmark = pytest.mark.slow

STALL_SECONDS = 200


async def test_every_pattern_works(tmp_path):
    router = RouterProcess(tmp_path, "main")
    router._command = True
    await router.start()
    try:
        command = [sys.executable, "-m", "compat.patterns", router.address, str(STALL_SECONDS)]
        # A pattern forks to start its Routers. gRPC's fork handlers would break the connections of the others.
        environment = os.environ | {"GRPC_ENABLE_FORK_SUPPORT": "false"}
        output = await asyncio.to_thread(subprocess.check_output, command, cwd=TESTS, env=environment)
    finally:
        await router.close()
    assert json.loads(output.splitlines()[-1]) == {name: each.expected for name, each in PATTERNS.items()}
