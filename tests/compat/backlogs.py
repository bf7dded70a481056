"""The fixture `backlogs.tar.xz`: one Valkey with the backlogs of an Outfeed, Announcer, Router and ConduitNode.

Each backlog has over a thousand entries, so that a service reads it in several parts.
"""

import json
from pathlib import Path

from compat.wall_clock import set_wall_clock
from forebay.client.conduit import ConduitNodeSettings, ConduitSettings, Node
from support.announcer.server import AnnouncerServer
from support.common.environment import DATA
from support.common.releases import releases_since
from support.conduit.server import ConduitProcess
from support.outfeed.corpus import synthetic
from support.outfeed.server import OutfeedServer
from support.router.server import RouterProcess

BACKLOG_RELEASES = releases_since("0.6.0")
PACKED = DATA / "packed-backlogs-v1.tar.xz"
"""The backlogs of release 0.6.0, in the first blocks that were written."""
USERS = "forebay:{spill}:users"
COUNT = 1200
ARTICLES = list(synthetic(COUNT, 400))
"""They wait for the peer `absent`."""
DEAD_LETTERS = list(synthetic(5, 400, start=COUNT))
"""The peer `failing` has deferred them too often."""
TORRENTS = [b"%020d" % number for number in range(COUNT)]
"""Each has one job for the Forwarder. Most jobs are spilled."""
TRACKER = {"host": "127.84.5.2", "port": 9969}
"""A fixed loopback address, because stored jobs are tied to the URL of their forwarder."""
READINGS = [json.dumps({"sensor": number % 7, "reading": number}).encode() for number in range(COUNT)]
"""The bodies of the broadcasts and of the samples."""
SPILLED_URI, DURABLE_URI = "/plant/press", "/office/meter"
ACKNOWLEDGED = 100
"""Samples that a consumer of the durable subscription `archive` has acknowledged."""


class BacklogServices:
    """The four services, each with a directory of its own. None is started."""

    def __init__(self, directory: Path, redis: str) -> None:
        self.outfeed = OutfeedServer(directory / "outfeed", redis)
        forwarding = {"overflow": "spill", "queueSize": 10, "workers": 1, "maxWorkers": 1, "rateLimitBurst": 2 * COUNT}
        self.announcer = AnnouncerServer(directory / "announcer", redis, forwarding=forwarding)
        self.announcer.forwarder("upstream", "http://{host}:{port}/announce".format(**TRACKER), timeout="1m")
        self.router = RouterProcess(directory / "router", "main", redis, domain="site")
        self.conduit = ConduitProcess(directory / "conduit", "press", redis, conduits=[{"window": {"samples": 8}}])
        self.all = self.outfeed, self.announcer, self.router, self.conduit
        for service in self.all:
            service.directory.mkdir(exist_ok=True)

    def resume(self, facts: dict) -> None:
        """Give the services the UIDs and the time of the recording."""
        for service in self.all:
            service.uids.update(facts["uids"][service.kind])
            set_wall_clock(service, facts["time"] + 1)

    def edge(self) -> Node:
        """Return a node whose window is so small that samples for it are spilled until it reads them."""
        small = {"queue_samples": 4, "conduits": (ConduitSettings(window_samples=8),), "scout_interval": 0.1}
        return Node(ConduitNodeSettings(listen="udp/127.0.0.1:0", peers=(self.conduit.locator,), lease=60, **small))
