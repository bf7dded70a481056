"""`forebay up` and the commands on a machine without Linux-only calls, where `localhost` may be ::1."""

import asyncio
import socket
import ssl
import struct
import subprocess
from contextlib import asynccontextmanager
from pathlib import Path

import aiohttp
import paho.mqtt.publish
import pika
import pytest
import yaml

from integration.cli.command import forebay
from support.common.certificate_authority import CertificateAuthority
from support.common.environment import FOREBAY
from support.common.eventually import eventually
from support.common.manifests import manifest
from support.common.ports import free_port
from support.common.processes import Running

pytestmark = pytest.mark.slow

WITHOUT_LINUX = {"PYTHONPATH": str(Path(__file__).with_name("without_linux"))}
TRACKER_CONNECT = struct.pack("!QII", 0x41727101980, 0, 7)


@asynccontextmanager
async def up(directory, *arguments):
    process = Running([FOREBAY, "up", "--data", directory / "data", *arguments], directory / "log", WITHOUT_LINUX)
    try:
        await eventually(lambda: "Console: " in process.log.read_text() or not process.running, within=180)
        assert process.running, process.tail()
        yield process
    finally:
        assert process.stop() == 0, process.tail()
    assert "Traceback" not in process.log.read_text()


async def test_default_broker_serves_every_protocol_over_ipv6(tmp_path):
    ports = {name: free_port() for name in ("grpc", "health", "amqp", "mqtt", "management")}
    console = free_port()
    options = [f"--port={name}={port}" for name, port in ports.items()]
    store = {"FOREBAY_STORE": f"[::1]:{ports['grpc']}"}
    async with up(tmp_path, *options, "--console", f"127.0.0.1:{console}"), aiohttp.ClientSession() as http:
        with pika.BlockingConnection(pika.ConnectionParameters("::1", ports["amqp"])) as connection:
            channel = connection.channel()
            channel.queue_declare("readings", durable=True)
            channel.queue_bind("readings", "amq.topic", "plant.#")
        paho.mqtt.publish.single("plant/oven", "180 degrees", qos=1, hostname="::1", port=ports["mqtt"])
        command = [FOREBAY, "store", "consume", "readings", "--limit", "1"]
        consumed = await asyncio.to_thread(subprocess.check_output, command, env=WITHOUT_LINUX | store, timeout=120)
        assert b"180 degrees" in consumed
        async with http.get(f"http://guest:guest@[::1]:{ports['management']}/api/nodes") as response:
            [node] = await response.json()
        assert node["mem_used"] > 0
        async with http.get(f"http://[::1]:{ports['health']}/readyz") as response:
            assert response.status == 200
        socket.create_connection(("::1", console)).close()
        for group in ("detached", "losses"):
            assert (await forebay(group, "list", **store)).status == 0


async def test_manifests_run_with_tls_and_a_tracker_and_the_token_of_a_public_console_is_not_printed(tmp_path):
    def listeners(*names):
        return {"listeners": {name: {"port": ports[name]} for name in names}}

    ports = {name: free_port() for name in ("grpc", "health", "amqps", "http", "udp")}
    announcer = listeners("http", "udp")
    announcer["listeners"] |= {"grpc": {"port": free_port()}, "health": {"port": free_port()}}
    resources = [manifest("Store", "main", listeners("grpc", "health", "amqps")), manifest("Announcer", "a", announcer)]
    (tmp_path / "all.yaml").write_text(yaml.safe_dump_all(resources))
    tls = CertificateAuthority().write(tmp_path / "tls", "localhost")
    options = "-f", tmp_path / "all.yaml", "--tls", tls, "--insecure", "--console", f"0.0.0.0:{free_port()}"
    async with up(tmp_path, *options) as process, aiohttp.ClientSession() as http:
        assert "BEGIN CERTIFICATE" in ssl.get_server_certificate(("127.0.0.1", ports["amqps"]))
        async with http.get(f"http://[::1]:{ports['http']}/scrape?info_hash={'a' * 20}") as response:
            assert (await response.read()).startswith(b"d5:files")
        with socket.socket(socket.AF_INET6, socket.SOCK_DGRAM) as client:
            client.settimeout(60)
            client.sendto(TRACKER_CONNECT, ("::1", ports["udp"]))
            assert client.recv(16)[:8] == TRACKER_CONNECT[8:]
        assert "token=" not in process.log.read_text()
        assert "token=" in (tmp_path / "data" / "console-url").read_text()


async def test_port_that_another_broker_has_on_ipv6_is_refused(tmp_path):
    port = free_port()
    others = [f"--port={name}={free_port()}" for name in ("grpc", "health", "mqtt", "management")]
    with socket.create_server(("::1", port), family=socket.AF_INET6):
        result = await forebay("up", "--data", tmp_path, f"--port=amqp={port}", *others)
    assert result.status == 1
    assert f"{port} for amqp: address already in use" in result.err
