"""Logic shared by all services: locking the data directory, and selecting and applying a configuration."""

from abc import abstractmethod
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, Generic, TypeVar, cast

import structlog

from forebay.api import ParsedManifest
from forebay.api.access.expansion import expanded
from forebay.api.kinds import parent_field
from forebay.api.manifests import identify
from forebay.api.model import Model
from forebay.api.narrowing.services import common_access, narrowed_service
from forebay.api.narrowing.stated import stated_field
from forebay.api.v1alpha1 import KINDS, AccessRule, Announcer, ConduitNode, Outfeed, Router, Shovel, Store
from forebay.runtime.clock import Clock, SystemClock
from forebay.runtime.config.changes import Plan
from forebay.runtime.config.document import ConfigDocument
from forebay.runtime.config.revisions import ResourceResult
from forebay.runtime.data_directory import DataDirectoryLock
from forebay.runtime.errors import FieldError, FieldViolation
from forebay.runtime.security.access import is_unlisted_client
from forebay.runtime.service import Degradation, ResourceService
from forebay.runtime.tasks import Supervisor

NamespacedName = tuple[str, str]
Violations = dict[tuple[str, str], list[FieldViolation]]
"""Errors found while applying a configuration, by resource kind and name."""

NOT_CONFIGURED = Degradation(
    "NotConfigured", "no valid configuration has been applied yet: see the results of the last Apply"
)

R = TypeVar("R", bound=Announcer | ConduitNode | Outfeed | Router | Shovel | Store)

log = structlog.stdlib.get_logger(__name__)


@dataclass
class BaseSelection(Generic[R]):
    """The part of a configuration document that concerns one service. Subclasses add its child resources."""

    document: ConfigDocument = field(repr=False)
    present: bool = False
    """Whether the document contains the service's resource, valid or not."""
    resource: R | None = None
    """The service's resource; None if it is missing or invalid."""
    results: list[ResourceResult] = field(default_factory=list)
    """One result per manifest, in document order."""

    def read(
        self, readings: Sequence[ParsedManifest], model: type[R], name: NamespacedName, accept: Callable[[Any], None]
    ) -> None:
        """Find the service's resource, then pass every valid resource to `accept` and record its result.

        `accept` adds the resource to the selection if it is relevant, and rejects it by raising `FieldError`.
        """
        own = [reading for reading in readings if reading.identity == (model.__name__, *name)]
        self.present = bool(own)
        valid = (reading.resource for reading in own if not reading.violations)
        self.resource = next((resource for resource in valid if isinstance(resource, model)), None)
        for reading in readings:
            violations = [FieldViolation(each.field, each.description) for each in reading.violations]
            if not violations:
                try:
                    accept(reading.resource)
                except FieldError as error:
                    violations = [error.violation]
            self.results.append(result_of(reading, violations))

    def rejected(self, kind: str) -> set[str]:
        """Return the names of the resources of one kind that have violations."""
        return {result.name for result in self.results if result.kind == kind and result.violations}

    def is_child(self, result: ResourceResult) -> bool:
        """Return whether a result belongs to a selected child resource."""
        return False

    def not_running(self, kind: str) -> list[ResourceResult]:
        """Return the results for a service of this kind that cannot start, with its children marked as not applied."""
        violation = FieldViolation(f"spec.{parent_field(kind)}.name", f"the {kind} is not running: fix its errors")
        return [result.with_violations(violation) if self.is_child(result) else result for result in self.results]

    def results_with(self, violations: Mapping[tuple[str, str], Iterable[FieldViolation]]) -> list[ResourceResult]:
        """Return the results with further violations, which are given by kind and name."""
        return [result.with_violations(*violations.get((result.kind, result.name), ())) for result in self.results]


S = TypeVar("S", bound=BaseSelection[Any])


