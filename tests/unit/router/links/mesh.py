"""Routers with real process tables that are linked in memory, for tests of cuts, restarts and failovers."""

from itertools import count

from forebay.pb.router.v1 import router_pb2 as pb
from forebay.router.attachment import LINK_CLOSED
from forebay.router.links.neighbors import NeighborTable
from forebay.router.links.settings import LinksSettings
from forebay.router.processes import ProcessTable
from forebay.router.settings import RouterSettings
from forebay.router.switch import Switch
from support.common.fake_clock import FakeClock
from support.router.memory_links import Link

SUSPECT, DOWN, FORGOTTEN = 1.0, 10.0, 86_400.0
"""Seconds of a cut that the link survives, after which it is down, and that exceed every timeout."""

_IDS = count(1)


class Node:
    """A router without I/O."""

    def __init__(self, name, domain, clock):
        self.clock = clock
        self.switch = Switch(RouterSettings(router=name, domain=domain, grace=0.0), clock)
        self.processes = ProcessTable(self.switch)
        self.neighbors = NeighborTable(self.switch, LinksSettings(), self.processes, next(_IDS))


class FakeProcess:
    """Speaks the `Attach` protocol for one thread, which has the name of the process unless one is given."""

    def __init__(self, node, name, thread=None):
        self.name, self.thread, self.incarnation = name, thread or name, next(_IDS)
        self.groups = set()
        self.node = self.attachment = None
        self._crashes = []
        self.attach(node)

    def attach(self, node):
        """Attach to a router. An earlier attachment stays open, as it does when the network fails."""
        hello = pb.Hello(process=self.name, incarnation=self.incarnation, returning=self.attachment is not None)
        self.node, self.attachment = node, node.processes.attach(hello, ())
        attachment = self.attachment
        attachment.on_close = lambda: node.processes.detach(attachment)
        self.send(
            births=[pb.Birth(name=self.thread, incarnation=self.incarnation)],
            memberships=[pb.Membership(thread=self.thread, group=group) for group in sorted(self.groups)],
        )

    def send(self, **parts):
        self.attachment.handle(pb.AttachRequest(**parts))

    def set_member(self, group, is_member):
        self.groups = self.groups | {group} if is_member else self.groups - {group}
        self.send(memberships=[pb.Membership(thread=self.thread, group=group, leave=not is_member)])

    def set_alarm(self, name, is_on):
        origin = f"{self.thread}@{self.node.switch.settings.domain}"
        self.send(alarms=[pb.Alarm(name=name, origin=origin, on=is_on)])

    def crash(self):
        self.attachment.lost(LINK_CLOSED)

    def leave(self):
        self.send(leaving=True)

    @property
    def has_thread(self):
        return self.thread in self.attachment.threads

    @property
    def crashes(self):
        """The names of the processes in the crash notices so far."""
        while response := self.attachment.take():
            self._crashes += [each.process for each in response.freight.obituaries]
        return self._crashes


class Mesh:
    """Routers that are named by their index, each with its own clock. `domains` has a letter for each."""

    def __init__(self, domains, *pairs):
        self.nodes = [Node(f"r{index}", domain, FakeClock()) for index, domain in enumerate(domains)]
        self.links = {}
        self.connect(*pairs)

    def connect(self, *pairs):
        for pair in pairs:
            self.links[pair] = Link(*(self.nodes[index] for index in pair))
            self.settle()

    def settle(self):
        for _ in range(6):
            for link in self.links.values():
                link.pump()

    def cut(self, seconds, *pairs):
        """Cut links, with whatever they have not sent yet, and let time pass."""
        for pair in pairs:
            self.links.pop(pair).cut()
        self.wait(seconds)

    def wait(self, seconds):
        self.settle()
        self.advance(seconds)
        self.settle()

    def advance(self, seconds):
        for node in self.nodes:
            node.clock.advance(seconds)
            node.neighbors.tick()

    def restart(self, index):
        """Replace a router with an empty one that has no links."""
        for pair in [pair for pair in self.links if index in pair]:
            self.links.pop(pair).cut()
        old = self.nodes[index]
        self.nodes[index] = Node(old.switch.settings.router, old.switch.settings.domain, old.clock)

    @property
    def alarms(self):
        """The names and origins of the active alarms at each router."""
        return [sorted((each.name, each.origin) for each in node.switch.alarms.raised()) for node in self.nodes]
