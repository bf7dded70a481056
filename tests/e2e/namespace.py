"""A namespace in which resources of Forebay run."""

import base64
import json
import subprocess
from collections.abc import AsyncIterator, Iterable, Iterator, Sequence
from contextlib import asynccontextmanager, contextmanager
from pathlib import Path
from typing import Any

from grpc.aio import Channel

from e2e.cluster import Body, Cluster, until
from forebay.client import AnnouncerClient, OutfeedClient
from forebay.client.router import RouterClient
from forebay.common.grpc.channel import ChannelSettings, ClientChannel
from forebay.common.security.certificates import CertificateDirectory
from support.common.certificate_authority import mount
from support.kube.access import program

KINDS = (
    "spills,outfeeds,peerfeeds,stores,storequeues,announcers,forwarders,routers,routerlinks,conduitnodes,"
    "storeexchanges,storeusers,storepolicies,storeimports,shovels,compactions,scheduledbackups"
)
GRPC = 7119
FEEDER = Path(__file__).with_name("feeder.py")


class ClusterNamespace:
    """Access to the resources, pods and services of a namespace."""

    def __init__(self, cluster: Cluster, namespace: str, directory: Path) -> None:
        """Set up access. Client certificates are written to `directory`."""
        self.cluster = cluster
        self.namespace = namespace
        self.directory = directory

    def apply(self, *bodies: Body) -> None:
        self.cluster.apply(*bodies, namespace=self.namespace)

    def apply_directory(self, directory: Path) -> None:
        self.cluster("apply", "-n", self.namespace, "-f", directory)

    def edit(self, kind: str, name: str, **spec: Any) -> None:
        """Change fields of a spec."""
        self.cluster("patch", kind, name, "-n", self.namespace, "--type", "merge", "-p", json.dumps({"spec": spec}))

    def get(self, kind: str, name: str) -> Body:
        return self.cluster.api.get(kind, self.namespace, name)

    def until_ready(self, within: float = 240.0) -> None:
        """Wait until every resource is Ready, at its newest generation."""
        kinds = {body["kind"] for body in self.cluster.items(KINDS, self.namespace)}
        assert kinds
        until(lambda: self._are_ready(",".join(kinds)), within)

    def _are_ready(self, kinds: str) -> bool:
        for body in self.cluster.items(kinds, self.namespace):
            ready = condition(body, "Ready")
            assert ready.get("status") == "True", f"{body['kind']} {body['metadata']['name']}: {ready}"
        return True

    def delete(self, *objects: str, options: Sequence[str] = ()) -> None:
        """Delete objects (`kind/name`) that a controller may create again, and wait until the old ones are gone.

        kubectl's own wait can take a successor for the deleted object, and then never ends: it checks the UID only
        once, before it starts to watch the name.
        """
        old = {each["uid"] for each in self._metadata(objects)}
        self.cluster("delete", *objects, "-n", self.namespace, *options, "--wait=false")

        def are_gone() -> bool:
            left = [each for each in self._metadata(objects) if each["uid"] in old]
            assert not left, f"not deleted: {left}"
            return True

        until(are_gone)

    def _metadata(self, objects: Iterable[str]) -> list[Body]:
        """Return the metadata of those objects that exist."""
        return [
            body["metadata"]
            for kind, name in (each.split("/") for each in objects)
            for body in self.cluster.items(kind, self.namespace)
            if body["metadata"]["name"] == name
        ]

    def replace_pod(self, name: str, *, force: bool = False) -> None:
        """Delete a pod of a StatefulSet, and wait until its successor is ready."""
        before = self.pods()[name]
        options = ["--grace-period=0", "--force"] if force else []
        self.cluster("delete", "pod", name, "-n", self.namespace, *options, "--wait=false")
        until(lambda: self.pod_ready(name, other_than=before))

    def pods(self) -> dict[str, str]:
        """The uid of each pod by its name."""
        found = self.cluster.items("pods", self.namespace)
        return {body["metadata"]["name"]: body["metadata"]["uid"] for body in found}

    def certificates(self, name: str, client: str = "kubectl", role: str = "outfeed") -> Path:
        """A directory with the certificate of a client of a service."""
        data = self.get("secret", f"{name}-{role}-client-{client}")["data"]
        files = {key: base64.b64decode(value) for key, value in data.items()}
        return mount(self.directory / f"{name}.{role}.{client}", files)

    @asynccontextmanager
    async def outfeed(self, name: str) -> AsyncIterator[OutfeedClient]:
        """A client of an Outfeed, through a forwarded port of its Service."""
        with self.cluster.forwarded(f"service/{name}-outfeed", self.namespace, "grpc") as port:
            async with OutfeedClient.connect(f"localhost:{port}", tls=self.certificates(name)) as client:
                yield client

    @asynccontextmanager
    async def store(self, name: str, pod: str = "") -> AsyncIterator[Channel]:
        """A channel for calls to a Store, through a forwarded port of its Service, or of one of its pods."""
        target = f"pod/{pod}" if pod else f"service/{name}-store"
        with self.cluster.forwarded(target, self.namespace, "grpc") as port:
            directory = CertificateDirectory(self.certificates(name, role="store"))
            channel = ClientChannel(f"dns:///localhost:{port}", directory, ChannelSettings())
            try:
                yield channel.get()
            finally:
                await channel.close()

    @asynccontextmanager
    async def announcer(self, name: str) -> AsyncIterator[AnnouncerClient]:
        """A client of an Announcer, through a forwarded port of its Service."""
        with self.cluster.forwarded(f"service/{name}-announcer", self.namespace, "grpc") as port:
            directory = self.certificates(name, role="announcer")
            async with AnnouncerClient.connect(f"localhost:{port}", tls=directory) as client:
                yield client

    @asynccontextmanager
    async def router(self, name: str, pod: str = "") -> AsyncIterator[RouterClient]:
        """A client of a Router, through a forwarded port of its Service, or of one of its pods."""
        target = f"pod/{pod}" if pod else f"service/{name}-router"
        with self.cluster.forwarded(target, self.namespace, "grpc") as port:
            async with RouterClient.connect(f"localhost:{port}", self.certificates(name, role="router")) as client:
                yield client

    @asynccontextmanager
    async def conduit(self, name: str, pod: str) -> AsyncIterator[Channel]:
        """A channel for calls to a pod of a ConduitNode, through a forwarded port."""
        with self.cluster.forwarded(f"pod/{pod}", self.namespace, "grpc") as port:
            directory = CertificateDirectory(self.certificates(name, role="conduitnode"))
            channel = ClientChannel(f"dns:///localhost:{port}", directory, ChannelSettings())
            try:
                yield channel.get()
            finally:
                await channel.close()

    @contextmanager
    def feeding(self, name: str, pod: str, articles: int = 0) -> Iterator[Feeding]:
        """Offer articles to an Outfeed through its Service, from a process in another pod.

        That is the pod of a service, whose certificate the Outfeed is told to admit. Without a number of articles, the
        process continues until `finish`.
        """
        feeder = {"principal": f"{pod.rpartition('-')[0]}.{self.namespace}.svc", "methods": ["role/sender"]}
        self.edit("outfeed", name, access=[{"principal": "@forebay"}, feeder])
        until(lambda: condition(self.get("outfeed", name), "Ready").get("status") == "True")
        executable = program("kubectl")
        assert executable
        # The Outfeed must use the default port.
        address = f"{name}-outfeed.{self.namespace}.svc:{GRPC}"
        command = [executable, "--kubeconfig", self.cluster.kubeconfig, "exec", "-i", "-n", self.namespace, pod, "--"]
        with subprocess.Popen(
            [*map(str, command), "python3", "-c", FEEDER.read_text(), address, str(articles)],
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
        ) as process:
            try:
                yield Feeding(process)
            finally:
                process.kill()

    def pod_ready(self, name: str, other_than: str = "") -> bool:
        """Return whether a pod is ready and its UID differs from `other_than`."""
        body = self.get("pod", name)
        return (
            body["metadata"]["uid"] != other_than
            and condition(body, "Ready", any_generation=True).get("status") == "True"
        )


