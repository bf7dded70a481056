"""The limits on connections."""

from unittest.mock import Mock

import pytest

from forebay.common.errors import ResourceExhaustedError
from forebay.common.network.address import Address
from forebay.store.listeners.connections import EVICT_SECONDS, HANDSHAKE_BYTES, PLAIN_BYTES, Connection
from support.store.budget import connections_with


@pytest.fixture
def connections():
    return connections_with(Mock(), 3 * PLAIN_BYTES)


def accept(connections, host="192.0.2.1", buffered=0):
    connection = Connection(connections, "amqp", Address(host, 1))
    connection.protocol = Mock(buffered_bytes=buffered)
    connection.connection_made(Mock(is_closing=bool))
    connections.pending[connection] = None
    return connection


def test_connection_above_the_limit_is_refused_until_another_closes(connections):
    first, second, third, fourth = (accept(connections) for _ in range(4))
    for each in first, second, third:
        connections.admit(each)
    with pytest.raises(ResourceExhaustedError, match=r"the Store has 3 connections.*raise spec.memory.limit"):
        connections.admit(fourth)
    first.closed()
    connections.admit(fourth)


def test_handshake_limit_drops_the_oldest_of_the_busiest_address(connections):
    lone, oldest, *rest = accept(connections, "192.0.2.2"), *(accept(connections) for _ in range(7))
    for each in connections:
        each.started -= EVICT_SECONDS
    assert connections.make_room()
    assert list(connections) == [lone, *rest]
    oldest.transport.abort.assert_called_once()


def test_memory_pressure_aborts_only_the_largest_buffers(connections):
    small, _, medium = (accept(connections, buffered=size) for size in (1, 900, 50))
    connections.shed(100)
    assert list(connections) == [small, medium]
    assert [each.reason for each in connections.refusals.degradations()] == ["ConnectionsShed"]


def test_failing_protocol_loses_only_its_own_connection(connections):
    broken, healthy = accept(connections), accept(connections)
    broken.protocol.tick.side_effect = RuntimeError
    connections.tick()
    assert list(connections) == [healthy]


def test_crowd_of_slow_clients_does_not_displace_the_oldest_handshakes():
    connections = connections_with(Mock(), 20 * HANDSHAKE_BYTES)
    first = [accept(connections) for _ in range(10)]
    for _ in range(40):
        for each in connections:
            each.started -= EVICT_SECONDS
        assert connections.make_room()
        accept(connections)
    assert (list(connections)[:10], len(connections.pending)) == (first, 20)


@pytest.mark.parametrize(("limit", "allowed"), [(1000, 600), (19_488, 15_488)])
def test_connections_leave_a_bounded_part_of_the_descriptors(connections, monkeypatch, limit, allowed):
    monkeypatch.setattr("forebay.store.listeners.connections.connection_limit", lambda: limit)
    assert allowed in [quota.budget() for quota in connections.quotas]
