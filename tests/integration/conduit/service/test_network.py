"""What a service reports about its machine's network."""

import pytest

from support.common.ports import free_port

pytestmark = pytest.mark.slow


async def test_service_starts_without_its_listen_address_and_reports_it(make_node):
    press = make_node(listeners={"udp": {"address": "192.0.2.99"}})
    await press.start()
    [degradation] = await press.degradations()
    assert degradation.reason == "NetworkUnavailable"
    assert degradation.message.startswith("listeners.udp.address (listen) is 192.0.2.99, which no interface has")


async def test_multicast_from_loopback_is_a_warning_and_no_problem(make_node):
    press = make_node(listeners={"multicast": {"port": free_port()}})
    await press.start()
    [warning] = (await press.apply())["ConduitNode/press"].warnings
    assert warning.startswith("spec.listeners.udp.address: defaults to 127.0.0.1 outside Kubernetes, and multicast")
    assert await press.degradations() == []
