"""`forebay up` without a file, with real clients."""

import json
import re
import signal
import socket
from contextlib import asynccontextmanager
from urllib.parse import quote, urlsplit

import aiohttp
import paho.mqtt.publish
import pika
import pytest

from integration.cli.command import forebay, started
from support.common.environment import CHECKOUT, FOREBAY
from support.common.eventually import eventually
from support.common.ports import free_port
from support.common.processes import Running
from support.common.risky_manifests import BUCKET

pytestmark = pytest.mark.slow


def up_arguments(directory):
    ports = [f"--port={name}={free_port()}" for name in ("grpc", "health", "amqp", "mqtt", "management")]
    return ["up", "--data", directory / "data", "--console", f"127.0.0.1:{free_port()}", *ports]


@asynccontextmanager
async def broker(directory, log, **environment):
    """Yield the printed URLs by label."""
    process = Running([FOREBAY, *up_arguments(directory)], directory / log, environment)
    try:
        await eventually(lambda: "Console: " in process.log.read_text() or not process.running, within=180)
        yield dict(re.findall(r"^(\w+): +(\S+)$", process.log.read_text(), re.MULTILINE))
    finally:
        assert process.stop() == 0, process.tail()


def publish_reading(url, **options):
    paho.mqtt.publish.single("plant/oven", "180", qos=1, hostname="127.0.0.1", port=urlsplit(url).port, **options)


async def test_printed_urls_work_and_a_login_replaces_guest_without_losing_messages(tmp_path):
    async with broker(tmp_path, "guest.log") as urls, aiohttp.ClientSession() as http:
        await forebay("store", "declare-queue", "readings", "--mqtt-topic", "plant/#", "--address", urls["gRPC"])
        publish_reading(urls["MQTT"])
        pika.BlockingConnection(pika.URLParameters(urls["AMQP"])).close()
        for label, status in {"Management": 200, "Console": 303}.items():
            async with http.get(urls[label], allow_redirects=False) as response:
                assert response.status == status

        top = await forebay("top", "readings", "--once", "--interval", "0.1", "--data", tmp_path / "data", "-o", "json")
        [row] = json.loads(top.out)["items"]
        assert (row["name"], row["ready"], row["published_per_second"]) == ("readings", 1, 0)

        unrouted = await forebay("store", "publish", "readings", "--body", "1", "--address", urls["gRPC"])
        assert unrouted.status == 1
        assert "readings is a queue. To publish directly to it, use --exchange ''" in unrouted.err

    password = "boat: hook@é"
    async with broker(tmp_path, "app.log", FOREBAY_USERNAME="app", FOREBAY_PASSWORD=password) as urls:
        with pytest.raises(pika.exceptions.ProbableAuthenticationError):
            pika.BlockingConnection(pika.ConnectionParameters("127.0.0.1", urlsplit(urls["AMQP"]).port))
        publish_reading(urls["MQTT"], auth={"username": "app", "password": password})
        url = urls["AMQP"].replace("$FOREBAY_PASSWORD", quote(password))
        with pika.BlockingConnection(pika.URLParameters(url)) as connection:
            assert connection.channel().queue_declare("readings", durable=True).method.message_count == 2

        async def run_as(user, *command):
            options = "--address", urls["gRPC"]
            return await forebay("store", "--username", user, *command, *options, FOREBAY_PASSWORD=password)

        other = {
            "FOREBAY_USERNAME": "device",
            "FOREBAY_PASSWORD": "for another program",
            "FOREBAY_DATA": str(tmp_path / "data"),
        }
        assert (await forebay("store", "queues", "--address", urls["gRPC"], **other)).status == 0
        status = await forebay("status", "-o", "json", FOREBAY_STORE=f"grpc://app:secret@{urls['gRPC']}/shop")
        assert f'"grpc://{urls["gRPC"]}"' in status.out
        assert "gRPC" in (await run_as("app", "connections")).out
        assert "the login was refused" in (await run_as("guest", "queues")).err
    assert "token=" not in (tmp_path / "app.log").read_text()
    assert "token=" in (tmp_path / "data" / "console-url").read_text()
    assert (tmp_path / "data" / "console-url").stat().st_mode & 0o077 == 0
    assert not [path for path in tmp_path.rglob("*") if path.is_file() and b"boat" in path.read_bytes()]


