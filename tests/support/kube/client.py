"""A minimal Kubernetes API client, so that tests do not depend on the client under test."""

import asyncio
import json
import ssl
from collections.abc import AsyncIterator, Mapping
from types import TracebackType
from typing import Any, NamedTuple, Self

import aiohttp

from support.kube.access import Access

Body = dict[str, Any]
TOO_MANY_REQUESTS = 429
"""Returned, for example, while the storage of newly installed CRDs is initializing."""
MERGE = "application/merge-patch+json"
APPLY = "application/apply-patch+yaml"
PATHS = {
    "Event": "api/v1/events",
    "Namespace": "api/v1/namespaces",
    "PersistentVolume": "api/v1/persistentvolumes",
    "PersistentVolumeClaim": "api/v1/persistentvolumeclaims",
    "Pod": "api/v1/pods",
    "Secret": "api/v1/secrets",
    "Service": "api/v1/services",
    "ServiceAccount": "api/v1/serviceaccounts",
    "StatefulSet": "apis/apps/v1/statefulsets",
    "Job": "apis/batch/v1/jobs",
    "Lease": "apis/coordination.k8s.io/v1/leases",
    "NetworkPolicy": "apis/networking.k8s.io/v1/networkpolicies",
    "PodDisruptionBudget": "apis/policy/v1/poddisruptionbudgets",
    "StorageClass": "apis/storage.k8s.io/v1/storageclasses",
    "ServiceMonitor": "apis/monitoring.coreos.com/v1/servicemonitors",
    "Spill": "apis/forebay.dev/v1alpha1/spills",
    "Outfeed": "apis/forebay.dev/v1alpha1/outfeeds",
    "Peerfeed": "apis/forebay.dev/v1alpha1/peerfeeds",
    "Store": "apis/forebay.dev/v1alpha1/stores",
    "StoreQueue": "apis/forebay.dev/v1alpha1/storequeues",
    "StoreExchange": "apis/forebay.dev/v1alpha1/storeexchanges",
    "StoreUser": "apis/forebay.dev/v1alpha1/storeusers",
    "StorePolicy": "apis/forebay.dev/v1alpha1/storepolicies",
    "StoreImport": "apis/forebay.dev/v1alpha1/storeimports",
    "Announcer": "apis/forebay.dev/v1alpha1/announcers",
    "Forwarder": "apis/forebay.dev/v1alpha1/forwarders",
    "Router": "apis/forebay.dev/v1alpha1/routers",
    "RouterLink": "apis/forebay.dev/v1alpha1/routerlinks",
    "ConduitNode": "apis/forebay.dev/v1alpha1/conduitnodes",
    "Shovel": "apis/forebay.dev/v1alpha1/shovels",
    "Compaction": "apis/forebay.dev/v1alpha1/compactions",
    "SparkApplication": "apis/sparkoperator.k8s.io/v1beta2/sparkapplications",
}
"""The API path of each kind, without the namespace."""


class KubeError(Exception):
    """An error response from the API server, with its status code and message."""

    def __init__(self, status: int, message: str) -> None:
        super().__init__(f"{status}: {message}")
        self.status = status


class Change(NamedTuple):
    """A watch event for one object."""

    kind: str
    """ADDED, MODIFIED or DELETED."""
    body: Body


