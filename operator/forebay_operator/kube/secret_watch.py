"""Follows the versions of Secrets. It asks only for their metadata, and keeps nothing but names and versions."""

import asyncio
from collections.abc import Awaitable, Callable, Iterable

import structlog

from forebay_operator.body import Body
from forebay_operator.errors import ForbiddenError, KubeError
from forebay_operator.kube.client import KubeClient
from forebay_operator.kube.index import ALL_NAMESPACES
from forebay_operator.kube.kinds import SECRET

RESUME_SECONDS = 0.1
"""Limits the requests if a proxy ends every watch at once."""
RETRY_SECONDS = 5.0
FORBIDDEN_RETRY_SECONDS = 30.0

Listener = Callable[[str, str], None]
"""Receives a namespace and the `namespace/name` of a changed Secret. After a list, the name is empty: any may have."""

log = structlog.stdlib.get_logger(__name__)


class SecretWatch:
    """The versions of the Secrets in those namespaces whose watch is running."""

    def __init__(self, kube: KubeClient) -> None:
        self.listeners: list[Listener] = []
        self._kube = kube
        self._versions: dict[str, dict[str, str]] = {}
        """By the namespace of the watch, then by `namespace/name`."""
        self._refused: set[str] = set()
        self._scope: list[str] = []

    @property
    def polled(self) -> dict[str, bool]:
        """For each namespace that should be watched, whether its watch is not running."""
        return {namespace: namespace not in self._versions for namespace in self._scope}

    def version(self, name: str) -> str | None:
        """Return the resourceVersion of `namespace/name`: empty if it does not exist, and None if it is not watched."""
        versions = self._versions.get(name.partition("/")[0], self._versions.get(ALL_NAMESPACES))
        return None if versions is None else versions.get(name, "")

    async def run(self, namespaces: Iterable[str], is_accessible: Callable[[str], Awaitable[bool]]) -> None:
        """Watch until cancelled. `is_accessible` tells a missing permission from a namespace that was deleted."""
        self._scope = list(namespaces)
        async with asyncio.TaskGroup() as tasks:
            for namespace in self._scope:
                tasks.create_task(self._keep_watching(namespace, is_accessible), name=f"watch Secrets {namespace}")
            await asyncio.Event().wait()  # There may be no namespace.

    def take_list(self, namespace: str, secrets: Iterable[Body]) -> None:
        """Begin to answer for a namespace, which has these Secrets."""
        self._versions[namespace] = {_name(each): each["metadata"]["resourceVersion"] for each in secrets}
        self._notify(namespace, "")

    def take_event(self, namespace: str, secret: Body, *, deleted: bool) -> None:
        """Record an event of the watch of a namespace."""
        if deleted:
            self._versions[namespace].pop(_name(secret), None)
        else:
            self._versions[namespace][_name(secret)] = secret["metadata"]["resourceVersion"]
        self._notify(namespace, _name(secret))

    def _notify(self, namespace: str, name: str) -> None:
        for listener in self.listeners:
            listener(namespace, name)

    async def _keep_watching(self, namespace: str, is_accessible: Callable[[str], Awaitable[bool]]) -> None:
        while True:
            try:
                await self._watch(namespace)
            except ForbiddenError as error:
                if namespace not in self._refused and await is_accessible(namespace):
                    self._refused.add(namespace)
                    log.warning(
                        "Secrets are polled, because the operator may not watch them",
                        namespace=namespace or "all",
                        problem=str(error),
                        remedy="add list and watch on secrets to the operator's role, as helm upgrade does",
                    )
                await asyncio.sleep(FORBIDDEN_RETRY_SECONDS)
            except KubeError as error:
                log.debug("the watch of Secrets is interrupted", namespace=namespace, problem=str(error))
                await asyncio.sleep(RETRY_SECONDS)
            except Exception:  # Polling takes over, so the other watches can go on.
                log.exception("unexpected error in the watch of Secrets", namespace=namespace)
                await asyncio.sleep(FORBIDDEN_RETRY_SECONDS)

    async def _watch(self, namespace: str) -> None:
        """List, and then follow the changes until an error."""
        secrets, version = await self._kube.snapshot(SECRET, namespace, _reduced, metadata_only=True)
        try:
            self.take_list(namespace, secrets)
            del secrets
            while True:
                async for event, secret in self._kube.watch_metadata(SECRET, namespace, version):
                    version = secret["metadata"]["resourceVersion"]
                    if event != "BOOKMARK":
                        self.take_event(namespace, secret, deleted=event == "DELETED")
                await asyncio.sleep(RESUME_SECONDS)
                if namespace in self._refused:
                    self._refused.remove(namespace)
                    log.info("Secrets are watched again", namespace=namespace or "all")
        finally:
            del self._versions[namespace]


def _reduced(secret: Body) -> Body:
    """Drop the annotations, in which `kubectl apply` keeps a copy of the values."""
    return {"metadata": {field: secret["metadata"][field] for field in ("namespace", "name", "resourceVersion")}}


def _name(secret: Body) -> str:
    return f"{secret['metadata']['namespace']}/{secret['metadata']['name']}"
