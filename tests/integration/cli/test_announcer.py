"""`forebay up`, `forebay announcer` and `forebay import` with the announcer example."""

import asyncio
import json

import pytest
import yaml

from forebay.cli.output import enum_name
from forebay.client import AnnouncerClient
from forebay.pb.announcer.v1 import announcer_pb2 as pb
from forebay.runtime.config.document import ConfigDocument, encode
from integration.cli.command import CHECKOUT, forebay, started
from support.announcer.trackers import HttpTracker
from support.common.eventually import eventually
from support.common.manifests import NAMESPACE
from support.common.manifests import announcer as announcer_manifest
from support.common.ports import free_port, loopbacks

pytestmark = pytest.mark.slow

CONDITION = pb.Forwarder.DESCRIPTOR.fields_by_name["condition"]
HASH = "0123456789abcdef0123456789abcdef01234567"


class Example:
    """examples/announcer on free ports, with forwarders that a test may start."""

    def __init__(self, directory):
        self.files, self.data = directory / "files", directory / "data"
        self.files.mkdir()
        self.grpc, self.port = free_port(), free_port()
        self.trackers = {7070: free_port(), 7071: free_port()}
        for path in (CHECKOUT / "examples" / "announcer").glob("*.yaml"):
            self.write(path.name, [self.with_free_ports(each) for each in yaml.safe_load_all(path.read_text())])

    def with_free_ports(self, manifest):
        """Return the manifest with free ports substituted, and not paused."""
        if manifest["kind"] == "Announcer":
            listeners = manifest["spec"]["listeners"] = {name: {"port": self.port} for name in ("http", "udp")}
            listeners |= {"grpc": {"port": self.grpc}, "health": {"port": free_port()}}
        elif manifest["kind"] == "Forwarder":
            del manifest["spec"]["pause"]
            for port, free in self.trackers.items():
                manifest["spec"]["url"] = manifest["spec"]["url"].replace(f":{port}/", f":{free}/")
        return manifest

    def read(self, name):
        return list(yaml.safe_load_all((self.files / name).read_text()))

    def write(self, name, manifests):
        (self.files / name).write_text("\n---\n".join(map(json.dumps, manifests)))

    def running(self):
        return started("up", "-f", self.files, "--data", self.data)

    async def announcer(self, *arguments, status=0):
        """Run a `forebay announcer` command and return its result."""
        result = await forebay("announcer", *arguments, "--address", f"127.0.0.1:{self.grpc}")
        assert result.status == status, result.err
        return result

    async def json(self, *arguments):
        return (await self.announcer(*arguments, "--output", "json")).json()

    async def conditions(self):
        """Return the conditions of the forwarders by name."""
        async with AnnouncerClient.connect(f"127.0.0.1:{self.grpc}") as client:
            return {each.name: enum_name(CONDITION, each.condition) for each in await client.forwarders()}

    async def wait_for_conditions(self, conditions):
        """Wait until forwarders have these conditions."""

        async def check():
            return await self.conditions() == conditions

        await eventually(check)


@pytest.fixture
def example(tmp_path):
    return Example(tmp_path)


@pytest.fixture
async def tracker():
    tracker = HttpTracker()
    await tracker.start()
    yield tracker
    await tracker.stop()


async def test_up_runs_the_announcer_example_and_serves_announces_and_scrapes(example):
    async with example.running() as running:
        await running.logged("ready")
        answer = await example.announcer("announce", HASH, "--port", "6881", "--left", "0", "--ip", "192.0.2.1")
        assert [line.split() for line in answer.out.splitlines() if line.startswith("seeders")] == [["seeders", "1"]]
        second = await example.json("announce", HASH, "--port", "6882", "--event", "started", "--left", "7")
        assert [(peer["ip"], peer["port"]) for peer in second["peers"]] == [("192.0.2.1", 6881)]
        assert HASH in (await example.announcer("swarms")).out
        (swarm,) = await example.json("scrape", HASH)
        assert (swarm["info_hash"], swarm["complete"], swarm["incomplete"]) == (HASH, 1, 1)
        # Nobody listens on the ports of the trackers.
        await example.wait_for_conditions({"over-http": "suspended", "over-udp": "suspended"})
        assert "connection failed" in (await example.announcer("forwarders")).out
        queue = await example.json("queue")
        assert (queue["capacity"], queue["swarms"], queue["peers"]) == (10_000, 1, 2)
    assert running.process.status == 0


