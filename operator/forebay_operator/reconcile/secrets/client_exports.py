"""Keeps the copies of clients' Secrets that `spec.clientNamespaces` asks for."""

import asyncio
from collections.abc import Mapping
from dataclasses import dataclass, field

import structlog

from forebay.api.access.exports import describe_conflict, unlisted_entries
from forebay.api.v1alpha1 import Service
from forebay.runtime.security.certificates import CHAIN, expiry_of
from forebay_operator.body import Body, identity_of
from forebay_operator.conditions import ResourceIssue
from forebay_operator.errors import ForbiddenError, KubeError, NameTakenError, ReconcileError
from forebay_operator.queue import Key
from forebay_operator.reconcile.checks import check_allowed
from forebay_operator.reconcile.context import ReconcileContext
from forebay_operator.reconcile.pinned_services import CHECKS_CLIENTS, outdated_services
from forebay_operator.reconcile.secret_store import secret_bytes
from forebay_operator.reconcile.secrets.listed_clients import list_services, lists_or_names
from forebay_operator.resources import ServiceNames
from forebay_operator.resources.client_copies import Copy, copied_secret, is_copy_from, recorded_copies

TIMEOUT_SECONDS = 10.0
"""For one copy. An admission webhook in its namespace must not hold up the service."""
RETRY_SECONDS = 30.0
CONCURRENT_COPIES = 16
NOT_WRITTEN = "SecretNotWritten"

log = structlog.stdlib.get_logger(__name__)


@dataclass
class Exports:
    """The copies of one service."""

    recorded: set[Copy]
    """Those that may exist."""
    secrets: dict[Copy, Body] | None = None
    """Those that should exist; None until a spec has been accepted."""
    conflicts: set[str] = field(default_factory=set)
    """Clients that the service must refuse, because a team in another namespace than the stated one has the name."""
    issues: list[ResourceIssue] = field(default_factory=list)


class ClientExports:
    """Plans, writes and deletes the copies. A problem with one is a warning, and affects no other."""

    def __init__(self, context: ReconcileContext) -> None:
        self._context = context
        self._services: dict[Key, Exports] = {}

    def of(self, key: Key, server_secret: Body | None = None) -> Exports:
        """Return a service's copies. The record is kept in memory, because its Secret is deleted with the service."""
        return self._services.setdefault(key, Exports(recorded_copies(server_secret)))

    async def plan(self, service: Service, server_secret: Body | None) -> set[Copy]:
        """Return the copies that should exist. The caller stores the record, and then calls `prepare`."""
        key = Key(*service.identity)
        exports = self.of(key, server_secret)
        exports.issues = [ResourceIssue(NOT_WRITTEN, _message(*each)) for each in unlisted_entries(service)]
        exports.conflicts = set()
        stated = {Copy(*each) for each in service.spec.exported_clients.items()}
        for copy in sorted(stated - exports.recorded):
            if rival := await self._context.listed_clients.claim_export(key, *copy):
                exports.conflicts.add(copy.client)
                exports.issues.append(ResourceIssue("ClientConflict", _message(*describe_conflict(*copy, *rival))))
            else:
                exports.recorded.add(copy)
        return stated & exports.recorded

    async def prepare(self, key: Key, copies: set[Copy], originals: Mapping[str, Body]) -> None:
        """Set what `synchronize` writes. `originals` are the Secrets by client."""
        expiries = {client: expiry_of(secret_bytes(originals[client])[CHAIN]) for client, _ in copies}
        await self._context.authorities.record_exports(key.namespace, expiries)
        names = ServiceNames(*key)
        self.of(key).secrets = {copy: copied_secret(names, copy, originals[copy.client]) for copy in copies}

    async def synchronize(self, key: Key) -> list[ResourceIssue]:
        """Write the prepared copies, delete the others, and return warnings."""
        exports = self._services.get(key)
        if exports is None or exports.secrets is None:
            return []
        secrets = exports.secrets
        exports.secrets = None
        turns = asyncio.Semaphore(CONCURRENT_COPIES)
        results = await asyncio.gather(
            *(self._attempt(key, copy, secrets.get(copy), turns) for copy in sorted(exports.recorded))
        )
        return [*exports.issues, *filter(None, results)]

    async def delete_all(self, key: Key) -> None:
        """Delete the copies of a deleted service."""
        exports = self.of(key)
        exports.secrets = {}
        await self.synchronize(key)
        if exports.recorded:
            self._context.put(key, delay=RETRY_SECONDS)
        else:
            del self._services[key]

    async def _attempt(
        self, key: Key, copy: Copy, secret: Body | None, turns: asyncio.Semaphore
    ) -> ResourceIssue | None:
        subject = f"{copy.client} in namespace {copy.namespace}"
        try:
            async with turns, asyncio.timeout(TIMEOUT_SECONDS):
                await (self._write(key, copy, secret) if secret else self._delete(key, copy))
        except ReconcileError as error:
            return ResourceIssue(error.reason, _message(f"{subject}: {error}"))
        except (KubeError, TimeoutError) as error:
            remedy = "check that the namespace exists and has the operator's Role, and check its quotas and policies"
            problem = str(error) or "the API server did not answer"
            return ResourceIssue(NOT_WRITTEN, _message(f"{subject}: {problem}", remedy))
        return None

    async def _write(self, key: Key, copy: Copy, secret: Body) -> None:
        check_allowed(secret, self._context.settings)
        names = ServiceNames(*key)
        found = await self._context.secrets.find(copy.namespace, copy.name(names))
        if found and not is_copy_from(names, found):
            raise NameTakenError("Secret", copy.name(names))
        # An existing copy is always renewed: withholding that would stop its application, and revoke nothing now.
        if not found:
            await self._check_refused_elsewhere(key, copy.client)
        await self._context.secrets.put(secret, found)

    async def _check_refused_elsewhere(self, key: Key, client: str) -> None:
        """Raise `ReconcileError` while a service that neither lists nor names a client may admit it."""
        if outdated := await outdated_services(self._context, key.namespace, CHECKS_CLIENTS):
            problem = f"the Secret is withheld, because releases before {CHECKS_CLIENTS} admit every client"
            remedy = f"start {', '.join(outdated)} with a newer spec.image, or without one"
            raise ReconcileError(NOT_WRITTEN, f"{problem}; {remedy}")
        admitted = self._context.admitted_clients
        for service in await list_services(self._context.kube, key.namespace):
            other = Key(*identity_of(service))
            if admitted.may_admit(other, client) and not lists_or_names(service, client):
                admitted.queue_after_change(other, key)
                problem = f"the Secret is withheld until the pods of {other.kind} {other.name} refuse this client"
                remedy = "if this lasts, check that service's conditions, or use a new client name"
                raise ReconcileError(NOT_WRITTEN, f"{problem}; {remedy}")

    async def _delete(self, key: Key, copy: Copy) -> None:
        names = ServiceNames(*key)
        if self._context.settings.manages(copy.namespace):
            try:
                found = await self._context.secrets.find(copy.namespace, copy.name(names))
                if found and is_copy_from(names, found):
                    await self._context.kube.delete(found, "Background")
            except ForbiddenError as error:  # A deleted namespace takes the Role with it.
                log.info("cannot delete the copy of a client's Secret", problem=str(error))
        self.of(key).recorded.remove(copy)
        self._context.put(key)  # to store the shorter record


def _message(*parts: str) -> str:
    return f"spec.clientNamespaces: {'; '.join(parts)}"
