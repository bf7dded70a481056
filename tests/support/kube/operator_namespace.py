"""A test namespace managed by an operator that runs with the chart's RBAC roles."""

import asyncio
import base64
import json
import os
import sys
from collections.abc import AsyncIterator, Iterable
from contextlib import asynccontextmanager
from datetime import UTC, datetime
from functools import cache
from pathlib import Path
from typing import Any

import yaml
from grpc.aio import Channel

from forebay.client import AnnouncerClient, ConfigClient, OutfeedClient
from forebay.client.router import RouterClient
from forebay.common.grpc.channel import ChannelSettings, ClientChannel
from forebay.common.security.certificates import AUTHORITIES, CHAIN, KEY, CertificateDirectory
from forebay_operator.certificates import Authority
from forebay_operator.principals import OPERATOR
from support.common.certificate_authority import mount
from support.common.environment import TESTS
from support.common.eventually import eventually
from support.common.processes import Running
from support.kube.apiserver import CHECKOUT, ApiServer
from support.kube.client import APPLY, Body, KubeClient, path
from support.kube.helm_chart import only, render
from support.kube.operator_process import OperatorProcess
from support.kube.pod_network import require_isolation
from support.kube.sandbox import RESOLVER

API = "forebay.dev/v1alpha1"
EXAMPLES = CHECKOUT / "examples"
QUICKSTART = EXAMPLES / "quickstart"
RBAC_KINDS = ("ServiceAccount", "Role", "RoleBinding", "ClusterRole", "ClusterRoleBinding")
IMAGE = "localhost/forebay:test"
NAMESPACE_PLACEHOLDER, SYSTEM_PLACEHOLDER = "namespace-placeholder", "system-placeholder"
KINDS = (
    "Spill",
    "Outfeed",
    "Peerfeed",
    "Store",
    "StoreQueue",
    "StoreExchange",
    "StorePolicy",
    "StoreImport",
    "StoreUser",
    "Announcer",
    "Forwarder",
    "Router",
    "RouterLink",
    "ConduitNode",
    "Shovel",
    "Compaction",
)


