"""A network of pods on this machine: a bridge, an address for each pod, and a file of their Services' names."""

import os
import shutil
import subprocess
from ipaddress import IPv4Network, ip_address
from itertools import count

from support.common.network_namespace import has_default_route

RANGE = IPv4Network("100.64.0.0/10")
"""Shared address space (RFC 6598), which hosts do not normally use."""
TOOLS = ("ip", "nsenter", "mount")


def missing_network_prerequisites() -> str:
    """Return the reason why pods cannot run, or an empty string if they can."""
    if os.geteuid() != 0:
        return "needs root, for the network namespaces of pods"
    absent = [tool for tool in TOOLS if not shutil.which(tool)]
    return f"needs {', '.join(absent)}: apt-get install iproute2 util-linux" if absent else ""


def require_isolation() -> None:
    """Refuse to run pods beside a default route.

    A closed gRPC channel reconnects for as long as one of its calls is referenced, for example by a traceback. Once
    the bridge is gone, those attempts would leave the machine.
    """
    if has_default_route():
        raise RuntimeError("pods need an isolated network: run these tests without tests/e2e and tests/package")


class PodNetwork:
    """The bridge of one test run. The tests have the first address."""

    def __init__(self) -> None:
        self.bridge = f"fb{os.getpid()}"
        self.network = free_network()
        self.gateway = str(self.network[1])
        self.addresses = self.network.hosts()
        next(self.addresses)
        self.veth_numbers = count()
        batch(
            f"link add {self.bridge} type bridge",
            f"addr add {self.gateway}/{self.network.prefixlen} dev {self.bridge}",
            f"link set {self.bridge} up",
        )

    def address(self) -> str:
        """Allocate an address that has never been used."""
        return str(next(self.addresses))

    def connect(self, process: int, address: str) -> None:
        """Put one end of a veth pair, named eth0, into the network namespace of a process."""
        veth = f"{self.bridge}p{next(self.veth_numbers):x}"
        # Derive the MAC address from the IP address, so that ARP caches stay valid after a restart.
        mac = "02:fb:" + ":".join(f"{octet:02x}" for octet in ip_address(address).packed)
        batch(
            f"link add {veth} type veth peer name eth0 address {mac} netns {process}",
            f"link set {veth} master {self.bridge} up",
        )

    def close(self) -> None:
        """Remove the bridge. The veth pairs were removed with their namespaces."""
        batch(f"link del {self.bridge}")


def batch(*commands: str) -> None:
    subprocess.run(["ip", "-batch", "-"], input="\n".join(commands), text=True, check=True, capture_output=True)


def free_network() -> IPv4Network:
    """Return an unused subnet of 4096 addresses."""
    used = subprocess.run(["ip", "-o", "-4", "addr"], text=True, check=True, capture_output=True).stdout
    networks = list(RANGE.subnets(new_prefix=20))
    first = os.getpid() % len(networks)
    return next(net for net in networks[first:] + networks[:first] if f" {net[1]}/" not in used)
