"""Notices when the machine's network becomes usable for a node, or stops being usable."""

import errno
from collections.abc import Hashable, Iterable, Iterator
from ipaddress import ip_address

from forebay.common.library_log import LibraryLogger
from forebay.protocols.conduit.transport.local_network import confines_multicast, has_route, is_unassigned
from forebay.protocols.conduit.transport.membership import Membership
from forebay.protocols.conduit.transport.settings import ANY_INTERFACE, TransportSettings

CHECK_INTERVAL = 1.0
"""Seconds between checks of the node's listen addresses, multicast membership and routes.

Polling is used because a check costs only a few system calls, and works on every operating system.
"""

log = LibraryLogger(__name__)


class NetworkWatch:
    """Checks whether this machine's network is usable for the node.

    It detects a listen address that no interface has, a lost multicast membership, and peers to which there is no
    route.
    """

    def __init__(self, settings: TransportSettings) -> None:
        self.problems: list[str] = []
        """A description of each current network problem, such as a missing address, with advice on fixing it."""
        self._interface = settings.interface
        self._may_wait = settings.wait_for_network
        self._listening: dict[str, str] = {}
        self._membership: Membership | None = None
        self._unrouted: set[Hashable] = set()

    def start(self, udp_host: str, tcp_host: str | None, membership: Membership | None) -> None:
        """Start watching the node's listen addresses and its multicast membership.

        Raises `OSError` if an address is missing or the group cannot be joined, unless `wait_for_network` is set.
        """
        hosts = {"listeners.udp.address (listen)": udp_host, "listeners.tcp.address (streams)": tcp_host}
        self._listening = {setting: host for setting, host in hosts.items() if host and _can_be_missing(host)}
        self._membership = membership
        if not self._may_wait and (found := next(self._find_problems(), None)):
            number, problem = found
            raise OSError(number, f"{problem}. To wait for the network instead, set wait_for_network")
        if membership and confines_multicast(udp_host, self._interface):
            remedy = "set listeners.udp.address (listen) to 0.0.0.0"
            log.warning("multicast from a loopback address reaches no other machine", address=udp_host, remedy=remedy)
        self._report()

    @property
    def has_work(self) -> bool:
        """Whether there is any listen address, multicast membership or missing route to check periodically."""
        return bool(self._listening or self._membership or self._unrouted)

    def await_routes(self, addresses: Iterable[Hashable]) -> None:
        """Note which of the peers' addresses have no network route, so that `check` watches for one."""
        self._unrouted = {address for address in addresses if not has_route(address)}

    def check(self, group_sent_at: float) -> bool:
        """Check the network again, and rejoin the multicast group if necessary.

        Return whether anything has improved, such as a new route, so that more peers may now be reachable.
        """
        has_joined = self._membership is not None and self._membership.refresh(group_sent_at)
        routed = set(filter(has_route, self._unrouted))
        self._unrouted -= routed
        has_recovered = self._report()
        return has_joined or has_recovered or bool(routed)

    def _report(self) -> bool:
        """Update `problems` and log the new ones. Return whether any previous problem is now resolved."""
        before, self.problems = self.problems, [problem for _, problem in self._find_problems()]
        for problem in self.problems:
            if problem not in before:
                log.warning("waiting for the network", problem=problem)
        if before and not self.problems:
            log.info("the network is available")
        return not set(before).issubset(self.problems)

    def _find_problems(self) -> Iterator[tuple[int | None, str]]:
        """Yield an `errno` and a message for each unassigned listen address, and for a failed multicast join."""
        for setting, host in self._listening.items():
            if is_unassigned(host):
                remedy = "assign that address, or listen on 0.0.0.0"
                yield errno.EADDRNOTAVAIL, f"{setting} is {host}, which no interface has: {remedy}"
        if self._membership and self._membership.error:
            problem = f"cannot join the multicast group {self._membership.group[0]} ({self._membership.error})"
            setting = "listeners.multicast.interface (interface)"
            if self._interface == ANY_INTERFACE:
                remedy = f"add a route to the group or a default route, or set {setting}"
            else:
                remedy = f"{setting} is {self._interface}; assign that address, or change the setting"
            yield self._membership.errno, f"{problem}: {remedy}"


def _can_be_missing(host: str) -> bool:
    address = ip_address(host)
    return not (address.is_unspecified or address.is_loopback)