async def test_password_holds_on_loopback_and_leaves_the_private_socket_to_commands(tmp_path_factory):
    directory = tmp_path_factory.mktemp("up")  # The path of a socket must be short.
    login = {"FOREBAY_USERNAME": "app", "FOREBAY_PASSWORD": "boat-hook"}
    async with broker(directory, "log", **login) as urls:
        queues = "store", "queues", "--address"
        assert "all callers must log in" in (await forebay(*queues, urls["gRPC"])).err
        assert (await forebay(*queues, urls["gRPC"], **login)).status == 0
        assert (await forebay(*queues, f"grpc://app:boat-hook@{urls['gRPC']}/%2F")).status == 0
        top = await forebay("top", "--once", "-o", "json", FOREBAY_STORE=f"grpc://app:boat-hook@{urls['gRPC']}")
        assert ('"kind": "Store"' in top.out, "boat-hook" in top.out) == (True, False)
        advice = (await forebay("status", "--address", urls["gRPC"], **login)).out
        assert ("name that in FOREBAY_DATA" in advice, "password" in advice) == (True, False)
        assert (await forebay("status", "--data", directory / "data")).status == 0
        private = f"unix:{directory}/data/sockets/default.main"
        assert (await forebay(*queues, private)).status == 0
        assert (directory / "data" / "sockets").stat().st_mode & 0o077 == 0
        for command in (("store", "queues"), ("detached", "list"), ("losses", "list"), ("status",), ("top", "--once")):
            result = await forebay(*command, "--address", urls["gRPC"], FOREBAY_DATA=str(directory / "data"))
            assert result.status == 0, result.err
    assert re.search(r"LOGIN_REQUIRED.*--no-require-login.*127\.0\.0\.1", (directory / "log").read_text())
    async with broker(directory, "open.log", FOREBAY_REQUIRE_LOGIN="0", **login) as urls:
        other = {"FOREBAY_USERNAME": "device", "FOREBAY_PASSWORD": "for another program"}
        for address in (urls["gRPC"], urls["gRPC"].replace("127.0.0.1", "0.0.0.0")):
            assert (await forebay(*queues, address, **other)).status == 0


async def test_port_in_use_stops_the_start_and_names_the_option(tmp_path):
    with socket.create_server(("127.0.0.1", 0)) as other:
        port = other.getsockname()[1]
        result = await forebay(*up_arguments(tmp_path), "--port", f"mqtt={port}")
    assert (result.status, result.out) == (1, "")
    assert f"cannot listen on 127.0.0.1:{port} for mqtt: address already in use" in result.err
    assert "--port mqtt=" in result.err


async def test_port_in_use_also_stops_a_store_from_manifests(tmp_path):
    with socket.create_server(("127.0.0.1", 0)) as other:
        port = other.getsockname()[1]
        file = tmp_path / "store.yaml"
        file.write_text((CHECKOUT / "examples" / "amqp" / "store.yaml").read_text().replace("5672", str(port)))
        result = await forebay("up", "-f", file, "--data", tmp_path / "data", "--no-console")
    assert (result.status, result.out) == (1, "")
    assert f"spec.listeners.amqp: 127.0.0.1:{port} is in use" in result.err


async def test_up_apply_and_sighup_warn_about_an_unchosen_default(tmp_path):
    def write(**spec):
        listeners = {name: {"port": port} for name, port in ports.items()}
        head = {"apiVersion": "forebay.dev/v1alpha1", "metadata": {"name": "main"}}
        store = head | {"kind": "Store", "spec": {"listeners": listeners, **spec}}
        file.write_text(json.dumps(store))

    ports = {"grpc": free_port(), "health": free_port(), "mqtt": free_port()}
    file = tmp_path / "store.yaml"
    options = "-f", file, "--data", tmp_path / "data"
    warning = "Warning: Store/main: spec.minInSyncReplicas: is not set"
    write(mirrors=1)
    async with started("up", *options, "--no-console") as up:
        await eventually(lambda: warning in up.process.log.read_text(), within=180)
        applied = await forebay("apply", *options)
        assert (applied.status, applied.err.count(warning)) == (0, 1)
        write(mirrors=1, restoreFrom=BUCKET | {"allowEmpty": True})
        up.process.send(signal.SIGHUP)
        await eventually(lambda: "Store/main: spec.restoreFrom.allowEmpty: is true" in up.process.log.read_text())
    assert up.process.log.read_text().count("spec.minInSyncReplicas: is not set") == 1


async def test_sighup_does_not_apply_the_defaults_again(tmp_path):
    async with started(*up_arguments(tmp_path)) as up:
        await up.logged("ready")
        up.process.send(signal.SIGHUP)
        await up.logged("there are no files to reload, so the configuration is unchanged")
    assert (tmp_path / "data" / "revision").read_text() == "1\n"
