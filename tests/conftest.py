"""Shared fixtures, including real and scripted NNTP peers."""

import asyncio
import os
import shutil
import socket
import tempfile
from collections.abc import AsyncIterator, Awaitable, Callable, Iterator
from functools import partial
from pathlib import Path

import pytest

from compat.released_code import extract_once
from support.common.environment import SCALE
from support.common.ports import free_port
from support.common.prerequisites import missing
from support.peers.fake_peer import FakePeer
from support.peers.inn import NEWS_BIN, InnPeer
from support.peers.inn_sender import InnSender


@pytest.fixture(scope="session")
def scale() -> int:
    """Return the test size factor: 1 by default, 10 for the full sizes."""
    return SCALE


@pytest.fixture(scope="session")
def code_of(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Callable[[str], Path]:
    """Return a function that gives a release's source. The workers share it and its byte code, so only read it."""
    own = tmp_path_factory.getbasetemp()
    return partial(extract_once, parent=own.parent if hasattr(request.config, "workerinput") else own)


@pytest.fixture
async def no_names(monkeypatch: pytest.MonkeyPatch) -> None:
    """Fake a resolver that resolves no names. A real one behaves differently with and without a network."""
    loop = asyncio.get_running_loop()
    look_up, create_endpoint = loop.getaddrinfo, loop.create_datagram_endpoint

    async def numeric_only(host: str, port: int, *, flags: int = 0, **options: int) -> list:
        return await look_up(host, port, flags=flags | socket.AI_NUMERICHOST, **options)

    async def endpoint(*arguments, **options):
        if remote := options.get("remote_addr"):
            await numeric_only(*remote[:2])  # uvloop would use its own resolver
        return await create_endpoint(*arguments, **options)

    monkeypatch.setattr(loop, "getaddrinfo", numeric_only)
    monkeypatch.setattr(loop, "create_datagram_endpoint", endpoint)


def need_inn() -> None:
    if not (NEWS_BIN / "innd").is_file():
        missing("needs INN: apt-get install inn2")
    if os.geteuid() != 0:
        missing("needs root, to run INN as the user news")


@pytest.fixture
def news_directory() -> Iterator[Path]:
    """Create a directory that the user news can access, with a path short enough for INN's Unix sockets."""
    directory = Path(tempfile.mkdtemp(prefix="inn-", dir="/tmp"))
    directory.chmod(0o755)
    yield directory
    shutil.rmtree(directory, ignore_errors=True)


@pytest.fixture
async def make_inn(news_directory: Path) -> AsyncIterator[Callable[[], InnPeer]]:
    """Yield a factory of unstarted INN peers, which are killed at teardown."""
    need_inn()
    peers: list[InnPeer] = []

    def make() -> InnPeer:
        port = free_port()
        peers.append(InnPeer(news_directory / str(port), port))
        return peers[-1]

    yield make
    for peer in peers:
        peer.kill()


@pytest.fixture
async def inn(make_inn: Callable[[], InnPeer]) -> InnPeer:
    """Start an INN server that accepts every article in test.feed and test.other."""
    peer = make_inn()
    await peer.start()
    return peer


@pytest.fixture
def inn_sender(news_directory: Path) -> InnSender:
    """Create a spool from which innfeed or innxmit feeds a port."""
    need_inn()
    return InnSender(news_directory / "sender")


@pytest.fixture
async def fake_peer() -> AsyncIterator[Callable[..., Awaitable[FakePeer]]]:
    """Start scripted peers: `await fake_peer("431", "--after", 5)`; each is stopped at the end."""
    started: list[FakePeer] = []

    async def start(mode: str = "ok", *options: object, port: int = 0) -> FakePeer:
        peer = FakePeer(mode, *options, port=port)
        await peer.start()
        started.append(peer)
        return peer

    yield start
    for peer in started:
        await peer.stop()
