"""Reconciles Spills, which are the Redis or Valkey servers in which services keep their backlogs.

It runs the Valkey of a managed Spill, records which services use each Spill, and removes the keys of deleted services.
"""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from secrets import token_urlsafe

from forebay.api.v1alpha1 import Spill
from forebay.common.security.certificates import Certificates
from forebay_operator.body import Body, is_terminating, name_of, referenced_name
from forebay_operator.certificates import certificates_in, renewed
from forebay_operator.conditions import ResourceIssue, Workload, is_paused, paused_status, spill_status, with_warnings
from forebay_operator.conditions.spill import largest_backlogs, spill_outage
from forebay_operator.configuration import secret_texts
from forebay_operator.errors import MissingError
from forebay_operator.kube.kinds import ANNOUNCER, CONDUIT_NODE, OUTFEED, ROUTER, SPILL
from forebay_operator.pods import PodView
from forebay_operator.queue import Depth, Key
from forebay_operator.reconcile.checks import REPORTED_ERRORS, check_allowed, parse_resource, to_issue, to_outcome
from forebay_operator.reconcile.context import ReconcileContext
from forebay_operator.reconcile.secret_store import secret_bytes
from forebay_operator.reconcile.spills.spill_purger import DETACHED_AT, SpillPurger
from forebay_operator.reconcile.spills.spill_transport import transport_step
from forebay_operator.reconcile.workloads import ensure_all, read_workload
from forebay_operator.resources import SpillNames, digest, valkey_objects, valkey_secret
from forebay_operator.valkey_secret import PASSWORD, Transport
from forebay_operator.workers import Outcome

USERS = (OUTFEED, ANNOUNCER, ROUTER, CONDUIT_NODE)
"""Service kinds that can use a Spill."""
Views = Callable[[str, str], Mapping[Key, Sequence[PodView]]]
"""A function that returns the latest pod views of each service that uses a Spill, given its namespace and name."""


@dataclass
class ObservedSpill:
    """The state of a Spill as of its last reconcile."""

    spill: Body
    services: list[Body] = field(default_factory=list)
    workload: Workload = field(default_factory=Workload)
    issue: ResourceIssue | None = None
    warnings: Sequence[ResourceIssue] = ()
    switch: ResourceIssue | None = None
    """The issue that says what a pending change of `managed.tls` is waiting for, or None."""


