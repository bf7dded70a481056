"""Live feeds: articles enter a server and leave for its peers. Timed from the first byte in to the last one out."""

import asyncio
import os
import shutil
import socket
import time
from collections.abc import AsyncIterator, Awaitable, Callable, Iterator, Mapping, Sequence
from contextlib import AbstractAsyncContextManager, asynccontextmanager, contextmanager
from pathlib import Path
from typing import NamedTuple
from unittest.mock import patch

from bench.common import cost, scratch_directory
from bench.outfeed_rates import CpuUsage
from bench.programs import program
from bench.receivers import discarding
from compat.released_code import extract
from support.common.environment import CHECKOUT
from support.common.link_model import Link
from support.common.lossy_proxy import TcpProxy
from support.common.ports import free_port
from support.outfeed.articles import Article
from support.outfeed.server import OutfeedServer
from support.peers.inn import NEWS_BIN, InnPeer
from support.peers.inn_sender import InnSender
from support.peers.valkey import run_valkey

CURRENT_SOURCES = CHECKOUT / "services"
WRITES_IN_FLIGHT = 10
"""The NNTP sender's window is sent in this many writes."""


class Relay(NamedTuple):
    """A running server that passes articles on to its peers."""

    pid: int
    nntp_port: int
    address: str = ""
    """The gRPC address of an outfeed."""


MakeRelay = Callable[[int, int], AbstractAsyncContextManager[Relay]]
"""Starts a relay, given the receiver's port and the number of peers to send there."""
Send = Callable[[int], Awaitable[tuple[float, float]]]
"""Sends articles to an NNTP port, and returns the times at which it began and ended."""


@contextmanager
def released_sources(version: str) -> Iterator[Path]:
    """Unpack the package of a release from the git history."""
    with scratch_directory() as directory:
        yield extract(version, directory, "services") / "services"


@asynccontextmanager
async def outfeed_relay(port: int, peers: int, environment: Mapping[str, str] | None = None) -> AsyncIterator[Relay]:
    """Run `forebay serve outfeed` with default settings and one connection per peer."""
    with scratch_directory() as directory:
        async with run_valkey() as valkey:
            server = OutfeedServer(directory, valkey.url, {"history": {}}, watch=False, command=True)
            for number in range(peers):
                server.peer(f"peer-{number}", port, pathIdentity=[f"peer-{number}"])
            with patch.dict(os.environ, environment or {}):
                await server.start()
            try:
                yield Relay(server.pid, server.nntp_port, server.address)
            finally:
                await server.close()


@asynccontextmanager
async def inn_relay(port: int, peers: int) -> AsyncIterator[Relay]:
    """Run innd and innfeed with one connection per peer, CNFS (INN's fastest storage), no overview and no filters."""
    with scratch_directory() as directory:
        inn = InnPeer(directory / "inn", free_port())
        _configure_inn(inn.directory, port, [f"peer-{number}" for number in range(peers)])
        await inn.start()
        try:
            yield Relay(int((inn.directory / "pid").read_text()), inn.port)
        finally:
            await inn.stop()


def _configure_inn(directory: Path, port: int, peers: list[str]) -> None:
    spool_kib = 1 << 20
    files = {
        "storage.conf": "method cnfs {\n newsgroups: *\n class: 0\n options: ALL\n}\n",
        "cycbuff.conf": f"cycbuff:ONE:{directory}/cycbuff:{spool_kib}\nmetacycbuff:ALL:ONE\n",
        "newsfeeds": f"ME:*,!junk::\ninnfeed!:!*:Tc,Wnm*:{NEWS_BIN}/innfeed\n"
        + "".join(f"{name}:*:Tm:innfeed!\n" for name in peers),
        # By default, innfeed spools all but 10 waiting articles, and reads them back only a minute later.
        "innfeed.conf": "host-queue-highwater: 1000000\n"
        + "initial-sleep: 0\ninitial-connections: 1\nmax-connections: 1\nuse-mmap: true\n"
        + "".join(f"peer {name} {{ ip-name: 127.0.0.1 port-number: {port} }}\n" for name in peers),
    }
    (directory / "override").mkdir(parents=True)
    for name, text in files.items():
        (directory / "override" / name).write_text(text)
    with (directory / "cycbuff").open("wb") as file:
        os.posix_fallocate(file.fileno(), 0, spool_kib << 10)
    shutil.chown(directory / "cycbuff", "news", "news")


