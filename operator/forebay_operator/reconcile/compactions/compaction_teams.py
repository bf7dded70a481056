"""Checks a Compaction whose Store is in another namespace, or whose job logs in as a StoreUser.

An `archive` or `replay` job needs such a login if the Store is in another namespace. The Store itself enforces the
user's permissions. These checks only report mistakes before a pod starts, and keep information about queues that the
namespace may not use out of the Compaction's status.
"""

from collections.abc import Sequence
from contextlib import suppress

import re2

from forebay.api.narrowing.services import stated_grants
from forebay.api.store_names import foreign_namespace
from forebay.api.v1alpha1 import Compaction, Store, StoreUser
from forebay.api.v1alpha1.store_grant import Grant, covers
from forebay.common.qualified_names import qualify, split
from forebay.common.security.certificates import CHAIN
from forebay_operator.body import name_of
from forebay_operator.compactions.needs import called_methods
from forebay_operator.errors import ForbiddenError, MissingError, NotGrantedError, ReconcileError
from forebay_operator.kube.kinds import STORE, STORE_USER
from forebay_operator.reconcile.checks import parse_resource
from forebay_operator.reconcile.context import ReconcileContext
from forebay_operator.reconcile.secret_store import secret_bytes
from forebay_operator.resources.connection import user_secret_name
from forebay_operator.teams.admission import not_granted
from forebay_operator.teams.confinement import confined
from forebay_operator.teams.patterns import describe


async def find_shared_store(context: ReconcileContext, compaction: Compaction) -> Store:
    """Return a Compaction's target Store, which is in another namespace.

    Raises `ReconcileError` unless that Store grants this namespace access to all queues of the job.
    """
    spec = compaction.spec
    body = None
    if context.settings.manages(compaction.target_namespace):
        with suppress(ForbiddenError):
            body = await context.kube.find(STORE, compaction.target_namespace, spec.target_ref.name)
    grants = {grant.namespace: grant for grant in stated_grants(body["spec"])} if body else {}
    if body is None or compaction.metadata.namespace not in grants:
        raise not_granted(compaction.manifest(), "targetRef")
    if called_methods(spec) and spec.user_ref is None:
        raise ReconcileError("Invalid", "spec.userRef: is required for a Store of another namespace; name a StoreUser")
    for queue in spec.archive.queues if spec.archive else ():
        _check_granted(queue, grants[compaction.metadata.namespace])
    try:
        return parse_resource(body, Store)
    except ReconcileError:  # its message would quote the owner's spec
        raise ReconcileError(
            "TargetMissing", f"Store {name_of(body)} is invalid; ask its owner to correct it"
        ) from None


def _check_granted(queue: str, grant: Grant) -> None:
    host, name = split(queue)
    # `read` is not enough: an archive claims its queue, which locks out the consumers of the queue's owner.
    if host != grant.virtual_host or not covers(grant.names, name):
        allowed = describe([qualify(grant.virtual_host, granted) for granted in grant.names])
        raise NotGrantedError(f"spec.archive.queues: {queue!r} is not granted for archiving; use {allowed}")


async def check_user(context: ReconcileContext, compaction: Compaction, name: str, grants: Sequence[Grant]) -> None:
    """Check that a Compaction can run its job as the StoreUser `name`.

    The user must belong to the target Store, have the permissions that the job needs, and have a certificate. Raises
    `ReconcileError` otherwise.
    """
    spec = compaction.spec
    namespace = compaction.metadata.namespace
    where = f"StoreUser {name} (spec.userRef)"
    found = [body for body in await context.kube.list_all(STORE_USER, namespace) if name_of(body) == name]
    if not found:
        raise MissingError("TargetMissing", f"{where} does not exist; create it")
    user = parse_resource(found[0], StoreUser)
    store = user.spec.store_ref
    if (store.namespace or namespace, store.name) != (compaction.target_namespace, spec.target_ref.name):
        raise ReconcileError("Invalid", f"{where} belongs to another Store; name a user of spec.targetRef")
    if foreign_namespace(compaction):
        try:
            confined(found[0], next(grant for grant in grants if grant.namespace == namespace))
        except ReconcileError as error:
            raise NotGrantedError(f"{where}: {error}") from error
    if spec.replay and not any(rule.write or rule.mqtt for rule in user.spec.permissions):
        raise ReconcileError("AccessDenied", f"{where} may not publish; add write to its spec.permissions")
    for queue in spec.archive.queues if spec.archive else ():
        if not _may_read(user, queue):
            raise ReconcileError("AccessDenied", f"{where} may not read {queue!r}; extend its spec.permissions")
    if CHAIN not in secret_bytes(await context.secrets.find(namespace, user_secret_name(name)) or {}):
        remedy = "see its conditions, and remove any certificateName or devices from it"
        raise MissingError("SecretMissing", f"{where} has no certificate yet; {remedy}")


def _may_read(user: StoreUser, queue: str) -> bool:
    host, name = split(queue)
    return any(
        rule.virtual_host == host and rule.read and re2.search(rule.read, name) for rule in user.spec.permissions
    )
