"""`forebay up` and `forebay conduit` with the conduit example and its edge device."""

import asyncio
import re
import sys
from contextlib import asynccontextmanager

import pytest

from forebay.client.conduit import ConduitNodeSettings, Node
from forebay.client.conduitservice import ConduitClient
from forebay.common.errors import UnavailableError
from integration.cli.command import CHECKOUT, forebay, started
from integration.conduit.service.waiting import wait_for_recovery
from support.common.environment import FOREBAY
from support.common.eventually import eventually
from support.common.ports import free_port
from support.conduit.server import ConduitServer

DIRECTORY = CHECKOUT / "examples" / "conduit"
PORTS = (7448, 7449, 7450, 7451, 9449, 9451)
pytestmark = [pytest.mark.slow, pytest.mark.timeout(400)]


class Example:
    """examples/conduit on free ports."""

    def __init__(self, directory):
        self.files, self.data = directory / "files", directory / "data"
        self.files.mkdir()
        self.ports = {port: free_port() for port in PORTS}
        listeners = "{udp: {port: 7448}, grpc: {port: 7449}, health: {port: 9449}}"
        text = (DIRECTORY / "nodes.yaml").read_text()
        text = text.replace("  scouting: {interval: 1s}\n  resources", f"  listeners: {listeners}\n  resources")
        # In one pass, since a free port can contain the digits of another that is still to be replaced.
        text = re.sub("|".join(map(str, PORTS)), lambda found: str(self.ports[int(found[0])]), text)
        (self.files / "nodes.yaml").write_text(text)

    @property
    def locator(self):
        """The address at which peers reach the first node."""
        return f"udp/127.0.0.1:{self.ports[7448]}"

    @property
    def address(self):
        return f"127.0.0.1:{self.ports[7449]}"

    async def conduit(self, *arguments, port=7449, status=0, stdin=b""):
        """Run a `forebay conduit` command against a node and return its result."""
        result = await forebay("conduit", *arguments, "--address", f"127.0.0.1:{self.ports[port]}", stdin=stdin)
        assert result.status == status, result.err
        return result

    async def peers(self):
        try:
            async with ConduitClient.connect(self.address) as client:
                return list((await client.node()).peers)
        except UnavailableError:
            return []

    async def declared(self, uri, kind):
        """Wait until the first node knows of a declaration."""

        async def known():
            found = (await self.conduit("declarations", uri, "--kind", kind, "--output", "json")).json()
            return [each for each in found if each["uri"] == uri]

        return await eventually(known, within=60)


@pytest.fixture
async def example(tmp_path):
    example = Example(tmp_path)
    async with started("up", "-f", example.files, "--data", example.data):
        await eventually(example.peers, within=90)
        yield example


@pytest.fixture
async def node(tmp_path):
    """A node in this process."""
    (tmp_path / "press").mkdir()
    press = ConduitServer(tmp_path / "press", "press")
    await press.start()
    yield press
    await press.stop()


@asynccontextmanager
async def process(*arguments):
    """Run a program in the background, and kill it when the block exits."""
    running = await asyncio.create_subprocess_exec(*map(str, arguments), stdout=asyncio.subprocess.PIPE)
    try:
        yield running
    finally:
        if running.returncode is None:
            running.kill()
        await running.wait()


async def read_line(running):
    async with asyncio.timeout(60):
        line = await running.stdout.readline()
    assert line, "it has ended"
    return line.decode().strip()


async def test_edge_device_exchanges_samples_with_the_cli_and_is_listed_as_a_peer(example):
    async with process(sys.executable, DIRECTORY / "edge.py", example.locator) as edge:
        [declared] = await example.declared("/edge/oven/set", "subscriber")
        shown = await example.conduit("sub", "/edge/**", "--limit", "3")
        lines = shown.out.splitlines()
        assert [line.split()[0] for line in lines] == ["/edge/oven/temp"] * 3
        assert {line.split()[1] for line in lines} == {declared["peer_id"][:16]}
        published = await example.conduit("pub", "/edge/oven/set", "180", "--output", "json")
        assert published.json()["accepted"] == 1
        assert await read_line(edge) == "target set to 180 degrees"
        node = (await example.conduit("peers", "--output", "json")).json()
        assert declared["peer_id"] in [peer["peer_id"] for peer in node["peers"]]
        table = (await example.conduit("peers")).out
        assert f"Node {node['peer_id']}" in table
        assert declared["peer_id"] in table
        rows = (await example.conduit("declarations", "/edge/oven/set")).out
        assert "subscriber" in rows
        closing = await example.conduit("close", declared["peer_id"], "--reason", "a test")
        assert declared["peer_id"] in closing.err


async def test_pub_command_reaches_a_sub_command_on_another_node(example):
    subscribing = ("conduit", "sub", "/plant/*/force", "--limit", "4", "--output", "json")
    async with process(FOREBAY, *subscribing, "--address", f"127.0.0.1:{example.ports[7451]}") as sub:
        await example.declared("/plant/*/force", "subscriber")
        lines = await example.conduit("pub", "/plant/press/force", "--file", "-", "--lines", stdin=b"17\n18\n")
        assert "accepted" in lines.out
        await example.conduit("pub", "/plant/press/force", "19", "--congestion", "spill")
        (example.data / "octets").write_bytes(b"\xff\x00")
        await example.conduit("pub", "/plant/press/force", "--file", example.data / "octets", "--deadline", "60")
        found = [await read_line(sub) for _ in range(4)]
    assert [line.split('"peer"')[1].split('", ')[1].rstrip("}") for line in found] == [
        '"text": "17"',
        '"text": "18"',
        '"text": "19"',
        '"base64": "/wA="',
    ]