async def client_rate(sources: Path, kind: str, count: int, usage: CpuUsage) -> float:
    """Return articles per second from the client library to a peer. Client and service run from `sources`."""
    with patch.dict(os.environ, PYTHONPATH=str(sources)):
        async with (
            discarding() as peer,
            outfeed_relay(peer.port, 1) as relay,
            program("bench.article_load", relay.address, count, kind) as client,
        ):
            await client.read_report()
            await peer.until("connections", 1)
            before = cost(relay.pid)
            client.resume()
            offered = await client.read_report()
            assert offered["accepted"] == count, offered
            delivered = await peer.until("articles", count)
            used = cost(relay.pid) - before
    usage.note(used.cpu, peer)
    return count / (max(delivered, offered["ended"]) - offered["began"])


async def relay_rate(start_relay: MakeRelay, send: Send, count: int, peers: int, usage: CpuUsage) -> float:
    """Return deliveries per second from NNTP to NNTP, for a sender of `count` articles."""
    async with discarding() as peer, start_relay(peer.port, peers) as relay:
        await peer.until("connections", peers)
        before = cost(relay.pid)
        began, ended = await send(relay.nntp_port)
        delivered = await peer.until("articles", peers * count)
        used = cost(relay.pid) - before
    usage.note(used.cpu, peer)
    return peers * count / (max(delivered, ended) - began)


async def send_with_innfeed(sender: InnSender, port: int) -> tuple[float, float]:
    """A `Send` that runs innfeed with its default window. The time includes innfeed's start."""
    began = time.perf_counter()
    await sender.innfeed(port)
    return began, time.perf_counter()


async def send_from_afar(send: Send, round_trip: float, port: int) -> tuple[float, float]:
    """A `Send` that runs another through a proxy with a round trip of this many seconds."""
    forward, backward = Link(delay=round_trip / 2), Link(delay=round_trip / 2)
    async with TcpProxy(("127.0.0.1", port), forward=forward, backward=backward) as proxy:
        return await send(proxy.port)


async def send_with_takethis(articles: Sequence[Article], window: int, port: int) -> tuple[float, float]:
    """A `Send` that leaves up to `window` articles unanswered."""
    return await asyncio.to_thread(stream, port, articles, window)


def stream(port: int, articles: Sequence[Article], window: int) -> tuple[float, float]:
    """Send articles with TAKETHIS on one connection. Return the times of the first write and the last reply."""
    step = max(1, window // WRITES_IN_FLIGHT)
    commands = [b"TAKETHIS %b\r\n%b" % (article.message_id, article.wire) for article in articles]
    writes = [b"".join(commands[first : first + step]) for first in range(0, len(commands), step)]
    with socket.create_connection(("127.0.0.1", port)) as connection, connection.makefile("rb") as replies:
        connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        replies.readline()
        connection.sendall(b"MODE STREAM\r\n")
        assert replies.readline().startswith(b"203")
        received, answered = [], 0

        def wait_for(count: int) -> None:
            nonlocal answered
            while answered < count:
                received.append(replies.read1(1 << 16))
                assert received[-1], "the server closed the connection"
                answered += received[-1].count(b"\n")

        began = time.perf_counter()
        for number, data in enumerate(writes, 1):
            wait_for(number * step - window)
            connection.sendall(data)
        wait_for(len(articles))
        ended = time.perf_counter()
    refused = [line for line in b"".join(received).splitlines() if not line.startswith(b"239")]
    assert not refused, refused[:3]
    return began, ended
