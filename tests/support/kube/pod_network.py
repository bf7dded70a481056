"""A network of pods on this machine: a bridge, an address for each pod, and a file of their Services' names."""

import os
import re
import shutil
import subprocess
from ipaddress import IPv4Network, ip_address
from itertools import count
from pathlib import Path

RANGE = IPv4Network("100.64.0.0/10")
"""Shared address space (RFC 6598), which hosts do not normally use."""
ROUTE_PROTOCOL = "251"
"""An unassigned number that marks the routes of the tests."""
TOOLS = ("ip", "nsenter", "mount")


def missing_network_prerequisites() -> str:
    """Return the reason why pods cannot run, or an empty string if they can."""
    if os.geteuid() != 0:
        return "needs root, for the network namespaces of pods"
    absent = [tool for tool in TOOLS if not shutil.which(tool)]
    return f"needs {', '.join(absent)}: apt-get install iproute2 util-linux" if absent else ""


class PodNetwork:
    """The bridge of one test run. The machine itself has the first address."""

    def __init__(self, caller: int) -> None:
        """`caller` is the ID of the process that calls the pods, which outlives the bridge."""
        remove_old()
        self.bridge = f"fb{os.getpid()}"
        self.network = free_network()
        self.gateway = str(self.network[1])
        self.addresses = self.network.hosts()
        next(self.addresses)
        self.veth_numbers = count()
        batch(
            # A closed gRPC channel reconnects for as long as one of its calls is referenced, for example by a
            # traceback. This route stays after the bridge, so that such attempts cannot take the default route.
            f"route replace unreachable {self.network} proto {ROUTE_PROTOCOL} metric {caller}",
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


def remove_old() -> None:
    """Remove the bridges of test runs that were killed, and the routes of those that have ended."""
    links = subprocess.run(["ip", "-br", "link"], text=True, check=True, capture_output=True).stdout
    for name, process in re.findall(r"^(fb(\d+))\s", links, re.MULTILINE):
        if not Path(f"/proc/{process}").exists():
            subprocess.run(["ip", "link", "del", name], check=False, capture_output=True)
    command = ["ip", "-4", "route", "show", "table", "all", "proto", ROUTE_PROTOCOL]
    routes = subprocess.run(command, text=True, check=True, capture_output=True).stdout
    for route, process in re.findall(r"^(unreachable \S+ metric (\d+))", routes, re.MULTILINE):
        if not Path(f"/proc/{process}").exists():
            subprocess.run(["ip", "route", "del", *route.split()], check=False, capture_output=True)
