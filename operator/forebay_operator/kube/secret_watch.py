"""Watches Secrets for changes. It requests only their metadata, and keeps only names and resourceVersions."""

import asyncio
from collections.abc import Awaitable, Callable, Iterable

import structlog

from forebay_operator.body import Body
from forebay_operator.errors import ForbiddenError, KubeError
from forebay_operator.kube.client import KubeClient
from forebay_operator.kube.index import ALL_NAMESPACES
from forebay_operator.kube.kinds import SECRET

RESUME_SECONDS = 0.1
"""Seconds to wait before resuming a watch, which limits the requests if a proxy ends every watch at once."""
RETRY_SECONDS = 5.0
FORBIDDEN_RETRY_SECONDS = 30.0

Listener = Callable[[str, str], None]
"""A callback that is notified of a changed Secret. It receives the watched namespace and the Secret's `namespace/name`.

The second argument is empty after all Secrets were listed again, because any of them may have changed.
"""

log = structlog.stdlib.get_logger(__name__)


class SecretWatch:
    """Watches Kubernetes Secrets and keeps their current resourceVersions.

    It knows the versions in a namespace only while that namespace's watch is running.
    """

    def __init__(self, kube: KubeClient) -> None:
        self.listeners: list[Listener] = []
        self._kube = kube
        self._versions: dict[str, dict[str, str]] = {}
        """The Secrets' resourceVersions, by the namespace of the watch and then by `namespace/name`."""
        self._refused: set[str] = set()
        self._scope: list[str] = []

    @property
    def polled(self) -> dict[str, bool]:
        """Whether each namespace's Secrets must be polled, because its watch is not running."""
        return {namespace: namespace not in self._versions for namespace in self._scope}

    def version(self, name: str) -> str | None:
        """Return the resourceVersion of the Secret `name`, given as `namespace/name`.

        Return an empty string if the Secret does not exist, and None if its namespace is not being watched.
        """
        versions = self._versions.get(name.partition("/")[0], self._versions.get(ALL_NAMESPACES))
        return None if versions is None else versions.get(name, "")

    async def run(self, namespaces: Iterable[str], is_accessible: Callable[[str], Awaitable[bool]]) -> None:
        """Watch the Secrets of `namespaces` until cancelled.

        If a watch is refused, `is_accessible` is used to find out whether a permission is missing or the namespace was
        deleted.
        """
        self._scope = list(namespaces)
        async with asyncio.TaskGroup() as tasks:
            for namespace in self._scope:
                tasks.create_task(self._keep_watching(namespace, is_accessible), name=f"watch Secrets {namespace}")
            await asyncio.Event().wait()  # There may be no namespace.

    def take_list(self, namespace: str, secrets: Iterable[Body]) -> None:
        """Store the resourceVersions from a complete list of a namespace's Secrets, and notify the listeners."""
        self._versions[namespace] = {_name(one): one["metadata"]["resourceVersion"] for one in secrets}
        self._notify(namespace, "")

    def take_event(self, namespace: str, secret: Body, *, deleted: bool) -> None:
        """Update or remove the recorded resourceVersion of a Secret after a watch event, and notify the listeners."""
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
                        remedy="set the chart value watchSecrets to true",
                    )
                await asyncio.sleep(FORBIDDEN_RETRY_SECONDS)
            except KubeError as error:
                log.debug("the watch of Secrets is interrupted", namespace=namespace, problem=str(error))
                await asyncio.sleep(RETRY_SECONDS)
            except Exception:  # Polling takes over, so the other watches can go on.
                log.exception("unexpected error in the watch of Secrets", namespace=namespace)
                await asyncio.sleep(FORBIDDEN_RETRY_SECONDS)

    async def _watch(self, namespace: str) -> None:
        """List the Secrets of a namespace, and then watch them for changes until a request fails."""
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
    """Reduce a Secret to its namespace, name and resourceVersion.

    This drops the annotations, in which `kubectl apply` keeps a copy of the Secret's values.
    """
    return {"metadata": {field: secret["metadata"][field] for field in ("namespace", "name", "resourceVersion")}}


def _name(secret: Body) -> str:
    return f"{secret['metadata']['namespace']}/{secret['metadata']['name']}"