async def test_swarms_and_disabled_forwarders_survive_a_restart(example):
    forwarders = example.read("forwarders.yaml")
    for each in forwarders:
        each["spec"]["failurePolicy"] = {"failThreshold": 1}
    example.write("forwarders.yaml", forwarders)
    async with example.running() as running:
        await running.logged("ready")
        await example.announcer("announce", HASH)
        await example.wait_for_conditions({"over-http": "disabled", "over-udp": "disabled"})
    async with example.running() as running:
        await running.logged("ready")
        assert await example.conditions() == {"over-http": "disabled", "over-udp": "disabled"}
        shown = await example.announcer("forwarders", "--enable", "over-udp", "--output", "json")
        assert {each["name"]: each["condition"] for each in shown.json()} == {
            "over-http": "disabled",
            "over-udp": "enabled",
        }
        (swarm,) = await example.json("swarms")
        assert swarm["info_hash"] == HASH


async def test_apply_updates_a_forwarder_in_the_running_announcer(example, tracker):
    async with example.running() as running:
        await running.logged("ready")
        await example.announcer("announce", HASH)
        await example.wait_for_conditions({"over-http": "suspended", "over-udp": "suspended"})
        first, second = example.read("forwarders.yaml")
        first["spec"]["url"] = tracker.url()
        example.write("forwarders.yaml", [first, second])
        applied = await forebay("apply", "-f", example.files, "--data", example.data)
        assert applied.status == 0, applied.err
        assert await example.conditions() == {"over-http": "enabled", "over-udp": "suspended"}
        await example.announcer("announce", HASH, "--port", "6882")
        await eventually(lambda: tracker.requests)


async def test_refused_or_invalid_announcer_commands_exit_with_an_error(example):
    manifests = example.read("announcer.yaml")
    manifests[0]["spec"]["torrents"] = {"mode": "deny", "infoHashes": [HASH]}
    example.write("announcer.yaml", manifests)
    async with example.running() as running:
        await running.logged("ready")
        refused = await example.announcer("announce", HASH, status=1)
        assert "the announce was refused: this torrent is not tracked here" in refused.err
        assert "exactly 40 hexadecimal digits" in (await example.announcer("scrape", "abc", status=2)).err
        assert "forwarder 'none' not found" in (await example.announcer("forwarders", "--enable", "none", status=1)).err
    assert (await example.announcer("queue", status=3)).out == ""


async def test_serve_runs_an_announcer_from_imported_manifests(tmp_path, tracker):
    (tmp_path / "forwarders.yml").write_text(f"- uri: {tracker.url('/announce')}?passkey=0123456789\n  name: Mine\n")
    output_directory, example = tmp_path / "made", Example(tmp_path)
    imported = await forebay("import", tmp_path / "forwarders.yml", "--to", output_directory)
    assert imported.status == 0, imported.err
    assert (await forebay("validate", "-f", output_directory)).status == 0
    (announcer,) = yaml.safe_load_all((output_directory / "announcer.yaml").read_text())
    announcer["spec"]["listeners"] = {"http": {}, "udp": {}}
    (output_directory / "announcer.yaml").write_text(json.dumps(example.with_free_ports(announcer)))
    async with started("serve", "announcer", "-f", output_directory, "--data", example.data) as running:
        await running.logged("ready")
        await example.announcer("announce", HASH)
        await eventually(lambda: tracker.requests)
        assert await example.conditions() == {"mine": "enabled"}
    assert tracker.requests[0].target.startswith("/announce?passkey=0123456789&info_hash=")
    assert running.process.status == 0


async def test_announcer_in_pod_mode_listens_on_every_address(tmp_path):
    port = free_port()
    ports = {"http": port, "udp": port, "grpc": free_port(), "health": free_port()}
    listeners = {name: {"port": number} for name, number in ports.items()}
    document = ConfigDocument(5, (announcer_manifest(listeners=listeners),))
    (tmp_path / "revision").write_text("5")
    (tmp_path / "document").write_bytes(encode(document))
    pod_arguments = ("--config", tmp_path, "--data", tmp_path / "data", "--name", f"{NAMESPACE}/main")
    async with started("serve", "announcer", *pod_arguments) as running:
        await running.logged("ready")
        for host in loopbacks():
            reader, writer = await asyncio.open_connection(host, port)
            writer.write(b"GET /stats?format=json HTTP/1.1\r\n\r\n")
            assert (await reader.readline()).startswith(b"HTTP/1.1 200 ")
            writer.close()
            await writer.wait_closed()
    assert running.process.status == 0
