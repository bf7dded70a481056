"""RabbitMQ's own command-line tool, and Flower, against the management API."""

import asyncio
import json
import shutil
import subprocess
import sys
from contextlib import suppress

import aiohttp
import pytest

from integration.store_access.clients import assert_ended, connect, secure
from support.common.eventually import eventually
from support.common.ports import free_port
from support.common.prerequisites import missing
from support.common.processes import die_with_parent


@pytest.fixture
def admin(server):
    program = shutil.which("rabbitmqadmin") or missing("rabbitmqadmin is not installed")
    command = [sys.executable, program, "--host=127.0.0.1", f"--port={server.listen('management')}"]

    def run(*words, fails=False):
        result = subprocess.run([*command, *words], capture_output=True, text=True, timeout=120, check=False)
        assert (bool(result.returncode), "Traceback" in result.stderr) == (fails, False), result.stderr
        return " ".join((result.stdout + result.stderr).replace("|", " ").split())

    return run


@pytest.mark.external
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


@pytest.mark.external
async def test_rabbitmqadmin_connects_with_tls(server, admin, authority):
    secure(server, authority)
    server.spec["listeners"] = {"management": {"tls": {}}}
    await server.start()
    assert "orders 0" in admin("--ssl", f"--ssl-ca-cert-file={server.server_tls / 'ca.crt'}", "list", "queues")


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
