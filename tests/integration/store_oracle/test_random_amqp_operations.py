"""The same seeded random operations go to RabbitMQ 4.2 and to a Store. A failure prints the operations so far."""

import re
from contextlib import ExitStack, closing, contextmanager

import pytest

from integration.store_oracle.amqp_operations import Scenario
from integration.store_oracle.comparison import EVERYTHING, Administrator, Comparison
from integration.store_oracle.differences import Difference
from support.common.environment import CHECKOUT, SEED, examples

pytestmark = pytest.mark.slow
SEEDS = 4
"""Scenarios that share a restart, which costs more than all of their operations."""
BEFORE_RESTART, AFTER_RESTART = 250, 80


@contextmanager
def reported(seed, comparison):
    try:
        yield
    except Exception as error:
        error.add_note("\n".join([f"Repeat it with SEED={seed}. Its operations:", *comparison.history]))
        raise


@pytest.mark.long("further comparisons with RabbitMQ, with a restart")
@pytest.mark.timeout(900)
@pytest.mark.parametrize("first", range(SEED, SEED + SEEDS * examples(1), SEEDS))
async def test_store_replies_and_delivers_like_rabbitmq(rabbit, store, first):
    administrator = Administrator(rabbit, store)
    await administrator.start()
    with ExitStack() as stack:
        runs = []
        for seed in range(first, first + SEEDS):
            scenario = Scenario(seed, f"s{seed}-")
            comparison = stack.enter_context(closing(Comparison(scenario, administrator)))
            runs.append((seed, scenario, comparison))
            with reported(seed, comparison):
                await administrator.permit(**EVERYTHING)
                await comparison.run([*scenario.setup(), *scenario.operations(BEFORE_RESTART)])
                await comparison.prepare_restart()

        rabbit.restart()
        await store.stop()
        await store.start()

        for seed, scenario, comparison in runs:
            with reported(seed, comparison):
                await administrator.permit(**EVERYTHING)
                await comparison.resume()
                await comparison.run(scenario.operations(AFTER_RESTART))
                await comparison.finish()


def test_manual_lists_exactly_the_allowed_differences():
    section = (CHECKOUT / "docs/reference/amqp.md").read_text().partition("## Differences from RabbitMQ")[2]
    listed = [" ".join(each.split()) for each in re.findall(r"^- (.*(?:\n  .*)*)", section, flags=re.MULTILINE)]
    assert listed == [each.value for each in Difference]
