"""Sockets that listen on all addresses of both families."""

import socket

import pytest

from forebay.runtime.network.dual_stack import EVERYWHERE, dualstack_socket
from support.common.ports import free_port, loopbacks


@pytest.mark.parametrize("host", ["127.0.0.1", "0.0.0.0", "::1", "localhost"])
def test_no_dual_stack_socket_is_created_unless_the_host_is_the_ipv6_wildcard(host):
    assert dualstack_socket(host, 0) is None


@pytest.mark.slow
@pytest.mark.skipif(EVERYWHERE != "::", reason="this machine has no IPv6")
@pytest.mark.parametrize("host", loopbacks())
def test_dual_stack_socket_accepts_ipv4_and_ipv6_connections(host):
    with dualstack_socket("::", 0) as listening, socket.create_connection((host, listening.getsockname()[1])):
        listening.accept()[0].close()


@pytest.mark.slow
@pytest.mark.skipif(EVERYWHERE != "::", reason="this machine has no IPv6")
def test_dual_stack_socket_raises_os_error_for_a_port_in_use():
    port = free_port()
    with dualstack_socket("::", port), pytest.raises(OSError, match="in use"):
        dualstack_socket("::", port)
