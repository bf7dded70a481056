"""A thin layer over the Kubernetes client: plain dictionaries, bounded retries and the operator's exceptions."""

import asyncio
import json
from collections import Counter
from collections.abc import AsyncIterator, Callable
from contextlib import closing
from typing import Any, Literal

import aiohttp
from kubernetes.aio.client import ApiClient
from kubernetes.aio.dynamic import DynamicClient
from tenacity import AsyncRetrying, RetryCallState, retry_if_exception_type, stop_after_attempt, wait_random_exponential

from forebay_operator.body import Body
from forebay_operator.errors import KubeError, NotFoundError, UnavailableError
from forebay_operator.kube.error_mapping import FAILURES, to_kube_error
from forebay_operator.kube.kinds import Kind, kind_of

FIELD_MANAGER = "forebay-operator"
PAGE_SIZE = 500
TIMEOUT = aiohttp.ClientTimeout(total=30.0, sock_connect=10.0)
MAX_ATTEMPTS = 4
MAX_RETRY_SECONDS = 10.0
"""Maximum seconds between retries, even if the API server asks for more, because a worker is blocked meanwhile."""
MERGE_PATCH = "application/merge-patch+json"
APPLY_PATCH = "application/apply-patch+yaml"
METADATA_ONLY = "application/json;as=PartialObjectMetadata;g=meta.k8s.io;v=v1"
METADATA_LIST = "application/json;as=PartialObjectMetadataList;g=meta.k8s.io;v=v1"
WATCH_SECONDS = 40
"""Seconds after which the API server is asked to end a watch.

A watch that lasts much longer than this is assumed to have lost its connection.
"""
WATCH_TIMEOUT = aiohttp.ClientTimeout(total=WATCH_SECONDS + 20, sock_connect=10.0)
ANY_VERSION = "0"
EXPIRED = 410

Verb = Literal["get", "list", "watch", "create", "patch", "delete"]
_METHODS: dict[Verb, str] = {"get": "GET", "list": "GET", "create": "POST", "patch": "PATCH", "delete": "DELETE"}


