"""RabbitMQ's own command-line tools, Telegraf's input and Flower, against the management API."""

import asyncio
import json
import subprocess
import sys
from contextlib import suppress

import aiohttp
import pytest

from integration.store_access.clients import assert_ended, connect, secure
from support.common.environment import CACHE
from support.common.eventually import eventually
from support.common.ports import free_port
from support.common.prerequisites import missing
from support.common.processes import die_with_parent
from support.peers.rabbitmq import CONDA_FORGE
from support.peers.recorded_tool import PORT, Recorder, Replayer

pytestmark = pytest.mark.slow


@pytest.fixture
def admin(server):
    copies = CONDA_FORGE.server.parents[1].glob("plugins/rabbitmq_management-*/priv/www/cli/rabbitmqadmin")
    program = next(copies, None) or missing(CONDA_FORGE.lacking())
    command = [sys.executable, program, "--host=127.0.0.1", f"--port={server.listen('management')}"]

    def run(*words, fails=False):
        result = subprocess.run([*command, *words], capture_output=True, text=True, timeout=120, check=False)
        assert (bool(result.returncode), "Traceback" in result.stderr) == (fails, False), result.stderr
        return " ".join((result.stdout + result.stderr).replace("|", " ").split())

    return run


async def test_rabbitmqadmin_declares_lists_exports_and_deletes(server, admin, tmp_path):
    await server.start()
    ends = "source=events", "destination=my jobs", "destination_type=queue"
    admin("declare", "queue", "name=my jobs", 'arguments={"x-max-length": 5}')
    admin("declare", "exchange", "name=events", "type=topic")
    admin("declare", "binding", *ends, "routing_key=a.#")
    assert "inequivalent arg" in admin("declare", "queue", "name=my jobs", fails=True)
    connection = connect(server)
    channel = connection.channel()
    channel.confirm_delivery()
    channel.basic_publish("events", "a.b", b"x")
    channel.basic_consume("orders", print, consumer_tag="worker-1")
    assert "my jobs 1 orders 0" in admin("list", "queues")
    assert "events topic" in admin("list", "exchanges")
    assert "events a.%23" in admin("list", "bindings", "source", "properties_key")
    assert "worker-1" in admin("list", "consumers")
    assert "/ 1" in admin("list", "vhosts")
    assert "forebay@" in admin("list", "nodes")
    assert "main 1 2" in admin("show", "overview")
    admin("export", tmp_path / "export.json")
    assert json.loads((tmp_path / "export.json").read_text())["queues"][0]["arguments"] == {"x-max-length": 5}

    admin("purge", "queue", "name=my jobs")
    admin("delete", "binding", *ends, "properties_key=a.%23")
    channel.basic_publish("events", "a.b", b"x")
    assert channel.basic_get("my jobs")[0] is None
    for kind, name in ("queue", "my jobs"), ("exchange", "events"):
        admin("delete", kind, f"name={name}")
        assert "Not found" in admin("delete", kind, f"name={name}", fails=True)
    admin("close", "connection", "name=" + admin("list", "connections", "--format=bash"))
    assert_ended(connection, "administrator")


async def test_rabbitmqadmin_connects_with_tls(server, admin, authority):
    secure(server, authority)
    server.spec["listeners"] = {"management": {"tls": {}}}
    await server.start()
    assert "orders 0" in admin("--ssl", f"--ssl-ca-cert-file={server.server_tls / 'ca.crt'}", "list", "queues")


def installed(name):
    program = CACHE / "monitors" / "bin" / name
    return program if program.exists() else missing(f"{name} is not installed in {program.parent}")


@pytest.fixture
async def busy(server):
    """A Store with a monitor, an administrator, and a consumer that holds one of two messages."""

    async def has_memory_limit():
        async with aiohttp.request("GET", f"http://monitor:monitor@127.0.0.1:{port}/api/nodes") as response:
            return "mem_limit" in (await response.json())[0]

    port = server.listen("management")
    server.user("monitor", "monitor", permissions=[{}], tags=["monitoring"], rabbitmqTags=True)
    server.users["guest"] |= {"tags": ["administrator"], "rabbitmqTags": True, "limits": {"maxChannels": 77}}
    server.policy("cap", "^orders$", maxLength=9)
    await server.start()
    await eventually(has_memory_limit)  # it takes effect at the next check of the memory
    with connect(server) as connection:
        channel = connection.channel(7)
        channel.confirm_delivery()
        channel.basic_qos(prefetch_count=1)
        for _ in range(2):
            channel.basic_publish("", "orders", b"x")
        next(channel.consume("orders"))
        yield server


@pytest.mark.extended
def test_rabbitmqadmin_2_lists_checks_declares_and_deletes(busy, tmp_path):
    recorder = Recorder("rabbitmqadmin", busy.listen("management"))
    command = [installed("rabbitmqadmin"), "--host=127.0.0.1", "--non-interactive"]

    def run(words, fails=False):
        options = {"capture_output": True, "text": True, "timeout": 120, "env": {"HOME": str(tmp_path)}}
        arguments = words.replace(PORT, str(busy.listen("management"))).split()
        with recorder.command(words) as port:
            result = subprocess.run([*command, f"--port={port}", *arguments], check=False, **options)
        assert bool(result.returncode) == fails, (words, result.stderr)
        return " ".join((result.stdout + result.stderr).split())

    check_rabbitmqadmin_2(run)


