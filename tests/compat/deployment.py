"""The `forebay up` deployment that writes and reopens the data fixtures, and its contents."""

import json
import os
import time
from pathlib import Path

import psutil

from forebay.client import make_message
from forebay.client.conduit import ConduitNodeSettings, ConduitSettings, Node
from support.announcer.server import AnnouncerServer
from support.common.commands import start_command
from support.common.eventually import eventually
from support.conduit.server import ConduitProcess
from support.outfeed.corpus import synthetic
from support.outfeed.server import OutfeedServer
from support.store.server import StoreServer

ENDINGS = ("stopped", "killed")
ARTICLES = list(synthetic(60, 1000))
# Small bodies are kept in the queue index, large ones in the message store.
MESSAGES = [
    make_message("orders.new", b"%04d" % n * (5000 if n % 2 else 5), headers={"n": str(n)}, priority=n % 3)
    for n in range(40)
]
ACKNOWLEDGED = 10
"""Messages that were taken from the head of `orders`."""
TORRENTS = [b"%020d" % n for n in range(5)]
TRACKER = {"host": "127.84.5.1", "port": 9969}
"""A fixed loopback address, because stored jobs are tied to the URL of their forwarder."""
URI = "/plant/press/force"
SAMPLES = [b"sample %d" % n for n in range(200)]


class CompatDeployment:
    """A Store, an Outfeed, an Announcer and a ConduitNode on one embedded Valkey."""

    def __init__(self, directory: Path, east: int, west: int, tracker: str) -> None:
        """`east` and `west` are the ports of the NNTP peers, `tracker` the URL of the upstream tracker."""
        self.directory = directory
        self.data = directory / "data"
        self.store = StoreServer(directory)
        self.store.queue("orders", bindings=["orders.#"])
        self.store.queue("ranked", bindings=["orders.#"], maxPriority=2)
        self.outfeed = OutfeedServer(directory, "managed")
        self.outfeed.peer("east", east)
        self.outfeed.peer("west", west, backlog={"rotateBytes": "1KB", "rotateAge": "1s"})
        self.announcer = AnnouncerServer(directory, "managed", swarms={"snapshotInterval": "10s"})
        self.announcer.forwarder("upstream", tracker, timeout="1m")
        self.conduit = ConduitProcess(directory, "press", "managed", conduits=[{"window": {"samples": 8}}])

    async def start(self, wall_time: float) -> None:
        services = self.store, self.outfeed, self.announcer, self.conduit
        for service in services:
            service.spill = {"managed": {}, "durability": "always"} if service is self.outfeed else {}
        manifests = [manifest for service in services for manifest in service.manifests()]
        for manifest in manifests:
            del manifest["metadata"]["uid"]  # they come from the data directory
        file = self.directory / "site.yaml"
        file.write_text("\n---\n".join(map(json.dumps, manifests)))
        command = ["forebay", "up", "-f", file, "--data", self.data]
        patch = f"from compat.wall_clock import shift_wall_clock; shift_wall_clock({wall_time - time.time()})"
        self.running = await start_command(command, dict(os.environ), self.directory / "log", patch)
        await eventually(lambda: not self.running.running or len(self.store.logged("ready")) == len(services))
        assert self.running.running, self.running.tail()

    def kill(self) -> None:
        """Send SIGKILL to the services and their Valkey."""
        self.running.freeze()
        for child in psutil.Process(self.running.process.pid).children(recursive=True):
            child.kill()
        self.running.kill()

    def edge(self) -> Node:
        """Return a node whose window is so small that samples for it are spilled until it reads them."""
        small = {"queue_samples": 4, "conduits": (ConduitSettings(window_samples=8),), "scout_interval": 0.1}
        return Node(ConduitNodeSettings(listen="udp/127.0.0.1:0", peers=(self.conduit.locator,), lease=60, **small))
