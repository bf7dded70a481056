"""An in-memory API server for reconciler tests that models resource versions, generations and conflicts."""

import json
from collections import Counter
from collections.abc import Callable
from datetime import UTC, datetime
from typing import Any

import msgspec

from forebay_operator.body import Body
from forebay_operator.errors import ConflictError, KubeError, NotFoundError
from forebay_operator.kube.kinds import EVENT, SPARK_APPLICATION, Kind, kind_of

IGNORED = ("resourceVersion", "generation", "uid", "creationTimestamp")


class FakeKube:
    """An in-memory `KubeClient`. Field ownership is not modeled: applied objects are merged."""

    def __init__(self) -> None:
        self.requests: Counter[tuple[str, str]] = Counter()
        self.transfers: Counter[str] = Counter()
        """The requests of `find`, which return an object's content."""
        self.objects: dict[tuple[str, str, str], Body] = {}
        self.writes: list[str] = []
        """Each write that changed something, as `patch Service news/hub`."""
        self.served: set[str] = set()
        """Kinds that `serves` reports. Spark operator kinds can be listed only if they are included."""
        self.now = lambda: datetime(2026, 1, 1, tzinfo=UTC)
        self.slow: set[str] = set()
        """Kinds whose objects remain in the terminating state after deletion."""
        self.version = 0
        self.watch = ignore_event
        """Called with each changed object and whether it was deleted."""
        self._faults: list[tuple[str, str, KubeError]] = []

    def fail(self, verb: str, kind: Kind, error: type[KubeError] = ConflictError, status: int = 409) -> None:
        """Make the next request with this verb and kind fail."""
        self._faults.append((verb, kind.plural, error(f"{verb} {kind.plural}", status, "for the test")))

    def events(self) -> list[tuple[str, str]]:
        """Return the resource name and reason of each Event."""
        found = [body for (kind, _, _), body in self.objects.items() if kind == EVENT.kind]
        return [(body["involvedObject"]["name"], body["reason"]) for body in found]

    async def find(self, kind: Kind, namespace: str, name: str) -> Body | None:
        self._request("get", kind)
        self.transfers[kind.plural] += 1
        found = self.objects.get((kind.kind, namespace, name))
        return copied(found)

    async def version_of(self, kind: Kind, namespace: str, name: str, *, cached: bool = False) -> str:
        self._request("get", kind)
        found = self.objects.get((kind.kind, namespace, name))
        return found["metadata"]["resourceVersion"] if found else ""

    async def list_all(self, kind: Kind, namespace: str, labels: str = "", fields: str = "") -> list[Body]:
        self._request("list", kind)
        if kind == SPARK_APPLICATION and kind.kind not in self.served:
            raise NotFoundError(f"list {kind.plural}", 404, "the server could not find the requested resource")
        wanted = dict(each.split("=") for each in labels.split(",") if each)
        return [
            copied(body)
            for (found, object_namespace, _), body in self.objects.items()
            if found == kind.kind and namespace in ("", object_namespace)
            if wanted.items() <= body["metadata"].get("labels", {}).items()
            if not fields or fields == f"involvedObject.uid={body['involvedObject']['uid']}"
        ]

    async def snapshot(self, kind: Kind, namespace: str, reduce: Callable[[Body], Body]) -> tuple[list[Body], str]:
        version = self.version
        return list(map(reduce, await self.list_all(kind, namespace))), str(version)

    async def count(self, kind: Kind, namespace: str) -> int:
        self._request("count", kind)
        return sum(found == kind.kind and namespace in ("", home) for found, home, _ in self.objects)

    async def create(self, body: Body) -> Body:
        self._request("create", kind_of(body))
        if key_of(body) in self.objects:
            raise ConflictError(f"create {key_of(body)}", 409, "already exists")
        return self._store("create", transmitted(body))

    async def apply(self, body: Body) -> Body:
        self._request("patch", kind_of(body))
        return self.put(body, "patch")

    async def patch(self, kind: Kind, namespace: str, name: str, body: Body, subresource: str = "") -> Body:
        self._request("patch", kind, subresource)
        found = self.objects.get((kind.kind, namespace, name))
        if found is None:
            raise NotFoundError(f"patch {name}", 404, "not found")
        self._compare(found, body)
        part = {"status": body["status"]} if subresource == "status" else body
        return self._changed(merged(found, part), "patch")

    async def patch_quietly(self, kind: Kind, namespace: str, name: str, body: Body, subresource: str = "") -> str:
        return (await self.patch(kind, namespace, name, body, subresource))["metadata"]["resourceVersion"]

    async def delete(self, body: Body, propagation: str) -> None:
        self._request("delete", kind_of(body))
        if body["kind"] in self.slow:
            self.objects[key_of(body)]["metadata"]["deletionTimestamp"] = "2026-11-27T00:00:00Z"
        else:
            self.remove(*key_of(body))
        self.writes.append(f"delete {'/'.join(key_of(body))} {propagation}")

    async def serves(self, kind: Kind) -> bool:
        return kind.kind in self.served

    def put(self, body: Body, verb: str = "by hand") -> Body:
        """Apply an object, or create it."""
        found = self.objects.get(key_of(body))
        if found is None:
            return self._store(verb, transmitted(body))
        self._compare(found, body)
        return self._changed(merged(found, body), verb)

    def remove(self, kind: str, namespace: str, name: str) -> None:
        """Delete an object."""
        self.watch(self.objects.pop((kind, namespace, name)), True)

    def get(self, kind: Kind, name: str, namespace: str = "news") -> Body:
        """Return the stored object."""
        return self.objects[kind.kind, namespace, name]

    def _compare(self, found: Body, body: Body) -> None:
        version = found["metadata"]["resourceVersion"]
        if body.get("metadata", {}).get("resourceVersion", version) != version:
            raise ConflictError(f"patch {key_of(found)}", 409, "has been changed")

    def _store(self, verb: str, body: Body) -> Body:
        self.version += 1
        uid = body["metadata"].get("uid") or f"uid-{self.version}"
        body["metadata"] |= {"uid": uid, "generation": 1, "resourceVersion": str(self.version)}
        body["metadata"] |= {"creationTimestamp": self.now().strftime("%Y-%m-%dT%H:%M:%SZ")}
        return self._save(verb, body)

    def _changed(self, body: Body, verb: str) -> Body:
        before = self.objects[key_of(body)]
        if content(before) == content(body):
            return copied(before)
        self.version += 1
        same_spec = {**before, "status": None, "metadata": None} == {**body, "status": None, "metadata": None}
        generation = before["metadata"]["generation"] + (not same_spec)
        server_fields = {
            "uid": before["metadata"]["uid"],
            "generation": generation,
            "resourceVersion": str(self.version),
        }
        return self._save(verb, {**body, "metadata": {**body["metadata"], **server_fields}})

    def _save(self, verb: str, body: Body) -> Body:
        self.objects[key_of(body)] = body
        self.writes.append(f"{verb} {'/'.join(key_of(body))}")
        self.watch(copied(body), False)
        return copied(body)

    def _request(self, verb: str, kind: Kind, subresource: str = "") -> None:
        self.requests[verb, f"{kind.plural}/{subresource}".rstrip("/")] += 1
        for fault in self._faults:
            if fault[:2] == (verb, kind.plural):
                self._faults.remove(fault)
                raise fault[2]


def ignore_event(body: Body, deleted: bool) -> None:
    """Ignore a watch event."""


def transmitted(body: Any) -> Any:
    """Return the copy that a real API server would get. Like the client, it refuses what `json` cannot encode."""
    return body if type(body) in (str, int, bool) else json.loads(json.dumps(body))


def copied(stored: Any) -> Any:
    """Return the copy that a real API server would send."""
    return msgspec.json.decode(msgspec.json.encode(stored))


def key_of(body: Body) -> tuple[str, str, str]:
    return body["kind"], body["metadata"]["namespace"], body["metadata"]["name"]


def content(body: Body) -> Body:
    """Return an object without its server-managed metadata."""
    metadata = {name: value for name, value in body["metadata"].items() if name not in IGNORED}
    return {**body, "metadata": metadata}


def merged(found: Any, patch: Any) -> Any:
    """Apply a merge patch (RFC 7396)."""
    if not isinstance(patch, dict):
        return transmitted(patch)
    result = dict(found) if isinstance(found, dict) else {}
    for name, value in patch.items():
        if value is None:
            result.pop(name, None)
        else:
            result[name] = merged(result.get(name), value)
    return result
