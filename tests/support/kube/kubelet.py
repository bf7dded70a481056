"""A stand-in for the node: scheduler, kubelet, container runtime, cluster DNS and volumes of a test's API server.

The real one is used by tests/e2e. Pods are bound here, and the first container of each is run as a process in
namespaces of its own, by the command that the image would run. Images, resources, users and liveness probes are not
looked at, and NetworkPolicies are not enforced. Run it as a program: `kubelet.py KUBECONFIG DIRECTORY`.
"""

import asyncio
import json
import signal
import sys
from collections.abc import Awaitable, Callable
from contextlib import suppress
from pathlib import Path

import aiohttp

from support.kube.access import Access
from support.kube.client import Body, Change, KubeClient, KubeError
from support.kube.pod_network import PodNetwork
from support.kube.pod_runner import PodRunner
from support.kube.volumes import Volumes, volume_for

NODE = "node1"
STORAGE_CLASS = {
    "metadata": {"name": "standard", "annotations": {"storageclass.kubernetes.io/is-default-class": "true"}},
    "provisioner": "kubernetes.io/no-provisioner",
    "allowVolumeExpansion": True,
}


class Kubelet:
    """All pods of an API server."""

    def __init__(self, client: KubeClient, network: PodNetwork, directory: Path) -> None:
        """Set up the node. `directory` stores persistent volumes and container logs."""
        self.client = client
        self.network = network
        self.volumes = Volumes(client, directory)
        self.hosts = directory / "hosts"
        self.hosts.write_text("127.0.0.1 localhost\n::1 localhost\n")
        self.pods: dict[str, PodRunner] = {}
        self.bodies: dict[str, Body] = {}
        self.services: dict[str, Body] = {}

    async def run(self) -> None:
        """Run until canceled, then kill all pods."""
        try:
            await self._prepare()
            async with asyncio.TaskGroup() as tasks:
                for kind, handler in (
                    ("Pod", self._pod),
                    ("Secret", self._secret),
                    ("Service", self._service),
                    ("PersistentVolumeClaim", self._claim),
                ):
                    tasks.create_task(self._follow(kind, handler))
        finally:
            await asyncio.gather(*(pod.stop(0) for pod in self.pods.values()))

    async def _prepare(self) -> None:
        with suppress(KubeError):
            await self.client.create("StorageClass", "", STORAGE_CLASS)

    async def _follow(self, kind: str, handler: StatusCallback) -> None:
        async for change in self.client.watch(kind):
            try:
                await handler(change)
            except (aiohttp.ClientError, KubeError, TimeoutError) as error:
                print(f"{kind} {change.body['metadata']['name']}: {error}", flush=True)  # noqa: T201

    async def _pod(self, change: Change) -> None:
        body = change.body
        uid = body["metadata"]["uid"]
        if change.kind == "DELETED":
            await self._on_pod_deleted(uid)
        elif not body["spec"].get("nodeName"):
            if body["spec"]["schedulerName"] == "default-scheduler":
                await self._bind(body)
        else:
            self.bodies[uid] = body
            self._start_or_terminate(uid, body)
        self._write_hosts()

    def _start_or_terminate(self, uid: str, body: Body) -> None:
        deleted = body["metadata"].get("deletionTimestamp")
        if uid not in self.pods and body.get("status", {}).get("phase") not in ("Succeeded", "Failed"):
            self.pods[uid] = PodRunner(self.client, self.network, self.volumes, self.hosts, body)
        if deleted and uid in self.pods:
            self.pods[uid].end(body["metadata"].get("deletionGracePeriodSeconds", 30))

    async def _on_pod_deleted(self, uid: str) -> None:
        """Kill a pod that was force-deleted."""
        self.bodies.pop(uid, None)
        if (pod := self.pods.pop(uid, None)) and not pod.ending:
            await pod.stop(0)

    async def _bind(self, body: Body) -> None:
        metadata = body["metadata"]
        api_path = f"api/v1/namespaces/{metadata['namespace']}/pods/{metadata['name']}/binding"
        binding = {"apiVersion": "v1", "kind": "Binding", "metadata": {"name": metadata["name"]}}
        await self.client.call("POST", api_path, binding | {"target": {"kind": "Node", "name": NODE}})

    async def _secret(self, change: Change) -> None:
        if change.kind == "DELETED":
            self.volumes.deleted(change.body)
        else:
            self.volumes.changed(change.body)

    async def _service(self, change: Change) -> None:
        uid = change.body["metadata"]["uid"]
        if change.kind == "DELETED":
            self.services.pop(uid, None)
        else:
            self.services[uid] = change.body
        self._write_hosts()

    async def _claim(self, change: Change) -> None:
        body = change.body
        if change.kind == "DELETED":
            return
        wanted = body["spec"]["resources"]["requests"]
        status = body.get("status", {})
        if status.get("phase") == "Pending" and not body["spec"].get("volumeName"):
            with suppress(KubeError):
                await self.client.create("PersistentVolume", "", volume_for(body))
        elif status.get("phase") == "Bound" and status.get("capacity") != wanted:
            names = body["metadata"]["namespace"], body["metadata"]["name"]
            await self.client.patch("PersistentVolumeClaim", *names, {"status": {"capacity": wanted}}, "status")

    def _write_hosts(self) -> None:
        """Write the DNS names of all Services and pods. The file is bind-mounted, so it is updated in place."""
        lines = ["127.0.0.1 localhost", "::1 localhost"]
        for service in self.services.values():
            of_service = names(service["metadata"])
            for pod, address in self._addresses(service):
                of_pod = [f"{pod}.{name}" for name in of_service] if service["spec"].get("clusterIP") == "None" else []
                lines.append(" ".join((address, *of_service, *of_pod)))
        old = self.hosts.read_text()
        # Truncating the file would fail the lookups of that moment, so blank lines overwrite the rest of it.
        text = ("\n".join(lines) + "\n").ljust(len(old), "\n")
        if text != old:
            with self.hosts.open("r+") as file:
                file.write(text)

    def _addresses(self, service: Body) -> list[tuple[str, str]]:
        """Names and addresses of the pods that a Service selects; the ready ones unless it publishes all."""
        selector = service["spec"].get("selector")
        every = service["spec"].get("publishNotReadyAddresses")
        return [
            (body["metadata"]["name"], body["status"]["podIP"])
            for body in self.bodies.values()
            if selector
            and body["metadata"]["namespace"] == service["metadata"]["namespace"]
            and selector.items() <= body["metadata"].get("labels", {}).items()
            and body.get("status", {}).get("podIP")
            and (every or is_ready(body))
        ]


