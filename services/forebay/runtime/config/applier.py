"""Applies configuration documents to a service one at a time, ignoring outdated revisions."""

import asyncio
from collections.abc import Awaitable, Callable, Coroutine, Sequence
from dataclasses import replace
from typing import Any

import structlog

from forebay.api.manifests import parse_ahead
from forebay.common.cancellation import shielded
from forebay.common.errors import UnimplementedError
from forebay.common.turns import ITEMS_PER_TURN
from forebay.runtime.config import changes
from forebay.runtime.config.changes import Plan
from forebay.runtime.config.document import ConfigDocument
from forebay.runtime.config.narrowing import revoking
from forebay.runtime.config.revisions import ResourceResult, Revisions
from forebay.runtime.monitoring.logs import log_debug
from forebay.runtime.service import ResourceService

Apply = Callable[[ConfigDocument], Awaitable[Sequence[ResourceResult]]]

REVOKED = "the change takes access away, which ends the connections that have used it"
NEEDS_LOGIN = (
    "gRPC clients without a login are disconnected, because the Store gets its first StoreUser without loopbackOnly: "
    "give each client a login, or start the Store with --no-require-login"
)

log = structlog.stdlib.get_logger(__name__)


class Configuration:
    """Applies configuration documents to a running service, whether they come over gRPC or from files."""

    def __init__(self, apply: Apply, service: ResourceService | None = None) -> None:
        self._apply = apply
        self._service = service
        self._document = ConfigDocument(0)
        """The last applied configuration document. A document that lacks the service's own resource is not kept."""
        self._lock = asyncio.Lock()
        self._working: set[asyncio.Task[Any]] = set()
        self.revisions = Revisions()
        self.begins_to_require_login: Callable[[ConfigDocument], bool] = lambda _: False
        """Returns whether a document would make the gRPC clients on loopback log in, which they need not do now."""

    @property
    def document(self) -> ConfigDocument:
        """The last applied configuration document, ignoring any that lacked the service's own resource."""
        return self._document

    async def apply(self, document: ConfigDocument, *, merge: bool = False) -> bool:
        """Apply a configuration document to the service.

        Returns False, and does nothing, if the document's revision is not newer than the applied one. If the service
        raises an exception, the applied revision stays unchanged, so the same document can be sent again. Cancelling
        the caller does not interrupt the work, because that would leave the configuration half applied.
        """
        return await self._shielded(self._apply_if_newer(document, merge))

    async def reapply(self) -> None:
        """Apply the current configuration again, under the same revision."""
        await self._shielded(self._apply_again())

    async def plan(self, document: ConfigDocument, *, merge: bool = False) -> Plan:
        """Predict the effect of applying a configuration document, without applying it.

        Raises `UnimplementedError` if the service cannot predict that.
        """
        if self._service is None:
            raise UnimplementedError("this service cannot evaluate a configuration without applying it")
        async with self._lock:
            whole = changes.merge(self._document, document) if merge else document
            await _parse_ahead(whole)
            plan = await self._service.plan(whole)
            found = await asyncio.to_thread(changes.compare, self._document, whole, self._service.resource)
            ended = dict.fromkeys(
                await asyncio.to_thread(revoking, self._document, whole, self._service.resource), REVOKED
            )
            if self.begins_to_require_login(whole):
                ended[self._service.resource] = NEEDS_LOGIN
            return Plan(plan.results, {**found, **plan.changes}, ended)

    async def _shielded[T](self, work: Coroutine[Any, Any, T]) -> T:
        task = asyncio.get_running_loop().create_task(work)
        self._working.add(task)
        task.add_done_callback(self._working.discard)
        return await shielded(task)

    async def _apply_if_newer(self, document: ConfigDocument, merge: bool) -> bool:
        async with self._lock:
            if not self.revisions.is_newer(document.revision):
                return False
            await self._activate(changes.merge(self._document, document) if merge else document)
            return True

    async def _apply_again(self) -> None:
        async with self._lock:
            await self._activate(replace(self._document, revision=self.revisions.current))

    async def _activate(self, document: ConfigDocument) -> None:
        await _parse_ahead(document)
        results = await self._apply(document)
        if self._service is None or changes.contains(document, self._service.resource):
            self._document = document
        warned = {(result.identity, result.warnings) for result in self.revisions.results if result.warnings}
        self.revisions.applied(document.revision, results)
        for result in results:
            if result.applied:
                log_debug("resource applied", kind=result.kind, name=result.name, generation=result.generation)
            if result.warnings and (result.identity, result.warnings) not in warned:
                log.warning("resource has warnings", resource=f"{result.kind} {result.name}", problems=result.warnings)
        refused = {f"{result.kind} {result.name}": result.violations for result in results if not result.applied}
        for resource, violations in refused.items():
            log.warning(
                "resource not applied", resource=resource, problems=[": ".join(problem) for problem in violations]
            )
        log.info("configuration applied", revision=document.revision, resources=len(results), refused=[*refused])


async def _parse_ahead(document: ConfigDocument) -> None:
    """Parse a large document in a thread. The service reads it without a pause, and then finds it in the cache."""
    if len(document.manifests) > ITEMS_PER_TURN:
        await asyncio.to_thread(parse_ahead, document.manifests)