class BaseService(ResourceService, Generic[R, S]):
    """A service that owns a data directory and keeps its last valid configuration when a new one is invalid."""

    kind: str
    """Kind of the resource that configures the service."""

    def __init__(self, identity: NamespacedName, directory: Path, clock: Clock | None = None) -> None:
        self.resource = self.kind, *identity
        self.directory = directory
        self._identity = identity
        self._clock = clock or SystemClock()
        self._data = DataDirectoryLock(directory)
        self._tasks: Supervisor
        self._applied: R | None = None
        """The last valid resource. Set by `_configure`."""
        self._access: Sequence[AccessRule] = ()
        """The last valid access rules, expanded, less what later ones have taken away."""
        self._clients: Sequence[str] | None = None
        """Likewise `spec.clients`; None outside Kubernetes, where nobody issues certificates for them."""

    async def start(self, tasks: Supervisor) -> None:
        """Lock the data directory. Raises `SettingsError` if another process is using it."""
        self._tasks = tasks
        await self._data.take()

    async def apply(self, document: ConfigDocument) -> Sequence[ResourceResult]:
        """Apply a configuration. An invalid resource keeps its last valid settings, less the access that it removes."""
        selection = self._select(document, dry_run=False)
        resource = selection.resource
        if resource is None:
            spec = _stated_spec(document, self.resource)
            if self._applied is not None:
                resource = narrowed_service(self._applied, spec)
            model = _spec_model(self.kind)
            rules = stated_field(model, spec, "access", self._access)
            clients = stated_field(model, spec, "clients", resource.spec.clients if resource else ())
            self._access = common_access(self._access, self._expanded(rules, clients, document))
        else:
            self._access = self._expanded(resource.spec.access, resource.spec.clients, document)
        if resource is not None:
            self._clients = resource.spec.clients if document.from_kubernetes else None
        self._apply_users(selection)
        subject = {self.kind.lower(): "/".join(self._identity)}
        if resource is None or not self._can_run(selection):
            log.error("cannot start: the resource or a dependency is missing or invalid", **subject)
            return selection.not_running(self.kind)
        if not selection.present:
            log.error("configuration ignored: it does not contain this service's resource", **subject)
            return selection.results
        return await self._configure(resource, selection)

    async def plan(self, document: ConfigDocument) -> Plan:
        """Return the results that `apply` would give."""
        return Plan(self._select(document, dry_run=True).results)

    def access(self) -> Sequence[AccessRule]:
        """Return the access rules in effect."""
        return self._access

    def _expanded(
        self, rules: Sequence[AccessRule], clients: Sequence[str], document: ConfigDocument
    ) -> Sequence[AccessRule]:
        # In Kubernetes, `clients` includes those of other services, so the operator replaces `@clients`. If the word
        # arrives nevertheless, the operator is of an older release, and it must admit nobody.
        return expanded(rules, self.kind, self._identity[0], () if document.from_kubernetes else clients)

    def is_unlisted_client(self, principal: str) -> bool:
        """See `Service`."""
        return self._clients is not None and is_unlisted_client(principal, self._identity[0], self._clients)

    async def drain(self) -> None:
        """Unlock the data directory. Subclasses call this last."""
        await self._data.release()

    @abstractmethod
    def _select(self, document: ConfigDocument, *, dry_run: bool) -> S:
        """Extract this service's resources. A dry run must have no side effects, such as starting a managed Redis."""

    def _apply_users(self, selection: S) -> None:
        """Apply the service's own users together with the access rules, whatever else is invalid."""

    def _can_run(self, selection: S) -> bool:
        """Return whether everything else that the service needs to run is available."""
        return True

    @abstractmethod
    async def _configure(self, resource: R, selection: S) -> Sequence[ResourceResult]:
        """Bring the service in line with a selection, set `_applied`, and return the results."""


def _spec_model(kind: str) -> type[Model]:
    return cast("type[Model]", KINDS[kind].model_fields["spec"].annotation)


def _stated_spec(document: ConfigDocument, resource: tuple[str, str, str]) -> Any:
    """Return the spec in a resource's manifest, which may have any form; None if there is none."""
    return next((each.get("spec") for each in document.manifests if identify(each).identity == resource), None)


def result_of(reading: ParsedManifest, faults: Sequence[FieldViolation]) -> ResourceResult:
    """Build the result for a manifest and its violations."""
    return ResourceResult(
        kind=reading.kind,
        namespace=reading.namespace,
        name=reading.name,
        uid=reading.uid,
        generation=reading.generation,
        violations=tuple(faults),
        warnings=tuple(reading.warnings),
    )