class OperatorNamespace:
    """A test namespace and its operator, with helpers to inspect and change resources."""

    def __init__(
        self,
        server: ApiServer,
        directory: Path,
        client: KubeClient,
        values: Body | None = None,
        *,
        forked: bool = False,
    ) -> None:
        """Create the namespaces. `directory` is a private working directory; `values` are passed to the chart."""
        self.server = server
        self.directory = directory
        self.client = client
        self.values = values or {}
        self.forked = forked
        self.namespace = server.namespace("news", **{"pod-security.kubernetes.io/enforce": "restricted"})
        self.system = server.namespace("system")
        self.operator: OperatorProcess

    def install(self) -> None:
        """Create the operator's service account and RBAC objects, as `helm install` does, and prepare its process."""
        image = {"image": {"repository": IMAGE.partition(":")[0], "tag": IMAGE.partition(":")[2]}}
        values = {"namespaces": [NAMESPACE_PLACEHOLDER], **image, **self.values}
        text = render_once(json.dumps(values))
        bodies = json.loads(
            text.replace(NAMESPACE_PLACEHOLDER, self.namespace).replace(SYSTEM_PLACEHOLDER, self.system)
        )
        wanted = [body for body in bodies if body["kind"] in RBAC_KINDS and not is_hook(body)]
        self.server.admin.apply(*wanted)
        self.settings = yaml.safe_load(only(bodies, "ConfigMap")["data"]["settings.yaml"])
        self.operator = self.another_operator("a")

    def another_operator(self, name: str) -> OperatorProcess:
        """Create another operator replica."""
        account = self.server.account(self.system, "forebay")
        return OperatorProcess(account, self.directory, self.system, self.settings, name, forked=self.forked)

    async def apply(self, *bodies: Body) -> None:
        """Apply objects as kubectl does with server-side apply."""
        for body in bodies:
            name = body["metadata"]["name"]
            api_path = path(body["kind"], self.namespace, name)
            await self.client.call("PATCH", api_path, body, APPLY, fieldManager="test", force="true")

    async def apply_quickstart(self) -> None:
        """Apply examples/quickstart."""
        await self.apply(*read_manifests(QUICKSTART))

    async def edit(self, kind: str, name: str, **spec: Any) -> None:
        """Change fields of a spec."""
        await self.client.patch(kind, self.namespace, name, {"spec": spec})

    async def condition(self, kind: str, name: str, type_: str = "Ready") -> Body:
        """Return a resource's condition. The status is empty if it is missing or belongs to an older generation."""
        body = await self.client.find(kind, self.namespace, name) or {}
        generation = body.get("metadata", {}).get("generation")
        for each in body.get("status", {}).get("conditions", []):
            if each["type"] == type_ and each.get("observedGeneration", generation) == generation:
                return dict(each)
        return {"type": type_, "status": "", "reason": "", "message": ""}

    async def is_ready(self, kind: str, name: str, status: str = "True") -> Body:
        """Return the Ready condition of the latest generation, asserting that it has the expected status."""
        found = await self.condition(kind, name)
        assert found["status"] == status, f"{kind} {name}: {found}"
        return found

    async def until_ready(self, *names: tuple[str, str], within: float = 120) -> None:
        """Wait until the resources, given as (kind, name), are Ready. Defaults to all resources in the namespace."""
        wanted = names or await self.resources()

        async def check() -> bool:
            for kind, name in wanted:
                await self.is_ready(kind, name)
            return True

        await eventually(check, within=within, every=0.1)

    async def resources(self) -> list[tuple[str, str]]:
        """Kind and name of all resources of the namespace."""
        found = [(kind, await self.client.list(kind, self.namespace)) for kind in KINDS]
        return [(kind, body["metadata"]["name"]) for kind, bodies in found for body in bodies]

    async def pods(self) -> dict[str, str]:
        """The uid of each pod by its name."""
        bodies = await self.client.list("Pod", self.namespace)
        return {body["metadata"]["name"]: body["metadata"]["uid"] for body in bodies}

    async def secret(self, name: str, namespace: str = "") -> dict[str, bytes]:
        """The content of a Secret."""
        body = await self.client.get("Secret", namespace or self.namespace, name)
        return {key: base64.b64decode(value) for key, value in body["data"].items()}

    async def gateway(self) -> str:
        """The address at which pods reach this process."""
        return str((await self.client.list("Pod", self.namespace))[0]["status"]["hostIP"])

    async def client_certificate(self, name: str, client: str = "kubectl", kind: str = "Outfeed") -> Path:
        """Return a directory with a client certificate for a service."""
        return mount(self.directory / client, await self.secret(f"{name}-{kind.lower()}-client-{client}"))

    async def operator_certificate(self) -> Path:
        """Return a directory with a certificate that has the operator's identity."""
        data = await self.secret(f"forebay-ca-{self.namespace}", self.system)
        authority = Authority.from_secret(self.namespace, data)
        issued = authority.issue((OPERATOR,), datetime.now(UTC))
        return mount(
            self.directory / "operator", {CHAIN: issued.chain, KEY: issued.key, AUTHORITIES: issued.authorities}
        )

    @asynccontextmanager
    async def channel(self, name: str, certificate: Path, kind: str = "Outfeed") -> AsyncIterator[ClientChannel]:
        """Open a channel to a service's pod, using the certificate in a directory."""
        main = f"{name}-{kind.lower()}"
        pod = await self.client.get("Pod", self.namespace, f"{main}-0")
        port = (await self.client.get(kind, self.namespace, name))["spec"]["listeners"]["grpc"]["port"]
        settings = ChannelSettings(server_name=f"{main}.{self.namespace}.svc")
        channel = ClientChannel(f"ipv4:{pod['status']['podIP']}:{port}", CertificateDirectory(certificate), settings)
        try:
            yield channel
        finally:
            await channel.close()

    @asynccontextmanager
    async def outfeed(self, name: str) -> AsyncIterator[OutfeedClient]:
        """A client of an Outfeed."""
        async with self.channel(name, await self.client_certificate(name)) as channel:
            yield OutfeedClient(channel)

    @asynccontextmanager
    async def store(self, name: str) -> AsyncIterator[Channel]:
        """A channel for calls to a Store."""
        certificate = await self.client_certificate(name, kind="Store")
        async with self.channel(name, certificate, "Store") as channel:
            yield channel.get()

    @asynccontextmanager
    async def announcer(self, name: str) -> AsyncIterator[AnnouncerClient]:
        """A client of an Announcer."""
        certificate = await self.client_certificate(name, kind="Announcer")
        async with self.channel(name, certificate, "Announcer") as channel:
            yield AnnouncerClient(channel)

    @asynccontextmanager
    async def router(self, name: str) -> AsyncIterator[RouterClient]:
        """A client of the first pod of a Router."""
        certificate = await self.client_certificate(name, kind="Router")
        async with self.channel(name, certificate, "Router") as channel:
            yield RouterClient(channel)

    @asynccontextmanager
    async def configuration(self, name: str) -> AsyncIterator[ConfigClient]:
        """Open a configuration client for an Outfeed with the operator's write access."""
        async with self.channel(name, await self.operator_certificate()) as channel:
            yield ConfigClient(channel)

    async def offer(self, name: str, articles: Iterable[bytes]) -> list[Any]:
        """Offer articles and return the verdicts."""
        async with self.outfeed(name) as client:
            return [verdict async for verdict in client.offer(articles)]

    async def remove(self) -> None:
        """Stop the operator and the pods. Its own namespace stays: it is idle, and deletion takes many requests."""
        await asyncio.to_thread(self.operator.kill)
        await self.client.delete("Namespace", "", self.namespace)


