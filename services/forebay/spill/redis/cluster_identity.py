"""Tells the nodes of one Redis Cluster from those of another that have taken over their addresses.

A cluster has no ID of its own. Two nodes belong to the same one if their slot maps share a node ID.
"""

from collections.abc import Iterable, Mapping
from itertools import chain
from typing import NamedTuple

from forebay.spill.errors import SpillUnavailableError
from forebay.spill.redis.address import Endpoint
from forebay.spill.redis.replies import Reply

SLOTS = 16384
FOREIGN = (
    "{} belongs to another Redis Cluster, because it knows none of this one's nodes. If you have replaced the cluster, "
    "stop the old one, and make sure that most hosts of the URL belong to the new one"
)


class SlotMap(NamedTuple):
    """One node's view of its cluster."""

    servers: dict[range, list[Endpoint]]
    """The servers of each range of hash slots: first the master, then its replicas."""
    node_ids: frozenset[bytes]
    """The IDs of these servers. All servers that hide theirs have the same, empty ID."""

    @classmethod
    def parse(cls, reply: Reply, asked: Endpoint) -> SlotMap:
        """Read the reply of the node `asked` to CLUSTER SLOTS. Raises `SpillUnavailableError` if it is empty.

        A node that is listed without a host gets the host of `asked`.
        """
        if not reply:
            raise SpillUnavailableError(f"{asked} knows no slots: create the cluster, or add this node to it")
        servers = {
            range(first, last + 1): [Endpoint(host.decode() if host else asked.host, port) for host, port, *_ in nodes]
            for first, last, *nodes in reply
        }
        return cls(servers, frozenset(node[2] if node[2:] else b"" for _, _, *nodes in reply for node in nodes))

    @property
    def covered(self) -> int:
        """The number of slots that have a master."""
        return sum(map(len, self.servers))


class ClusterIdentity:
    """Remembers which cluster a URL stands for."""

    def __init__(self, hosts: Iterable[Endpoint]) -> None:
        self._hosts = dict.fromkeys(hosts)
        self._known = SlotMap({}, frozenset())

    @property
    def nodes(self) -> list[Endpoint]:
        """The hosts of the URL, and then the other nodes of the cluster."""
        return list(dict.fromkeys(chain(self._hosts, *self._known.servers.values())))

    def check(self, reply: Reply, asked: Endpoint) -> None:
        """Raise `SpillUnavailableError` unless a node's reply to CLUSTER SLOTS shows that it is in this cluster."""
        if self._known.node_ids.isdisjoint(SlotMap.parse(reply, asked).node_ids):
            raise SpillUnavailableError(FOREIGN.format(asked))

    def choose(self, answers: Mapping[Endpoint, SlotMap], *, is_final: bool) -> SlotMap | None:
        """Adopt and return the most complete slot map of the right cluster, or return None to ask another node.

        `is_final` means that all `nodes` were asked. Raises `SpillUnavailableError` if their answers decide nothing.
        """
        maps = self._of_right_cluster(answers, is_final=is_final)
        best = max(maps, key=lambda each: each.covered, default=None)
        if best and (is_final or best.covered == SLOTS):
            self._known = best
            return best
        if is_final and answers:
            names = ", ".join(map(str, answers))
            mixed = f"the hosts {names} belong to different Redis Clusters: list the hosts of only one in the URL"
            raise SpillUnavailableError(FOREIGN.format(next(iter(answers))) if self._known.node_ids else mixed)
        return None

    def _of_right_cluster(self, answers: Mapping[Endpoint, SlotMap], *, is_final: bool) -> list[SlotMap]:
        def related(to: SlotMap, maps: Iterable[SlotMap]) -> list[SlotMap]:
            return [each for each in maps if not to.node_ids.isdisjoint(each.node_ids)]

        of_hosts = [answers[host] for host in self._hosts if host in answers]
        # A node that has not joined the others yet knows only its own slots.
        of_hosts = [each for each in of_hosts if each.covered == SLOTS] or of_hosts
        agreeing = max((related(each, of_hosts) for each in of_hosts), key=len, default=[])
        # At first, the hosts that are down have no vote. Later, they may be the known cluster, which is restarting.
        # The only master's successor can be a replica that it never listed, so such a cluster is treated as at first.
        masters = {master for master, *_ in self._known.servers.values()}
        voters = len(of_hosts) if is_final and len(masters) <= 1 else len(self._hosts)
        own = related(self._known, answers.values())
        # A single host can be a reused address, so it counts only once no known node answers.
        if 2 * len(agreeing) > voters and (len(agreeing) > 1 or (is_final and not own)):
            return related(agreeing[0], answers.values())
        return own