class SpillReconciler:
    """Reconciles Spills."""

    def __init__(self, context: ReconcileContext, views: Views) -> None:
        self.states: dict[Key, ObservedSpill] = {}
        self._context = context
        self._views = views
        self._purger = SpillPurger(context)

    async def reconcile(self, key: Key, depth: Depth) -> Outcome:
        """Reconcile one Spill, which may have been deleted."""
        if depth is Depth.OBSERVE:
            return await self._observe(key)
        body = await self._context.kube.find(SPILL, key.namespace, key.name)
        if body is None or is_terminating(body) or is_paused(body):
            self.states.pop(key, None)
            return await self._absent(key, body)
        self._context.known.add(key)
        return await self._present(key, ObservedSpill(body, list(recorded_services(body))), depth)

    async def _absent(self, key: Key, body: Body | None) -> Outcome:
        """Handle a Spill that is deleted or paused.

        For a deleted Spill, the operator drops its cached state. A paused Spill gets the Paused condition.
        """
        if body is None:
            self._context.forget(key)
        elif not is_terminating(body):
            await self._context.statuses.write(body, paused_status(body, self._context.now()))
        return Outcome.OK

    async def _present(self, key: Key, observed: ObservedSpill, depth: Depth) -> Outcome:
        known, failure = recorded_services(observed.spill), None
        if key in self.states:
            # Keep the previous warnings, so that a reconcile that ends early does not clear them.
            observed.warnings = self.states[key].warnings
        self.states[key] = observed
        try:
            await self._converge(key, observed, depth)
        except REPORTED_ERRORS as error:
            observed.issue, failure = to_issue(error), error
        await self._write_status(key, observed)
        for service in observed.services:
            if service not in known and DETACHED_AT not in service:
                # The service is waiting to be recorded here.
                self._context.put(Key(service["kind"], key.namespace, service["name"]))
        return to_outcome(failure)

    async def _converge(self, key: Key, observed: ObservedSpill, depth: Depth) -> None:
        check_allowed(observed.spill, self._context.settings)
        spill = parse_resource(observed.spill, Spill)
        if spill.spec.managed:
            await self._run_valkey(spill, observed, depth)
            name = SpillNames.of(spill).valkey
            observed.workload = await read_workload(self._context, spill, "valkey", name)
        found = [body for kind in USERS for body in await self._context.kube.list_all(kind, key.namespace)]
        users = [service_entry(body) for body in found if referenced_name(body, "spillRef") == key.name]
        known = {service["uid"] for service in observed.services}
        observed.services += [user for user in users if user["uid"] not in known]
        alive = {str(body["metadata"]["uid"]) for body in found}
        observed.services = await self._purger.purge(spill, key, observed.services, alive)
        await self._check_url(spill, depth)

    async def _run_valkey(self, spill: Spill, observed: ObservedSpill, depth: Depth) -> None:
        context, names = self._context, SpillNames.of(spill)
        found = await context.secrets.find(names.namespace, names.valkey)
        password = secret_texts(found or {}).get(PASSWORD) or token_urlsafe(32)
        views = [view for pods in self._views(names.namespace, names.name).values() for view in pods]
        step = await transport_step(context, spill, found, spill_outage(observed.spill, views))
        if step.awaited:
            message = f"TLS is being switched to match spec.managed.tls (default true); waiting for {step.awaited}"
            observed.switch = ResourceIssue("SwitchingTls", message)
        certificates = await self._certificates(names, found, depth) if Transport.TLS in step.served else None
        await context.secrets.put(valkey_secret(spill, password, step.advertised, certificates), found)
        objects = valkey_objects(spill, digest(password), context.settings, step.served)
        observed.warnings = await ensure_all(context, objects, depth)

    async def _certificates(self, names: SpillNames, secret: Body | None, depth: Depth) -> Certificates:
        """Return the TLS certificate of a Spill's Valkey server, issuing or renewing it if necessary.

        It is valid only for server authentication. Otherwise, services without access rules would accept it as a client
        certificate.
        """
        authority = await self._context.authorities.of(names.namespace, depth)
        current = certificates_in(secret_bytes(secret or {}))
        return renewed(current, authority, (names.host, "localhost"), self._context.now(), server_only=True)

    async def _check_url(self, spill: Spill, depth: Depth) -> None:
        """Raise `MissingError` if the Secret key that `spec.urlFrom` names is missing."""
        if spill.spec.url_from is None:
            return
        name, key = spill.spec.url_from.secret_ref.name, spill.spec.url_from.secret_ref.key
        title = f"{spill.metadata.namespace}/{name}"
        texts = await self._context.secret_cache.texts(spill.identity, [title], depth)
        if key not in texts.get(title, {}):
            problem = f"spec.urlFrom.secretRef: Secret {name} is missing, or has no UTF-8 text under key {key}: add it"
            raise MissingError("SecretMissing", problem)

    async def _observe(self, key: Key) -> Outcome:
        """Update a Spill's status from the latest reports of the service pods that use it."""
        observed = self.states.get(key)
        if observed is not None:
            if observed.switch:  # No watch reports the progress of the services to their Spill.
                self._context.put(key)
            await self._write_status(key, observed)
        return Outcome.FAULT if observed and observed.issue else Outcome.OK

    async def _write_status(self, key: Key, observed: ObservedSpill) -> None:
        by_service, now = self._views(key.namespace, key.name), self._context.now()
        views = [view for pods in by_service.values() for view in pods]
        largest = largest_backlogs({(user.kind, user.name): pods for user, pods in by_service.items()})
        issue = observed.issue or (None if observed.workload.pod_issue else observed.switch)
        status = spill_status(observed.spill, observed.services, observed.workload, views, now, issue, largest)
        status["largestBacklogs"] = largest
        await self._context.statuses.write(
            observed.spill, with_warnings(observed.spill, status, observed.warnings, now)
        )


def recorded_services(spill: Body) -> list[Body]:
    """Return the entries of a Spill's `status.services`."""
    services: list[Body] = spill.get("status", {}).get("services", [])
    return services


def service_entry(resource: Body) -> Body:
    """Return the kind, name and UID of a service, as an item for the `status.services` list of its Spill."""
    return {"kind": resource["kind"], "name": name_of(resource), "uid": resource["metadata"]["uid"]}