async def test_pub_and_sub_with_join_run_as_standalone_nodes(example):
    async with process(FOREBAY, "conduit", "sub", "/edge/pump", "--join", example.locator, "--limit", "2") as sub:
        await example.declared("/edge/pump", "subscriber")
        await example.conduit("pub", "/edge/pump", "by the service")
        assert (await read_line(sub)).endswith(" by the service")
        await example.conduit("pub", "/edge/pump", "again")
        assert (await read_line(sub)).endswith(" again")
        assert await sub.wait() == 0
    async with process(FOREBAY, "conduit", "sub", "/edge/valve", "--limit", "2", "--address", example.address) as sub:
        await example.declared("/edge/valve", "subscriber")
        published = await forebay("conduit", "pub", "/edge/valve", "open", "shut", "--join", example.locator)
        assert published.status == 0, published.err
        assert [(await read_line(sub)).split()[2] for _ in range(2)] == ["open", "shut"]


async def test_a_durable_subscription_is_created_read_and_deleted(example):
    async with ConduitClient.connect(example.address) as client:
        await wait_for_recovery(client)
    early = await example.conduit("pub", "/plant/a", "zero", "--durable", "--wait", "0.1", status=1)
    assert "no durable subscription" in early.err
    await example.conduit(
        "subscriptions", "create", "archive", "/plant/**", "--max-bytes", "1MiB", "--max-stored-bytes", "2MiB"
    )
    published = await example.conduit("pub", "/plant/a", "one", "\x1btwo", "three", "--durable", "-o", "json")
    assert (published.json()["accepted"], published.json()["unmatched"]) == (3, 0)
    read = await example.conduit("sub", "/plant/**", "--durable", "archive", "--limit", "2", "--raw")
    assert read.out == "one\n\x1btwo\n"
    [listed] = (await example.conduit("subscriptions", "list", "-o", "json")).json()
    assert (listed["name"], listed["samples"], listed["max_bytes"]) == ("archive", 1, 1 << 20)
    assert 0 < listed["stored_bytes"] < listed["max_stored_bytes"] == 2 << 20
    created = await example.conduit("subscriptions", "create", "archive", "/plant/**", "--max-bytes", "0", "-o", "json")
    assert (created.json()["max_bytes"], created.json()["max_stored_bytes"]) == (0, 2 << 20)
    assert "its 1 sample." in (await example.conduit("subscriptions", "delete", "archive")).err


async def test_peers_watch_prints_connects_and_disconnects(example):
    async with process(FOREBAY, "conduit", "peers", "--watch", "--address", example.address) as watching:
        first = await read_line(watching)
        assert first.endswith(f"udp/127.0.0.1:{example.ports[7450]} connected")
        peer_id = first.split()[1]
        await example.conduit("close", f"udp/127.0.0.1:{example.ports[7450]}", "--reason", "maintenance")
        assert (await read_line(watching)).endswith("disconnected: maintenance")
        assert f" {peer_id} " in await read_line(watching)


@pytest.mark.parametrize(
    ("arguments", "status", "message"),
    [
        pytest.param(("pub", "/a"), 2, "there is nothing to publish", id="nothing"),
        pytest.param(("pub", "a", "x"), 1, "must start with / or **", id="uri"),
        pytest.param(("close", "0a0b"), 1, "no session with peer ID 0a0b", id="peer"),
        pytest.param(("close", "somebody"), 2, "is not a valid peer ID", id="id"),
        pytest.param(("sub", "/a", "--join", "here"), 2, "must be udp/host:port", id="join"),
        pytest.param(
            ("pub", "/a", "x", "--join", "udp/127.0.0.1:9", "--wait", "0.2"), 2, "no peer was found", id="alone"
        ),
        pytest.param(
            ("pub", "/a", "x", "--join", "udp/127.0.0.1:9", "--congestion", "spill"), 2, "needs a service", id="spill"
        ),
    ],
)
async def test_invalid_conduit_command_exits_with_an_explanatory_error(node, arguments, status, message):
    result = await forebay("conduit", *arguments, "--address", node.address)
    assert result.status == status, result.err
    assert message in result.err


async def test_query_prints_replies_and_names_peers_that_did_not_reply(node):
    settings = ConduitNodeSettings(listen="udp/127.0.0.1:0", peers=(node.locator,), scout_interval=0.1)
    async with Node(settings) as edge:
        edge.participant.declare_queryable("/recipe/bread", lambda query: [("/recipe/bread", query.payload)])
        edge.participant.declare_queryable("/recipe/cake", lambda _: None)
        await edge.until(lambda: edge.peers)
        answered = await forebay("conduit", "query", "/recipe/bread", "flour", "--address", node.address)
        assert (answered.status, answered.out) == (0, f"/recipe/bread {edge.peer_id[:8].hex()} flour\n")
        silent = await forebay(
            "conduit", "query", "/recipe/*", "-o", "json", "--deadline", "1", "--address", node.address
        )
        assert silent.status == 1
        assert f"1 peer did not reply in full: {edge.peer_id.hex()}" in silent.err
