"""Base classes for all services.

They lock the service's data directory, pick its resources out of a configuration document, and apply them.
"""

from abc import abstractmethod
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, cast

import structlog

from forebay.api import ParsedManifest
from forebay.api.access.policy import OPEN, Policy, make_policy, policy_of
from forebay.api.access.series import ClientSeries, series_in
from forebay.api.kinds import parent_field
from forebay.api.manifests import identify
from forebay.api.model import Model
from forebay.api.narrowing.services import common_policy, narrowed_service
from forebay.api.narrowing.stated import stated_field
from forebay.api.v1alpha1 import KINDS, Announcer, ConduitNode, Outfeed, Router, Shovel, Store
from forebay.common.clock import Clock, SystemClock
from forebay.common.errors import FieldError, FieldViolation
from forebay.runtime.config.changes import Plan
from forebay.runtime.config.document import ConfigDocument
from forebay.runtime.config.revisions import ResourceResult
from forebay.runtime.data_directory import DataDirectoryLock
from forebay.runtime.monitoring.logs import process_level
from forebay.runtime.service import Degradation, ResourceService
from forebay.runtime.tasks import Supervisor

NamespacedName = tuple[str, str]
Violations = dict[tuple[str, str], list[FieldViolation]]
"""Errors found while applying a configuration, by resource kind and name."""

NOT_CONFIGURED = Degradation(
    "NotConfigured", "no valid configuration has been applied yet: see the results of the last Apply"
)


log = structlog.stdlib.get_logger(__name__)


@dataclass
class BaseSelection[R: Announcer | ConduitNode | Outfeed | Router | Shovel | Store]:
    """The resources of a configuration document that concern one service, with their validation results.

    This base class has the service's own resource. Subclasses add its child resources, such as queues.
    """

    document: ConfigDocument = field(repr=False)
    present: bool = False
    """Whether the configuration contains the resource that defines this service, such as its Store.

    An invalid resource counts too.
    """
    resource: R | None = None
    """The parsed resource that defines this service, such as its Store.

    It is None if the configuration lacks that resource or the resource is invalid.
    """
    results: list[ResourceResult] = field(default_factory=list)
    """The validation result of each manifest in the configuration document, in the document's order."""

    def read(
        self, readings: Sequence[ParsedManifest], model: type[R], name: NamespacedName, accept: Callable[[Any], None]
    ) -> None:
        """Find the service's own resource among the parsed manifests, and record a result for each manifest.

        Every valid resource is passed to `accept`. That function keeps the resource if the service needs it, and
        rejects it by raising `FieldError`.
        """
        own = [reading for reading in readings if reading.identity == (model.__name__, *name)]
        self.present = bool(own)
        valid = (reading.resource for reading in own if not reading.violations)
        self.resource = next((resource for resource in valid if isinstance(resource, model)), None)
        for reading in readings:
            violations = [FieldViolation(problem.field, problem.description) for problem in reading.violations]
            if not violations:
                try:
                    accept(reading.resource)
                except FieldError as error:
                    violations = [error.violation]
            self.results.append(result_of(reading, violations))

    def rejected(self, kind: str) -> set[str]:
        """Return the names of the configuration's resources of one kind that failed validation."""
        return {result.name for result in self.results if result.kind == kind and result.violations}

    def is_child(self, result: ResourceResult) -> bool:
        """Return whether `result` is about a resource that belongs to this service, such as one of a Store's queues."""
        return False

    def not_running(self, kind: str) -> list[ResourceResult]:
        """Return the per-resource results to report when configuration errors keep the service from starting.

        Each child resource of the service, such as a queue, gets an error saying that the service is not running.
        """
        violation = FieldViolation(f"spec.{parent_field(kind)}.name", f"the {kind} is not running: fix its errors")
        return [result.with_violations(violation) if self.is_child(result) else result for result in self.results]

    def results_with(self, violations: Mapping[tuple[str, str], Iterable[FieldViolation]]) -> list[ResourceResult]:
        """Return the result of each resource, with additional validation errors.

        `violations` maps a resource's kind and name to the errors to add to its result.
        """
        return [result.with_violations(*violations.get((result.kind, result.name), ())) for result in self.results]


