"""A model-based test that compares a spool with plain lists after random operations."""

import asyncio
from collections.abc import Iterator

import pytest
from hypothesis import HealthCheck, settings
from hypothesis.stateful import run_state_machine_as_test

from support.common.environment import examples
from support.peers.valkey import new_valkey
from support.spill.spool_model import SpoolMachine

pytestmark = pytest.mark.slow


@pytest.fixture
def runner() -> Iterator[asyncio.Runner]:
    with asyncio.Runner() as runner:
        yield runner


@pytest.mark.hypothesis
def test_random_spool_operations_match_a_list_model(runner: asyncio.Runner, scale: int) -> None:
    server = new_valkey()
    valkey = runner.run(server.__aenter__())
    try:
        runner.run(valkey.start())
        SpoolMachine.runner, SpoolMachine.url = runner, valkey.url
        run_state_machine_as_test(
            SpoolMachine,
            settings=settings(
                max_examples=examples(60) * scale,
                stateful_step_count=40,
                deadline=None,
                suppress_health_check=list(HealthCheck),
            ),
        )
    finally:
        runner.run(server.__aexit__(None, None, None))
