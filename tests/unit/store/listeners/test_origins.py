"""What a web page may borrow from its browser: a connection, the loopback address and the client certificate."""

from functools import partial
from types import SimpleNamespace
from unittest.mock import Mock

import pytest

from forebay.store.listeners.connections import Connection
from forebay.store.listeners.websocket import WebSocket
from support.store.broker import FakeTransport

PAGE, OTHER = "https://page.example", "https://other.example"
ALL = {"connection", "address", "certificate"}


def upgrade(origin, origins):
    """Return a WebSocket, its client, and what that is trusted with."""
    client = SimpleNamespace(listener="wss", is_local=True, has_certificate=True, refused=lambda *_: None, ended=[])
    client.end = client.ended.append
    client.distrust_address = partial(Connection.distrust_address, client)
    transport = FakeTransport(WebSocket(client, Mock(["connection_made", "tick"]), origins))
    lines = [
        "GET / HTTP/1.1",
        "Host: store.example",
        "Connection: Upgrade",
        "Upgrade: websocket",
        "Sec-WebSocket-Version: 13",
        "Sec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==",
        *([f"Origin: {origin}"] if origin else []),
    ]
    transport.close = lambda: None
    transport.protocol.data_received("\r\n".join([*lines, "", ""]).encode())
    trust = {"connection": True, "address": client.is_local, "certificate": client.has_certificate}
    accepted = transport.unread.startswith(b"HTTP/1.1 101")
    return transport.protocol, client, {name for name, has in trust.items() if has and accepted}


@pytest.mark.parametrize(
    ("origin", "allowed", "expected"),
    [
        (None, [OTHER], ALL),
        (PAGE, [PAGE], ALL),
        (PAGE, [], {"connection"}),
        (PAGE, [OTHER], set()),
        ("http://page.example", [PAGE], set()),
        ("null", [], {"connection"}),
        ("null", ["null"], set()),
        ("http://localhost:3000", [], ALL),
        ("http://localhost.example", [], {"connection"}),
        ("https://store.example", [OTHER], {"connection", "certificate"}),
    ],
)
def test_page_is_trusted_according_to_its_origin(origin, allowed, expected):
    assert upgrade(origin, lambda: allowed)[2] == expected


@pytest.mark.parametrize(("allowed", "ended"), [([PAGE, OTHER], False), ([OTHER], True), ([], True)])
def test_connection_ends_when_its_page_loses_any_trust(allowed, ended):
    versions = [[PAGE]]
    websocket, client, _ = upgrade(PAGE, lambda: versions[-1])
    versions.append(allowed)
    websocket.tick(0)
    assert bool(client.ended) == ended