class BaseService[R: Announcer | ConduitNode | Outfeed | Router | Shovel | Store, S: BaseSelection[Any]](
    ResourceService
):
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
        """The resource that configures this service, such as its Store, as currently applied.

        This is the last valid version, without any access that a later invalid version has revoked. `_configure` sets
        it.
        """
        self._access = OPEN
        """Who may call the service.

        This comes from the last valid configuration, without any access that a later invalid one has revoked.
        """
        self._client_series: ClientSeries = {}

    def admit_no_clients(self) -> None:
        """Admit only Forebay's own callers until a configuration names others, as a pod must."""
        self._access = make_policy((), self.kind, self._identity[0], (), in_cluster=True)

    async def start(self, tasks: Supervisor) -> None:
        """Lock the data directory. Raises `SettingsError` if another process is using it."""
        self._tasks = tasks
        await self._data.take()

    async def apply(self, document: ConfigDocument) -> Sequence[ResourceResult]:
        """Apply a configuration to the service, and return the result for each resource in it.

        If a resource is invalid, its last valid settings stay in effect. As an exception, any access that the invalid
        version removes is still revoked.
        """
        selection = self._select(document, dry_run=False)
        resource = selection.resource
        manifest = _own_manifest(document, self.resource)
        if resource is None:
            if self._applied is not None:
                resource = narrowed_service(self._applied, manifest.get("spec"), in_cluster=document.from_kubernetes)
            self._access = common_policy(self._access, self._stated_policy(manifest.get("spec"), resource, document))
        else:
            self._access = policy_of(resource, in_cluster=document.from_kubernetes)
        if selection.resource is not None:
            process_level.state(self.resource, selection.resource.spec.log_level)
        if manifest and document.from_kubernetes:
            self._client_series = series_in(manifest)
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
        """Validate a configuration without applying it, and return the result for each resource."""
        return Plan(self._select(document, dry_run=True).results)

    def access(self) -> Policy:
        """Return who may call which gRPC methods at present."""
        return self._access

    def client_series(self) -> ClientSeries:
        """Return which certificates of the operator are valid for the service's clients."""
        return self._client_series

    def _stated_policy(self, spec: Any, running: R | None, document: ConfigDocument) -> Policy:
        """Return the policy of an invalid spec. An unreadable field keeps the value of the `running` resource."""
        model = _spec_model(self.kind)
        rules = stated_field(model, spec, "access", running.spec.access if running else ())
        clients = stated_field(model, spec, "clients", running.spec.clients if running else ())
        return make_policy(rules, self.kind, self._identity[0], clients, in_cluster=document.from_kubernetes)

    async def drain(self) -> None:
        """Unlock the data directory at shutdown. A subclass that overrides this method calls it as its last step."""
        await self._data.release()
        process_level.state(self.resource, None)

    @abstractmethod
    def _select(self, document: ConfigDocument, *, dry_run: bool) -> S:
        """Pick the resources that concern this service out of a configuration document.

        With `dry_run`, this must have no side effects, such as starting a managed Redis.
        """

    def _apply_users(self, selection: S) -> None:
        """Hook for a subclass to update its user accounts from a new configuration. The default does nothing.

        It is called whenever the access rules are updated, even if other resources of the configuration are invalid.
        """

    def _can_run(self, selection: S) -> bool:
        """Hook for a subclass to say whether the configuration has everything else that the service needs to run.

        The validity of the service's own resource is checked separately. The default returns True.
        """
        return True

    @abstractmethod
    async def _configure(self, resource: R, selection: S) -> Sequence[ResourceResult]:
        """Apply the service's resource and its child resources, and return the result for each resource.

        Implementations must set `_applied`.
        """


def _spec_model(kind: str) -> type[Model]:
    return cast("type[Model]", KINDS[kind].model_fields["spec"].annotation)


def _own_manifest(document: ConfigDocument, resource: tuple[str, str, str]) -> Mapping[str, Any]:
    """Return a resource's unvalidated manifest as it is written in the configuration. It is empty if there is none."""
    return next((manifest for manifest in document.manifests if identify(manifest).identity == resource), {})


def result_of(reading: ParsedManifest, faults: Sequence[FieldViolation]) -> ResourceResult:
    """Build the `ResourceResult` that reports a parsed manifest's validation errors (`faults`) and warnings."""
    return ResourceResult(
        kind=reading.kind,
        namespace=reading.namespace,
        name=reading.name,
        uid=reading.uid,
        generation=reading.generation,
        violations=tuple(faults),
        warnings=tuple(reading.warnings),
    )