StatusCallback = Callable[[Change], Awaitable[None]]


def names(metadata: Body) -> list[str]:
    """The names of a Service in the cluster's DNS. All namespaces share one hosts file, and so the bare name."""
    short = f"{metadata['name']}.{metadata['namespace']}"
    return [short, f"{short}.svc", f"{short}.svc.cluster.local", metadata["name"]]


def is_ready(pod: Body) -> bool:
    conditions = pod.get("status", {}).get("conditions", [])
    return any(each["type"] == "Ready" and each["status"] == "True" for each in conditions)


def read_access(kubeconfig: Path) -> Access:
    """Read the credentials from a kubeconfig that `Access` wrote."""
    content = json.loads(kubeconfig.read_text())
    cluster, user = content["clusters"][0]["cluster"], content["users"][0]["user"]
    authority = Path(cluster["certificate-authority"])
    return Access(kubeconfig.parent, cluster["server"], authority, "node", user["token"])


async def main(kubeconfig: Path, directory: Path) -> None:
    """Run until SIGTERM."""
    network = await asyncio.to_thread(PodNetwork)
    try:
        async with KubeClient(read_access(kubeconfig)) as client:
            task = asyncio.ensure_future(Kubelet(client, network, directory).run())
            asyncio.get_running_loop().add_signal_handler(signal.SIGTERM, task.cancel)
            with suppress(asyncio.CancelledError):
                await task
    finally:
        await asyncio.to_thread(network.close)


if __name__ == "__main__":
    asyncio.run(main(Path(sys.argv[1]), Path(sys.argv[2])))
