"""Routers that are linked in memory, under a fake clock."""

from itertools import count

from forebay.pb.router.v1 import router_pb2 as pb
from forebay.router.links.neighbors import NeighborTable
from forebay.router.links.settings import LinksSettings
from forebay.router.links.window import RetrySettings
from forebay.router.settings import OutputQueueLimits, RouterSettings
from forebay.router.switch import Switch

INCARNATIONS = count(1)
NUMBERS = count(1)


class Router:
    """A switch with a neighbor table. Evicted threads are recorded."""

    def __init__(self, name, domain, clock):
        self.clock = clock
        self.evicted = []
        limits = OutputQueueLimits(high=1000, low=500, response=20)
        self.switch = Switch(RouterSettings(router=name, domain=domain, grace=0.0, output_queues=limits), clock)
        settings = LinksSettings(retry=RetrySettings(attempts=3, interval=1.0))
        self.neighbors = NeighborTable(self.switch, settings, self, next(INCARNATIONS))

    def evict(self, entry, problem):
        self.switch.remove_thread(entry.name, entry.output_queue)
        self.evicted.append((entry.name, bool(problem)))

    def has_returned(self, alarm, clock_lead_ms):
        return False


class Link:
    """A stream between two routers that can drop frames."""

    def __init__(self, caller, called, cost=1):
        self.clock = caller.clock
        number = next(NUMBERS)
        self.there = called.neighbors.open(caller.neighbors.hello(number, cost), ())
        answer = called.neighbors.hello(number, cost)
        self.here = caller.neighbors.open(answer, None)
        self.ends = ((caller, self.here), (called, self.there))
        self.number = number

    def pump(self, lose=lambda request: False):
        """Transfer frames in both directions until none are left."""
        moved = True
        while moved:
            moved = False
            for sender, receiver in ((self.here, self.there), (self.there, self.here)):
                while (request := sender.take(self.clock.monotonic())) is not None:
                    moved = True
                    if not lose(request):
                        receiver.handle(pb.LinkRequest.FromString(request.SerializeToString()), self.clock.monotonic())

    def cut(self):
        for router, neighbor in self.ends:
            router.neighbors.lost(neighbor, self.number)


def settle(*links):
    for _ in range(4):
        for link in links:
            link.pump()
