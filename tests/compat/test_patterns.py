"""This code gets done what each release got done for the applications in `compat.patterns`."""

import asyncio
import json
import os
import subprocess
import sys

import pytest

import forebay
from compat.patterns.catalog import patterns_of
from compat.released_code import extract
from compat.released_tests import VERSIONS
from support.common.environment import TESTS
from support.router.server import RouterProcess

pytestmark = pytest.mark.slow


async def unexpected_results(version, directory, seconds):
    """A pattern that takes longer than `seconds` has stalled."""
    router = RouterProcess(directory, "main")
    router._command = True
    await router.start()
    try:
        command = [sys.executable, "-m", "compat.patterns", version, router.address, str(seconds)]
        # A pattern forks to start its Routers. gRPC's fork handlers would break the connections of the others.
        environment = os.environ | {"GRPC_ENABLE_FORK_SUPPORT": "false"}
        output = await asyncio.to_thread(subprocess.check_output, command, cwd=TESTS, env=environment)
    finally:
        await router.close()
    results = json.loads(output.splitlines()[-1])
    return {name: results[name] for name, each in patterns_of(version).items() if results[name] != each.expected}


async def test_every_pattern_works(tmp_path):
    assert await unexpected_results(forebay.__version__, tmp_path, 200) == {}


@pytest.mark.extended
@pytest.mark.parametrize("version", VERSIONS)
async def test_release_has_the_same_results_except_for_the_patterns_that_it_broke(version, tmp_path, monkeypatch):
    monkeypatch.setenv("PYTHONPATH", str(extract(version, tmp_path / "release", "services") / "services"))
    broken = {name for name, each in patterns_of(version).items() if each.broken_in == version}
    unexpected = await unexpected_results(version, tmp_path, 75)
    assert unexpected.keys() == broken, unexpected
