"""Fixtures for the two brokers under comparison."""

from collections.abc import AsyncIterator, Callable, Iterator

import pytest

from integration.store_oracle.brokers import Broker, RabbitMqBroker, StoreBroker
from support.common.prerequisites import missing
from support.peers import rabbitmq
from support.peers.rabbitmq import RabbitMq
from support.store.server import StoreServer


@pytest.fixture(scope="package")
def rabbit() -> Iterator[RabbitMq]:
    """One RabbitMQ for all cases."""
    if reason := rabbitmq.CONDA_FORGE.lacking():
        missing(reason)
    settings = ["management_agent.disable_metrics_collector = true", "management.disable_stats = true"]
    with rabbitmq.run_rabbitmq(settings=settings, management=True, variables=rabbitmq.ONE_SCHEDULER) as broker:
        yield broker


@pytest.fixture(params=[pytest.param("RabbitMQ", marks=pytest.mark.slow), "store"])
def make_broker(request: pytest.FixtureRequest) -> Callable[[], Broker]:
    if request.param == "store":
        return StoreBroker
    uri = request.getfixturevalue("rabbit").uri
    return lambda: RabbitMqBroker(uri)


@pytest.fixture
async def broker(make_broker: Callable[[], Broker]) -> AsyncIterator[Broker]:
    instance = make_broker()
    yield instance
    await instance.close()


@pytest.fixture
async def store(tmp_path):
    server = StoreServer(tmp_path)
    server.enable_amqp()
    await server.start()
    yield server
    await server.close()
