"""A socket on all addresses replies from the one that was contacted."""

from contextlib import closing

import pytest

from forebay.protocols.conduit.transport import reply_addresses
from forebay.protocols.conduit.transport.udp import open_unicast


@pytest.fixture(params=["0.0.0.0", pytest.param("::", marks=pytest.mark.slow)])
def reply_host(request):
    with (
        closing(open_unicast(request.param, 0, 65536)) as node,
        closing(open_unicast("127.0.0.1", 0, 65536)) as device,
    ):

        def contact(host, *, dialed=False):
            device.send(b"request", (host, node.address[1]))
            ((_, source),) = node.read()
            node.reply_addresses.dialed = [source] * dialed
            node.send(b"reply", source)
            return device.read()[0][1][0]

        yield contact


def test_a_reply_comes_from_the_contacted_address(reply_host):
    assert reply_host("127.0.0.2") == "127.0.0.2"


def test_reply_address_sticks_to_the_first_contacted_address_until_it_expires(reply_host, monkeypatch):
    assert [reply_host("127.0.0.2"), reply_host("127.0.0.3")] == ["127.0.0.2"] * 2
    monkeypatch.setattr(reply_addresses, "STICKY_SECONDS", -1.0)
    assert reply_host("127.0.0.3") == "127.0.0.3"


def test_the_routing_table_chooses_the_address_towards_a_dialed_peer(reply_host):
    assert reply_host("127.0.0.2", dialed=True) == "127.0.0.1"