class KubeClient:
    """Objects by kind, namespace and name."""

    def __init__(self, access: Access) -> None:
        context = ssl.create_default_context(cafile=access.authority)
        self.session = aiohttp.ClientSession(
            access.url,
            connector=aiohttp.TCPConnector(ssl=context, limit=0),
            headers={"Authorization": f"Bearer {access.token}"},
            timeout=aiohttp.ClientTimeout(total=None, sock_connect=10),
        )

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        await self.session.close()

    async def get(self, kind: str, namespace: str, name: str) -> Body:
        return await self.call("GET", path(kind, namespace, name))

    async def find(self, kind: str, namespace: str, name: str) -> Body | None:
        """Return the object, or None if it does not exist."""
        try:
            return await self.get(kind, namespace, name)
        except KubeError as error:
            if error.status == 404:
                return None
            raise

    async def list(self, kind: str, namespace: str = "", labels: str = "") -> list[Body]:
        answer = await self.call("GET", path(kind, namespace), labelSelector=labels)
        return list(answer["items"])

    async def create(self, kind: str, namespace: str, body: Body) -> Body:
        group = PATHS[kind].rpartition("/")[0]
        head = {"apiVersion": group.removeprefix("apis/").removeprefix("api/"), "kind": kind}
        return await self.call("POST", path(kind, namespace), head | body)

    async def patch(self, kind: str, namespace: str, name: str, body: Body, part: str = "") -> Body:
        """Merge-patch the object or its subresource `part`, such as status."""
        api_path = path(kind, namespace, name) + (f"/{part}" if part else "")
        return await self.call("PATCH", api_path, body, MERGE)

    async def delete(self, kind: str, namespace: str, name: str, **options: Any) -> None:
        """Delete the object if it still exists."""
        try:
            await self.call("DELETE", path(kind, namespace, name), options or None)
        except KubeError as error:
            if error.status != 404:
                raise

    async def call(
        self, method: str, api_path: str, body: Body | None = None, form: str = "application/json", **query: str
    ) -> Body:
        """Send a request, retrying on 429. Raises `KubeError` on an error response."""
        for wait in (0.2, 0.5, 1, 2, 5, 0):
            status, answer = await self.once(method, api_path, body, form, query)
            if status != TOO_MANY_REQUESTS:
                break
            await asyncio.sleep(wait)
        if status >= 400:
            raise KubeError(status, str(answer.get("message")))
        return answer

    async def once(
        self,
        method: str,
        api_path: str,
        body: Body | None = None,
        form: str = "",
        query: Mapping[str, str] | None = None,
    ) -> tuple[int, Body]:
        """Send one request and return the response status and body."""
        async with self.session.request(
            method,
            f"/{api_path}",
            data=None if body is None else json.dumps(body),
            params={name: value for name, value in (query or {}).items() if value},
            headers={"Content-Type": form},
            timeout=aiohttp.ClientTimeout(total=30),
        ) as response:
            text = await response.text()
        return response.status, json.loads(text) if text.startswith("{") else {"message": text}

    async def watch(self, kind: str, namespace: str = "", labels: str = "") -> AsyncIterator[Change]:
        """Yield all objects and then every change, including changes missed during an API server outage."""
        known: dict[str, Body] = {}
        while True:
            try:
                async for change in self._list_and_watch(known, kind, namespace, labels):
                    yield change
            except aiohttp.ClientError, KubeError, TimeoutError, OSError, ValueError:
                await asyncio.sleep(0.5)

    async def _list_and_watch(
        self, known: dict[str, Body], kind: str, namespace: str, labels: str
    ) -> AsyncIterator[Change]:
        """Yield the differences from the known objects, then changes until the watch ends."""
        api_path = path(kind, namespace)
        listed = await self.call("GET", api_path, labelSelector=labels)
        found = {body["metadata"]["uid"]: body for body in listed["items"]}
        for uid in set(known) - set(found):
            yield Change("DELETED", known.pop(uid))
        for uid, body in found.items():
            event = "MODIFIED" if uid in known else "ADDED"
            known[uid] = body
            yield Change(event, body)
        async for change in self._stream(api_path, labels, listed["metadata"]["resourceVersion"]):
            uid = change.body["metadata"]["uid"]
            if change.kind == "DELETED":
                known.pop(uid, None)
            else:
                known[uid] = change.body
            yield change

    async def _stream(self, api_path: str, labels: str, version: str) -> AsyncIterator[Change]:
        query = {"watch": "1", "resourceVersion": version, "labelSelector": labels, "timeoutSeconds": "240"}
        async with self.session.get(f"/{api_path}", params=query) as response:
            response.raise_for_status()
            rest = b""
            async for chunk in response.content.iter_any():
                *lines, rest = (rest + chunk).split(b"\n")
                for line in lines:
                    change = json.loads(line)
                    if change["type"] == "ERROR":
                        return
                    yield Change(change["type"], change["object"])


def path(kind: str, namespace: str = "", name: str = "") -> str:
    """Return the API path of an object or collection."""
    group, _, plural = PATHS[kind].rpartition("/")
    api_path = f"{group}/namespaces/{namespace}/{plural}" if namespace else f"{group}/{plural}"
    return f"{api_path}/{name}" if name else api_path