class KubeClient:
    """A client for the API server. Every request can raise `KubeError`.

    Timeouts, 429 and 5xx are retried with backoff. That includes writes, which are all idempotent or guarded by a
    resourceVersion.
    """

    def __init__(self, api: ApiClient, answered: Callable[[], None] = lambda: None) -> None:
        """Wrap an API client. `answered` is called whenever the API server proves available, even by a 403 or 404."""
        self.may_write: Callable[[], bool] = lambda: True
        """A function that returns whether the operator may currently write to the API server.

        It is checked before each write request. Requests sent with the `call` method skip the check.
        """
        self.requests: Counter[tuple[Verb, str]] = Counter()
        """Request counts by verb and resource, e.g. `outfeeds` or `outfeeds/status`."""
        self.last_error: KubeError | None = None
        """The latest error of any request other than a watch."""
        self._dynamic = DynamicClient(api)  # type: ignore[no-untyped-call]
        self._api = api
        self._answered = answered

    @property
    def address(self) -> str:
        """The URL of the API server."""
        return str(self._api.configuration.host)

    async def close(self) -> None:
        """Close the connections."""
        await self._api.close()  # type: ignore[no-untyped-call]

    async def get(self, kind: Kind, namespace: str, name: str) -> Body:
        """Return an object. Raises `NotFoundError`."""
        return await self._send("get", kind, namespace, name)

    async def find(self, kind: Kind, namespace: str, name: str) -> Body | None:
        """Return an object, or None if it does not exist."""
        try:
            return await self.get(kind, namespace, name)
        except NotFoundError:
            return None

    async def version_of(self, kind: Kind, namespace: str, name: str, *, cached: bool = False) -> str:
        """Return an object's resourceVersion, or an empty string if the object does not exist.

        Only the object's metadata is fetched. With `cached`, the API server may answer from its watch cache. That
        answer is as recent as a watch, and saves reading the whole object from etcd.
        """
        headers = {"Accept": METADATA_ONLY}
        version = ANY_VERSION if cached else None
        try:
            found = await self._send("get", kind, namespace, name, header_params=headers, resource_version=version)
        except NotFoundError:
            return ""
        return str(found["metadata"]["resourceVersion"])

    async def list_all(self, kind: Kind, namespace: str, labels: str = "", fields: str = "") -> list[Body]:
        """Return a consistent list of the objects that match the selectors `labels` and `fields`.

        An empty `namespace` means all namespaces.
        """
        items, _ = await self.snapshot(kind, namespace, dict, labels, fields)
        return items

    async def snapshot(
        self,
        kind: Kind,
        namespace: str,
        reduce: Callable[[Body], Body],
        labels: str = "",
        fields: str = "",
        *,
        metadata_only: bool = False,
    ) -> tuple[list[Body], str]:
        """Return a consistent list of the objects of one kind, and the resourceVersion of that list.

        `reduce` is applied to each object, to drop the fields that the caller does not need.
        """
        options: dict[str, Any] = {"label_selector": labels or None, "field_selector": fields or None}
        if metadata_only:
            options["header_params"] = {"Accept": METADATA_LIST}
        while True:
            try:
                return await self._pages(kind, namespace, reduce, options)
            except KubeError as error:
                # The continue token expired. Start over: pages from two snapshots could miss an object.
                if error.status != EXPIRED:
                    raise

    async def count(self, kind: Kind, namespace: str) -> int | None:
        """Return the number of objects without reading them; None if the API server does not tell."""
        page = await self._send("list", kind, namespace, limit=1)
        remaining: int | None = page["metadata"].get("remainingItemCount") if page["metadata"].get("continue") else 0
        return None if remaining is None else len(page["items"]) + remaining

    async def revision(self, kind: Kind, namespace: str) -> int:
        """Return the current revision of the etcd that stores a kind. At most one object's metadata is read."""
        page = await self._send("list", kind, namespace, limit=1, header_params={"Accept": METADATA_LIST})
        return int(page["metadata"]["resourceVersion"])

    async def _pages(
        self, kind: Kind, namespace: str, reduce: Callable[[Body], Body], options: dict[str, Any]
    ) -> tuple[list[Body], str]:
        items: list[Body] = []
        more: str | None = None
        while True:
            page = await self._send("list", kind, namespace, limit=PAGE_SIZE, _continue=more or None, **options)
            # List items omit apiVersion and kind, and an empty list of metadata has null in their place.
            listed = page["items"] or ()
            items += (reduce({"apiVersion": kind.api_version, "kind": kind.kind, **item}) for item in listed)
            more = page["metadata"].get("continue")
            if not more:
                return items, page["metadata"]["resourceVersion"]

    async def watch_metadata(self, kind: Kind, namespace: str, version: str) -> AsyncIterator[tuple[str, Body]]:
        """Watch the objects of one kind from the resourceVersion `version`, and yield (event type, object) pairs.

        The objects contain only their metadata. The watch ends after `WATCH_SECONDS`, and is not retried.
        """
        self.requests["watch", kind.plural] += 1
        path = kind.path(namespace)
        try:
            response = await self._dynamic.request(
                "GET",
                path,
                serialize=False,
                query_params=[("watch", "true"), ("allowWatchBookmarks", "true")],
                header_params={"Accept": METADATA_ONLY},
                resource_version=version,
                timeout_seconds=WATCH_SECONDS,
                _request_timeout=WATCH_TIMEOUT,
            )
            with closing(response):
                async for event in _json_lines(response.content):
                    found = event["object"]
                    if event["type"] == "ERROR":
                        raise KubeError(f"watch {path}", found.get("code", 0), found.get("message", ""))
                    yield event["type"], found
        except FAILURES as failure:
            raise to_kube_error(f"watch {path}", failure) from None

    async def create(self, body: Body) -> Body:
        """Create an object and return it. Raises `ConflictError` if the name exists."""
        kind, metadata = kind_of(body), body["metadata"]
        return await self._send("create", kind, metadata["namespace"], body=body, field_manager=FIELD_MANAGER)

    async def apply(self, body: Body) -> Body:
        """Apply an object server-side and return the result.

        If its metadata has a resourceVersion, a concurrent change raises `ConflictError`.
        """
        kind, metadata = kind_of(body), body["metadata"]
        return await self._send(
            "patch",
            kind,
            metadata["namespace"],
            metadata["name"],
            body=body,
            content_type=APPLY_PATCH,
            field_manager=FIELD_MANAGER,
            force_conflicts="true",
        )

    async def patch(self, kind: Kind, namespace: str, name: str, body: Body, subresource: str = "") -> Body:
        """Apply a merge patch and return the resulting object."""
        return await self._merge(kind, namespace, name, subresource, body=body)

    async def patch_quietly(self, kind: Kind, namespace: str, name: str, body: Body, subresource: str = "") -> str:
        """Apply a merge patch to an object, and return its new resourceVersion.

        Unlike `patch`, this asks the API server to respond with only the object's metadata.
        """
        headers = {"Accept": METADATA_ONLY}
        patched = await self._merge(kind, namespace, name, subresource, body=body, header_params=headers)
        return str(patched["metadata"]["resourceVersion"])

    async def _merge(self, kind: Kind, namespace: str, name: str, subresource: str, **options: Any) -> Body:
        options |= {"content_type": MERGE_PATCH, "field_manager": FIELD_MANAGER}
        return await self._send("patch", kind, namespace, name, subresource, **options)

    async def delete(self, body: Body, propagation: Literal["Background", "Orphan"]) -> None:
        """Delete the object with this UID, if it still exists."""
        kind, metadata = kind_of(body), body["metadata"]
        options = {"propagationPolicy": propagation, "preconditions": {"uid": metadata["uid"]}}
        try:
            await self._send("delete", kind, metadata["namespace"], metadata["name"], body=options)
        except NotFoundError:
            return

    async def serves(self, kind: Kind) -> bool:
        """Return whether the API server serves a kind."""
        try:
            found = await self._request("GET", kind.path("").rpartition("/")[0])
        except NotFoundError:
            return False
        return any(resource["name"] == kind.plural for resource in found["resources"])

    async def call(self, method: str, path: str, body: Body | None = None) -> Body:
        """Send an arbitrary request, without retries."""
        return await self._try(method, path, {"body": body})

    async def _send(
        self, verb: Verb, kind: Kind, namespace: str, name: str = "", subresource: str = "", **options: Any
    ) -> Body:
        self.requests[verb, f"{kind.plural}/{subresource}".rstrip("/")] += 1
        return await self._request(_METHODS[verb], kind.path(namespace, name, subresource), **options)

    async def _request(self, method: str, path: str, **options: Any) -> Body:
        async for attempt in AsyncRetrying(
            retry=retry_if_exception_type(UnavailableError),
            stop=stop_after_attempt(MAX_ATTEMPTS),
            wait=_wait,
            sleep=asyncio.sleep,
            reraise=True,
        ):
            with attempt:
                # Check before every attempt: the Lease can expire during the retries.
                if method != "GET" and not self.may_write():
                    raise UnavailableError(f"{method} {path}", 0, "this operator is no longer the leader")
                return await self._try(method, path, options)
        raise AssertionError("tenacity always returns a result or raises")

    async def _try(self, method: str, path: str, options: dict[str, Any]) -> Body:
        options = {"header_params": {}, **options}
        try:
            response = await self._dynamic.request(
                method, path, serialize=False, query_params=[], _request_timeout=TIMEOUT, **options
            )
            # The API server labels some JSON as plain text, such as the index of its schemas.
            body: Body = json.loads(await response.read())
        except FAILURES as failure:
            error = self.last_error = to_kube_error(f"{method} {path}", failure)
            if not isinstance(error, UnavailableError):
                self._answered()
            raise error from None
        self._answered()
        return body


async def _json_lines(stream: aiohttp.StreamReader) -> AsyncIterator[Body]:
    """Parse a stream line by line. Annotations can make a line longer than aiohttp's own reader allows.

    See https://github.com/aio-libs/aiohttp/issues/4453.
    """
    rest = b""
    async for data in stream.iter_any():
        *lines, rest = (rest + data).split(b"\n")
        for line in lines:
            yield json.loads(line)


_backoff = wait_random_exponential(multiplier=0.25, max=MAX_RETRY_SECONDS)


def _wait(state: RetryCallState) -> float:
    """Return the retry delay: the larger of Retry-After and the exponential backoff, capped."""
    error = state.outcome.exception() if state.outcome else None
    asked = error.retry_after if isinstance(error, UnavailableError) else 0.0
    return min(MAX_RETRY_SECONDS, max(asked, _backoff(state)))