@cache
def render_once(values: str) -> str:
    """Render the chart for all tests with these values. Both the values and the objects are JSON."""
    return json.dumps(render(json.loads(values), name="forebay", namespace=SYSTEM_PLACEHOLDER))


def start_node(server: ApiServer, directory: Path) -> Running:
    """Start the fake node that runs the API server's pods; see kubelet.py."""
    require_isolation()
    command = [sys.executable, "-m", "support.kube.kubelet", server.kubeconfig, directory]
    return Running(command, directory / "kubelet.log", {**os.environ, **RESOLVER, "PYTHONPATH": str(TESTS)})


def is_ready(body: Body) -> bool:
    """Whether a resource is Ready, at its newest generation."""
    status = body.get("status", {})
    ready = [each["status"] for each in status.get("conditions", []) if each["type"] == "Ready"]
    return ready == ["True"] and status.get("observedGeneration") == body["metadata"]["generation"]


def is_hook(body: Body) -> bool:
    return "helm.sh/hook" in body["metadata"].get("annotations", {})


def read_manifests(directory: Path) -> list[Body]:
    """All manifests of a directory."""
    files = sorted(directory.glob("*.yaml"))
    return [body for file in files for body in yaml.safe_load_all(file.read_text()) if body]


def resource(kind: str, name: str, **spec: Any) -> Body:
    """Build a Forebay manifest."""
    return {"apiVersion": API, "kind": kind, "metadata": {"name": name}, "spec": spec}


def outfeed_with_spill(name: str = "hub", **spec: Any) -> list[Body]:
    """An Outfeed with a managed Spill."""
    spill = resource("Spill", "main", managed={"storage": "1GiB"})
    history = {"rejectOld": False}
    return [
        spill,
        resource("Outfeed", name, spillRef={"name": "main"}, storage={"size": "1GiB"}, history=history, **spec),
    ]


def peerfeed(name: str, host: str = "", port: int = 119, **spec: Any) -> Body:
    """Build a Peerfeed for the Outfeed `hub`. Without a host, the peer is unreachable."""
    address = {"hosts": [host or "127.0.0.1"], "port": port if host else 9}
    return resource("Peerfeed", name, outfeedRef={"name": "hub"}, **address, **spec)


def store_manifest(name: str = "shop", **spec: Any) -> Body:
    """A Store."""
    return resource("Store", name, storage={"size": "1GiB", "freeLimit": "64MiB"}, **spec)


def storequeue(name: str, store: str = "shop", **spec: Any) -> Body:
    """A StoreQueue of a Store."""
    return resource("StoreQueue", name, storeRef={"name": store}, **spec)


def announcer_manifest(name: str = "swarm", **spec: Any) -> Body:
    """An Announcer."""
    return resource("Announcer", name, **{"swarms": {"snapshotInterval": "10s"}, "memory": "256MiB", **spec})


def forwarder(name: str, url: str, announcer: str = "swarm", **spec: Any) -> Body:
    """A Forwarder of an Announcer."""
    return resource("Forwarder", name, announcerRef={"name": announcer}, url=url, **spec)


def router_manifest(name: str = "chat", **spec: Any) -> Body:
    """A Router."""
    return resource("Router", name, **{"memory": "128MiB", **spec})


def conduitnode_manifest(name: str = "press", **spec: Any) -> Body:
    """A ConduitNode."""
    return resource("ConduitNode", name, **{"memory": "128MiB", **spec})


def routerlink(name: str, domain: str, *addresses: str, router: str = "chat", **spec: Any) -> Body:
    """A RouterLink of a Router."""
    return resource("RouterLink", name, routerRef={"name": router}, domain=domain, addresses=list(addresses), **spec)


def secret(name: str, **data: str) -> Body:
    return {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": name}, "stringData": data}
