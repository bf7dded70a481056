"""`forebay up` and `forebay router` with the router example and its chat program."""

import asyncio
import re
import sys
from contextlib import AsyncExitStack

import pytest

from forebay.client.router import Flag, Process, RouterClient
from forebay.common.errors import UnavailableError
from integration.cli.command import CHECKOUT, forebay, started
from support.common.eventually import eventually
from support.common.ports import free_port

pytestmark = pytest.mark.slow

DIRECTORY = CHECKOUT / "examples" / "router"
PORTS = (7720, 7721, 7722, 7730, 7731, 7732, 9720, 9721, 9722)


class Example:
    """examples/router on free ports."""

    def __init__(self, directory):
        self.files, self.data = directory / "files", directory / "data"
        self.files.mkdir()
        self.ports = {port: free_port() for port in PORTS}
        for path in DIRECTORY.glob("*.yaml"):
            text = path.read_text().replace(
                "  spillRef:", "    grpc: {port: 7720}\n    health: {port: 9720}\n  spillRef:"
            )
            text = re.sub("|".join(map(str, PORTS)), lambda found: str(self.ports[int(found[0])]), text)
            (self.files / path.name).write_text(text)

    def address(self, port):
        return f"127.0.0.1:{self.ports[port]}"

    def running(self):
        return started("up", "-f", self.files, "--data", self.data)

    async def router(self, *arguments, port=7720, status=0, text=None):
        """Run a `forebay router` command and return its result."""
        result = await forebay("router", *arguments, "--address", self.address(port))
        assert result.status == status, result.err
        return result

    async def linked(self):
        """Wait until both routers of east are linked to each other and have a route to west."""

        async def check(port):
            try:
                async with RouterClient.connect(self.address(port)) as client:
                    router = await client.router()
            except UnavailableError:
                return False
            return [route.domain for route in router.routes] == ["west"] and sum(link.up for link in router.links) == 2

        for port in (7720, 7721):
            await eventually(lambda port=port: check(port), within=90)


class Chat:
    """A running chat program."""

    def __init__(self, process):
        self._process = process

    async def send_line(self, line):
        self._process.stdin.write(f"{line}\n".encode())
        await self._process.stdin.drain()

    async def expect_line(self, line):
        async with asyncio.timeout(60):
            while (received := await self._process.stdout.readline()).decode().strip() != line:
                assert received, "it ended"

    async def terminate(self):
        self._process.terminate()
        return await self._process.wait()

    async def end(self):
        if self._process.stdin:
            self._process.stdin.close()
        assert await self._process.wait() == 0


@pytest.fixture
async def example(tmp_path):
    example = Example(tmp_path)
    async with example.running():
        await example.linked()
        yield example


async def chat(example, name, port, stdin=asyncio.subprocess.PIPE):
    process = await asyncio.create_subprocess_exec(
        sys.executable,
        DIRECTORY / "chat.py",
        name,
        "east,west",
        example.address(port),
        stdin=stdin,
        stdout=asyncio.subprocess.PIPE,
    )
    return Chat(process)


async def test_chat_example_ends_successfully_on_sigterm(example):
    erin = await chat(example, "erin", 7720)
    await erin.expect_line("you are erin@east")
    assert await erin.terminate() == 0


async def test_chat_example_reads_a_file(example, tmp_path):
    script = tmp_path / "script"
    script.write_text("@frank hello\n")
    received = asyncio.Queue()

    async def receive(thread, message):
        received.put_nowait(message.body)

    async with Process.connect(example.address(7720), "frank") as process:
        await process.thread("frank", receive)
        with script.open() as file:
            grace = await chat(example, "grace", 7720, file)
        await grace.end()
        assert await received.get() == b"hello"


def test_chat_example_has_at_most_forty_lines():
    assert len((DIRECTORY / "chat.py").read_text().splitlines()) <= 40


@pytest.mark.timeout(400)
async def test_chat_works_across_two_domains_and_the_cli_lists_its_threads(example):
    async with AsyncExitStack() as stack:
        alice, bob, carol = await asyncio.gather(
            *(chat(example, name, port) for name, port in (("alice", 7720), ("bob", 7722), ("carol", 7721)))
        )
        for each in (alice, bob, carol):
            stack.push_async_callback(each.end)
        await alice.expect_line("you are alice@east")
        await bob.expect_line("you are bob@west")
        await carol.expect_line("you are carol@east")
        received = asyncio.gather(*(each.expect_line("alice@east: hello all") for each in (bob, carol)))

        async def greeted():
            # A new member may not be known to every router yet.
            await alice.send_line("hello all")
            return received.done()

        await eventually(greeted, within=60, every=0.2)
        await bob.send_line("@carol@east only you")
        await carol.expect_line("bob@west: only you")
        await carol.send_line("@dave@west are you there")
        await carol.expect_line("no receipt from dave@west: skal-drop-no-recipient")
        threads = (await example.router("threads", "--output", "json")).json()
        assert [(each["name"], each["router"]) for each in threads] == [
            ("alice@east", "east-0"),
            ("carol@east", "east-1"),
        ]
        handled = await example.router("send", "bob@west", "say", "and wait", "--handled", "60")
        assert handled.out == "handled by bob@west\n"
        sent = await example.router("send", "bob@west", "say", "from a command", "--from", "visitor")
        assert sent.out == "delivered to bob@west\n"
        await bob.expect_line("visitor@east: from a command")


@pytest.mark.timeout(400)
async def test_router_commands_report_drop_reasons_and_invalid_arguments(example):
    result = await example.router("send", "nobody@west", "m", status=1)
    assert "skal-drop-no-recipient" in result.err
    result = await example.router("send", "nobody@west", "m", "--balanced", status=1)
    assert "skal-drop-no-members" in result.err
    result = await example.router("send", "nobody@north", "m", status=1)
    assert "skal-drop-no-network" in result.err
    result = await example.router("send", "a", "m", "--field", "room", status=2)
    assert "--field room: expected NAME=VALUE" in result.err
    shown = await example.router("threads", "--routers")
    assert "dropped: skal-drop-no-network" in shown.out
    assert "to-west" in shown.out
    assert "severity" in (await example.router("alarms")).out
    result = await example.router("alarms", "--clear", "skal-x=nobody@east", status=1)
    assert "alarm skal-x of nobody@east is not active" in result.err


@pytest.mark.timeout(400)
async def test_trace_command_prints_a_routed_message_with_its_outcome(example):
    tracing = asyncio.ensure_future(example.router("trace", "nobody@east", "--limit", "1", "--output", "json"))
    async with Process.connect(example.address(7720), "sender") as process:
        sender = await process.thread("sender")

        def traced():
            sender.send("nobody", "m", b"hello", flags=Flag.NONE)
            return tracing.done()

        await eventually(traced, within=60, every=0.2)
    shown = (await tracing).json()
    assert (shown["sender"], shown["name"], shown["body"]) == ("sender@east", "m", "hello")
    assert shown["way"] == "skal-drop-no-recipient"


@pytest.mark.timeout(400)
async def test_send_with_urgent_sets_the_urgent_flag_on_a_request(example):
    async def answer(thread, message):
        thread.reply(message, "answer", b"urgent" if message.flags & Flag.URGENT else b"ordinary")

    async with Process.connect(example.address(7720), "server") as process:
        await process.thread("bob", answer)
        result = await example.router("send", "bob", "question", "--urgent", "--reply", "60")
    assert result.out.strip() == "urgent"
