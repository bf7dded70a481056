"""`forebay up` with every kind of resource, on free ports."""

import signal
from contextlib import asynccontextmanager

from forebay.api.serialization import dump_manifests
from integration.cli.command import started
from support.common.eventually import eventually
from support.common.ports import free_port

PASSKEY = "passkey0123456789"


def resource(kind, name, **spec):
    return {"apiVersion": "forebay.dev/v1alpha1", "kind": kind, "metadata": {"name": name}, "spec": spec}


def queue(name, store="main", **spec):
    return resource("StoreQueue", name, storeRef={"name": store}, **spec)


class Installation:
    def __init__(self, directory):
        self.file = directory / "all.yaml"
        self.data = directory / "data"
        self.manifests = []
        self.ports = {}
        self.url = ""
        self.running = None

    def service(self, kind, name, *listeners, **spec):
        self.ports[name] = {each: free_port() for each in ("grpc", "health", *listeners)}
        ports = {each: {"port": port} for each, port in self.ports[name].items()}
        self.manifests.append(resource(kind, name, listeners=ports, **spec))

    def address(self, name, listener="grpc"):
        return f"127.0.0.1:{self.ports[name][listener]}"

    def write(self):
        self.file.write_text(dump_manifests(self.manifests))

    def reload(self):
        self.write()
        self.running.process.send(signal.SIGHUP)

    @asynccontextmanager
    async def up(self, *options):
        self.write()
        async with started("up", "-f", self.file, "--data", self.data, *options) as self.running:

            def printed():
                assert self.running.process.status is None, self.running.entries[-5:]
                return [line.split()[1] for line in self.running.out if line.startswith("Console: ")]

            [self.url] = await eventually(printed)
            if "://" not in self.url:
                self.url = (self.data / "console-url").read_text().strip()
            yield self
        assert self.running.process.status == 0, self.running.entries[-5:]

    def add_everything(self, peer_port, queues):
        """Add all five services. Nothing listens for the peer `south` and the forwarder `upstream`."""
        spill, hub = {"spillRef": {"name": "main"}}, {"outfeedRef": {"name": "hub"}}
        self.service("Store", "main", storage={"freeLimit": "64MiB"})
        self.service("Outfeed", "hub", **spill)
        self.service("Outfeed", "east", "nntp", **spill)
        self.service("Announcer", "lan", "http", "udp")
        self.service("Router", "chat", domain="home")
        self.service("ConduitNode", "press", "udp", **spill)
        peer = {"hosts": ["127.0.0.1"], **hub}
        tracker = f"http://127.0.0.1:{free_port()}/{PASSKEY}/announce"
        self.manifests += [
            resource("Spill", "main", managed={}),
            queue("orders", bindings=["orders.#"]),
            queue("jobs", deadLetter={"address": "rejects"}),
            queue("rejects"),
            *(queue(f"tenant-{number:04}") for number in range(queues)),
            resource("Peerfeed", "east", target={"name": "east"}, **hub),
            resource("Peerfeed", "north", port=peer_port, deferral={"minAge": "1s", "maxTries": 1}, **peer),
            resource("Peerfeed", "south", port=free_port(), **peer),
            resource("Forwarder", "upstream", announcerRef={"name": "lan"}, url=tracker),
            resource("Compaction", "nightly", job="compact-spill", targetRef={"kind": "Spill", "name": "main"}),
        ]
