"""An application sees the same in RabbitMQ and in a Store that was imported from the same definitions."""

import json
from copy import deepcopy

import pytest

from forebay.migration.rabbitmq.convert import convert_definitions
from integration.store_oracle.installation import DEFINITIONS, QUORUM, Application, count_deliveries, fill, prioritize
from support.common.prerequisites import missing
from support.peers import rabbitmq
from support.store.server import StoreServer

pytestmark = pytest.mark.slow


def export():
    definitions = deepcopy(DEFINITIONS) | {"rabbit_version": "4.2.0"}
    definitions["vhosts"][-1]["metadata"]["default_queue_type"] = "quorum"
    return json.dumps(definitions)


@pytest.fixture
async def import_store(tmp_path):
    server = StoreServer(tmp_path)

    async def start(text):
        found = convert_definitions(text, "main")
        children = {"StoreUser": server.users, "StorePolicy": server.policies, "StoreImport": server.imports}
        store, *others = found.manifests.values()
        server.spec |= {field: value for field, value in store["spec"].items() if field != "listeners"}
        for each in others:
            children[each["kind"]][each["metadata"]["name"]] = each["spec"]
        server.secrets = {each["metadata"]["name"]: each["stringData"] for each in found.secrets}
        server.listen("amqp")
        await server.start()
        await server.applied()
        return server

    yield start
    await server.close()


@pytest.mark.long("further comparisons with RabbitMQ, with a restart")
@pytest.mark.timeout(900)
async def test_application_sees_the_same_before_and_after_a_restart(tmp_path, import_store):
    if reason := rabbitmq.CONDA_FORGE.lacking():
        missing(reason)
    file = tmp_path / "definitions.json"
    file.write_text(export())
    server = await import_store(file.read_text())
    with rabbitmq.run_rabbitmq(
        settings=[f"load_definitions = {file}"],
        plugins=["rabbitmq_consistent_hash_exchange"],
        variables=rabbitmq.ONE_SCHEDULER,
    ) as rabbit:
        theirs = Application(rabbit.port)
        expected = [theirs.observe(), theirs.change()]
        file.write_text("{}")  # An installation loads its definitions only once.
        rabbit.restart()
        expected.append(theirs.observe())
    assert (expected[0]["queues"], expected[2]["queues"], expected[2]["ledger"]) == (
        [200, 200],
        [404, 404],
        b"transient",
    )
    ours = Application(server.amqp_port)
    # A queue that is not durable is not imported, since its application declares it whenever it connects.
    assert [ours.call("queue_declare", "volatile", passive=each) for each in (True, False)] == [404, 200]
    assert ours.observe() == expected[0]
    assert ours.change() == expected[1]
    await server.stop()
    await server.start()
    assert ours.observe() == expected[2]


async def test_new_quorum_queues_have_the_defaults_of_rabbitmq_4(import_store):
    application = Application((await import_store(export())).amqp_port)
    assert application.run(count_deliveries, "retried") == 21
    assert application.run(prioritize) == ["5", "9", "0", "4"]
    assert application.run(fill, "untyped", {}, host="safe") == application.run(fill, "untyped", QUORUM, host="safe")