def test_recorded_requests_of_rabbitmqadmin_2_list_check_declare_and_delete(busy):
    replayer = Replayer("rabbitmqadmin", busy.listen("management"))

    def run(words, fails=False):
        *_, response = replayer.command(words).values()
        assert (response.status >= 400) == fails, (words, response)
        return response.body.decode()

    check_rabbitmqadmin_2(run)


def check_rabbitmqadmin_2(run):
    shown = {
        "show overview": "Forebay",
        "list nodes": "forebay@",
        "list users": "monitor",
        "list vhosts": "/",
        "list permissions": "guest",
        "list connections": "AMQP 0-9-1",
        "list user_connections --username guest": "guest",
        "list channels": "(7)",
        "list queues": "orders",
        "list exchanges": "amq.topic",
        "list bindings": "orders",
        "list consumers": "ctag",
        "list policies": "cap",
        "list user_limits": "77",
        "list feature_flags": "quorum_queue",
        "definitions export --stdout": "orders",
    }
    for words, text in shown.items():
        assert text in run(words), words
    for listing in ("parameters", "operator_policies", "vhost_limits", "deprecated_features_in_use"):
        run(f"list {listing}")
    for check in ("local_alarms", "cluster_wide_alarms", "node_is_quorum_critical"):
        run(f"health_check {check}")
    run(f"health_check port_listener --port {PORT}")
    run("health_check protocol_listener --protocol amqp")
    assert "no listener" in run("health_check port_listener --port 1", fails=True)
    assert "no listener" in run("health_check protocol_listener --protocol stomp", fails=True)

    ends = "--source events --destination-type queue --destination jobs --routing-key a.#"
    run("declare queue --name jobs --type quorum --durable true")
    run("declare exchange --name events --type topic")
    run(f"declare binding {ends}")
    assert "a.#" in run("list bindings")
    for words in (f"delete binding {ends}", "purge queue --name jobs", "delete exchange --name events"):
        run(words)
    run("delete queue --name jobs")
    assert "jobs" not in run("list queues")


@pytest.mark.extended
def test_telegraf_gathers_its_default_metrics_without_an_error(busy):
    with Recorder("telegraf", busy.listen("management")).command("gather") as port:
        command = installed("telegraf-input"), f"http://127.0.0.1:{port}", "monitor", "monitor"
        report = json.loads(subprocess.run(command, capture_output=True, timeout=120, check=True).stdout)
    assert report["errors"] == []
    found = {each["name"].removeprefix("rabbitmq_"): each["fields"] | each["tags"] for each in report["metrics"]}
    assert found.keys() == {"overview", "node", "queue", "exchange"}
    assert [found["overview"][key] for key in ("messages", "connections", "amqp_listeners")] == [2, 1, 1]
    assert [found["queue"][key] for key in ("messages_ready", "messages_unack", "consumers")] == [1, 1, 1]
    assert (found["queue"]["messages_deliver"], found["overview"]["messages_delivered"]) == (1, 1)
    assert found["queue"]["node"] == found["node"]["node"]
    assert all(found["node"][key] > 0 for key in ("running", "mem_total", "fd_used", "disk_free"))


def test_recorded_requests_of_telegraf_get_its_default_metrics(busy):
    responses = Replayer("telegraf", busy.listen("management")).command("gather")
    overview, [queue], [node] = (json.loads(responses[f"/api/{name}"].body) for name in ("overview", "queues", "nodes"))
    assert (overview["queue_totals"]["messages"], overview["object_totals"]["connections"]) == (2, 1)
    assert [each["protocol"] for each in overview["listeners"]].count("amqp") == 1
    assert [queue[key] for key in ("messages_ready", "messages_unacknowledged", "consumers")] == [1, 1, 1]
    assert (queue["message_stats"]["deliver"], overview["message_stats"]["deliver"]) == (1, 1)
    assert queue["node"] == node["name"]
    assert all(node[key] > 0 for key in ("running", "mem_used", "fd_used", "disk_free"))


async def test_flower_shows_the_length_of_a_queue(server, tmp_path):
    async def lengths():
        with suppress(aiohttp.ClientError):
            async with aiohttp.request("GET", f"http://viewer:viewer@127.0.0.1:{port}/api/queues/length") as response:
                return {each["name"]: each["messages"] for each in (await response.json())["active_queues"]}

    api = f"http://guest:guest@127.0.0.1:{server.listen('management')}/api/"
    server.queue("celery")
    await server.start()
    async with server.client() as store:
        await store.publish("celery", b"task")
    port = free_port()
    options = "--address=127.0.0.1", f"--port={port}", f"--broker-api={api}", "--basic-auth=viewer:viewer"
    command = sys.executable, "-m", "celery", f"--broker={server.amqp_url}", "flower", *options
    flower = await asyncio.create_subprocess_exec(*command, cwd=tmp_path, preexec_fn=die_with_parent)
    try:
        assert await eventually(lengths, within=120, every=0.5) == {"celery": 1}
    finally:
        flower.kill()
        await flower.wait()