class Feeding:
    """A running feeder and the outcomes that it has reported."""

    def __init__(self, process: subprocess.Popen[str]) -> None:
        self.process = process
        self.outcomes: dict[str, str] = {}
        """By message-id."""
        self.log: list[str] = []
        """All other output lines."""

    def until(self, count: int) -> None:
        """Wait for verdicts."""
        while len(self.outcomes) < count:
            assert self._line(), self.log

    def finish(self) -> dict[str, str]:
        """Wait for all verdicts."""
        assert self.process.stdin
        self.process.stdin.close()
        while self._line():
            pass
        assert self.process.wait() == 0, self.log
        return self.outcomes

    def _line(self) -> bool:
        assert self.process.stdout
        line = self.process.stdout.readline()
        if line.startswith("<"):
            message_id, _, outcome = line.strip().rpartition(" ")
            self.outcomes[message_id] = outcome
        else:
            self.log.append(line)
        return bool(line)


def condition(body: Body, kind: str, *, any_generation: bool = False) -> Body:
    """Return an object's condition, or an empty dict if it is missing or belongs to an older generation."""
    generation = body["metadata"].get("generation")
    for each in body.get("status", {}).get("conditions", []):
        if each["type"] == kind and (any_generation or each.get("observedGeneration", generation) == generation):
            return dict(each)
    return {}
