"""A model-based test that compares a queue with a plain Python model after random operations."""

import pytest
from hypothesis import HealthCheck, settings
from hypothesis.stateful import run_state_machine_as_test

from support.common.environment import examples
from support.store.variable_queue_machine import VariableQueueMachine
from unit.store.backing.small_sizes import shrink


@pytest.mark.slow
@pytest.mark.hypothesis
def test_random_queue_operations_match_the_model(monkeypatch):
    shrink(monkeypatch)
    options = settings(max_examples=examples(60), stateful_step_count=40, suppress_health_check=list(HealthCheck))
    run_state_machine_as_test(VariableQueueMachine, settings=options)
