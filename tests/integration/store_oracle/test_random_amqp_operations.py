"""The same seeded random AMQP operations go to RabbitMQ and to a Store. A failure prints the operations so far."""

import json

import pika
import pytest

from integration.store_oracle.amqp_operations import Client, Scenario
from support.common.environment import SEED, examples
from support.common.eventually import eventually

pytestmark = pytest.mark.external

OPERATIONS = 400


def without_position(message: dict) -> str:
    return json.dumps(message | {"delivery_tag": 0, "message_count": 0}, sort_keys=True, default=repr)


@pytest.mark.parametrize("seed", range(SEED, SEED + examples(8)))
async def test_store_replies_and_delivers_like_rabbitmq(rabbit, store, seed):
    scenario = Scenario(seed)
    with (
        pika.BlockingConnection(pika.URLParameters(store.amqp_url)) as to_store,
        pika.BlockingConnection(pika.URLParameters(rabbit.uri)) as to_rabbitmq,
    ):
        ours, theirs = Client(to_store), Client(to_rabbitmq)
        ending = [("recover", {}), *(("drain", {"queue": queue}) for queue in scenario.queues)]
        for name, arguments in [*scenario.operations(OPERATIONS), *ending]:
            expected = theirs.apply(name, arguments)
            shown = {key: value[:12] if key == "body" else value for key, value in arguments.items()}
            print(name, shown, "->", expected)  # noqa: T201
            assert ours.apply(name, arguments) == expected

        # Dead letters move in the background, and those of different queues in any order.
        dead = {ours: [], theirs: []}

        def have_same_dead_letters() -> bool:
            for client, messages in dead.items():
                messages.extend(map(without_position, client.drain(scenario.dead)))
            assert sorted(dead[ours]) == sorted(dead[theirs])
            return True

        await eventually(have_same_dead_letters, within=30)
