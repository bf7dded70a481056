"""Name resolution for peers."""

import asyncio
import socket

from forebay.protocols.conduit.transport.endpoints import Endpoint, Resolver
from forebay.protocols.conduit.wire.locators import Locator


async def test_resolver_returns_all_addresses_and_keeps_them_when_a_lookup_fails(monkeypatch):
    answers = [
        [(0, 0, 0, "", ("10.0.0.1", 7)), (0, 0, 0, "", ("10.0.0.2", 7))],
        socket.gaierror("not now"),
        [(0, 0, 0, "", ("10.0.0.3", 7))],
    ]

    async def getaddrinfo(*_, **__):
        answer = answers.pop(0)
        if isinstance(answer, Exception):
            raise answer
        return answer

    monkeypatch.setattr(asyncio.get_running_loop(), "getaddrinfo", getaddrinfo)
    resolver = Resolver([Endpoint("udp", "pods", 7)], 4)
    assert resolver.has_names
    assert await resolver.resolve(1) == (("10.0.0.1", 7), ("10.0.0.2", 7))
    assert await resolver.resolve(1) == (("10.0.0.1", 7), ("10.0.0.2", 7))
    assert await resolver.resolve(1) == (("10.0.0.3", 7),)


async def test_lookup_that_hangs_does_not_delay_the_other_peers(monkeypatch):
    async def getaddrinfo(host, port, **_):
        if host == "hangs":
            await asyncio.Event().wait()
        return [(0, 0, 0, "", (host, port))]

    monkeypatch.setattr(asyncio.get_running_loop(), "getaddrinfo", getaddrinfo)
    resolver, changes = Resolver([Endpoint("udp", "hangs", 7), Endpoint("udp", "10.0.0.1", 7)], 4), asyncio.Queue()
    following = asyncio.create_task(resolver.follow(3600, changes.put_nowait))
    assert await asyncio.wait_for(changes.get(), 30) == (("10.0.0.1", 7),)
    following.cancel()
    await asyncio.wait([following])


async def test_tcp_endpoint_resolves_to_a_locator():
    resolver = Resolver([Endpoint("tcp", "127.0.0.1", 7)], 4)
    assert not resolver.has_names
    assert await resolver.resolve(1) == (Locator("tcp", "127.0.0.1", 7),)
