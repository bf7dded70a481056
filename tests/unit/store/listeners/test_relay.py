"""The two sides of a relayed connection."""

import asyncio
import hmac
import socket
from contextlib import nullcontext
from unittest.mock import Mock

import pytest

from forebay.common.errors import PermissionDeniedError
from forebay.store.listeners.relay import CLAIM, NONCE_BYTES, OFFER, Relay, RelayedConnection


def relayed(primary="main-0"):
    connection = RelayedConnection(Mock(), Mock(primary=lambda: primary), "main-0")
    for side in (connection.other, connection):
        side.connection_made(Mock(is_closing=bool))
    return connection


def test_full_side_pauses_the_other():
    connection = relayed()
    for side in (connection, connection.other):
        side.pause_writing()
        side.other.transport.pause_reading.assert_called_once()
        side.resume_writing()
        side.other.transport.resume_reading.assert_called_once()


@pytest.mark.parametrize(("primary", "aborted"), [("main-0", False), ("", False), ("main-1", True)])
def test_connection_ends_only_when_another_pod_is_primary(primary, aborted):
    connection = relayed(primary)
    connection.tick(0)
    assert connection.transport.abort.called == connection.other.transport.abort.called == aborted


@pytest.mark.parametrize("wrong", [None, "key", "nonce", "claim"])
async def test_address_of_a_client_is_accepted_only_with_a_matching_signature(wrong):
    relay = Relay(Mock(), str)
    relay.port = 1
    claim = CLAIM.pack(b"amqp", b"127.0.0.1", b"", 1)
    primary, mirror = socket.socketpair()
    with primary, mirror:
        primary.setblocking(False)
        accepting = asyncio.create_task(relay.accept(primary))
        await asyncio.sleep(0)
        parts = {"key": OFFER.unpack(relay.offer())[1], "nonce": mirror.recv(NONCE_BYTES), "claim": claim}
        key, nonce, signed = (bytes(len(value)) if name == wrong else value for name, value in parts.items())
        mirror.sendall(claim + hmac.digest(key, nonce + signed, "sha256"))
        with pytest.raises(PermissionDeniedError) if wrong else nullcontext():
            await accepting
