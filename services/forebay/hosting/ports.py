"""Checks that a Store's ports are free before `forebay up` prints their addresses.

If another broker were listening on one of them, clients would connect to that broker without noticing.
"""

import errno
from collections.abc import Iterable

from forebay.api.v1alpha1 import Service, Store
from forebay.common.command_errors import CliError
from forebay.common.network.address import Address
from forebay.runtime.network.acceptor import bind
from forebay.runtime.network.dual_stack import IPV4_LOCALHOST, IPV6_LOOPBACK

STOP_OTHER = "Stop the program that listens there, such as RabbitMQ, Mosquitto or another `forebay up`"


def bind_error(address: Address) -> int:
    """Try to listen on an address, and return the errno of the failure, or 0 on success.

    If clients can reach the address as `localhost` over IPv4, the same port is also checked on the IPv6 loopback
    address. The address counts as in use if that port is taken, because `localhost` would lead to the other program.
    """
    try:
        for listener in bind(address):
            listener.close()
    except OSError as error:
        return error.errno or errno.EINVAL
    if address.host in IPV4_LOCALHOST and bind_error(Address(IPV6_LOOPBACK, address.port)) == errno.EADDRINUSE:
        return errno.EADDRINUSE  # `localhost` would lead to the other program.
    return 0


def check_store_ports(services: Iterable[Service]) -> None:
    """Raise `CliError` if the port of an AMQP, MQTT or management listener is in use."""
    problems = []
    for store in (service for service in services if isinstance(service, Store)):
        for name, listener in store.spec.listeners.user_listeners.items():
            address = Address(listener.address or "127.0.0.1", listener.port)
            if bind_error(address) == errno.EADDRINUSE:
                problems.append(f"Store {store.metadata.name}: spec.listeners.{name}: {address} is in use")
    if problems:
        raise CliError("\n  ".join(problems), f"{STOP_OTHER}, or set another port in the manifest.")
