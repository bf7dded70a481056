"""Checks that a Compaction's job can use its storage and call its target, and issues its client certificate."""

from collections.abc import Sequence
from contextlib import suppress

from forebay.api.store_names import foreign_namespace
from forebay.api.v1alpha1 import Compaction, Outfeed, Store
from forebay.api.v1alpha1.workload import CaSource
from forebay.common.bucket_uris import is_azure_or_google
from forebay.common.qualified_names import DEFAULT_HOST, qualify
from forebay_operator.body import Body, name_of, referenced_name
from forebay_operator.compactions.needs import called_methods, location_problem, uses_bucket
from forebay_operator.errors import ForbiddenError, MissingError, ReconcileError
from forebay_operator.kube.kinds import STORE_QUEUE
from forebay_operator.principals import compaction_names
from forebay_operator.reconcile.client_access import check_granted, ensure_client_certificate
from forebay_operator.reconcile.compactions.archive_monitor import StoreQueues
from forebay_operator.reconcile.compactions.compaction_teams import check_user
from forebay_operator.reconcile.context import ReconcileContext
from forebay_operator.reconcile.object_storage import check_storage_secret
from forebay_operator.resources import CompactionNames
from forebay_operator.resources.spark_run import ROLE


async def check_storage(context: ReconcileContext, compaction: Compaction) -> list[CaSource]:
    """Check the storage location and credentials of a Compaction's job. Raises `ReconcileError`.

    Return a list with a reference to the object storage's private CA, or an empty list if it has none.
    """
    spec = compaction.spec
    if problem := location_problem(spec):
        raise ReconcileError("Invalid", problem)
    has_provider = any(key.endswith(".aws.credentials.provider") for key in spec.spark_conf)
    needs_keys = uses_bucket(spec) and (is_azure_or_google(spec.location) or not has_provider)
    return await check_storage_secret(context.secrets, compaction, needs_keys=needs_keys)


async def check_queues(
    context: ReconcileContext, compaction: Compaction, stores: Sequence[Store], served: StoreQueues
) -> None:
    """Raise `MissingError` if a queue that the Compaction should archive does not exist.

    Without this check, a Compaction with a threshold would wait forever for the queue to fill, and report no error.
    """
    if compaction.spec.archive is None:
        return
    queues = await context.kube.list_all(STORE_QUEUE, compaction.target_namespace)
    existing = {(referenced_name(queue, "storeRef"), _queue_name(queue)) for queue in queues}
    for target in stores:
        existing |= {(target.metadata.name, name) for name in await _team_queues(context, target)}
    for store, names in compaction.spec.archived_queues.items():
        reported = served(compaction.target_namespace, store)
        existing |= {(store, queue.name) for queue in reported if queue.HasField("declaration")}
        field = "queues" if store == compaction.spec.target_ref.name else "additionalStores"
        if absent := [name for name in names if (store, name) not in existing]:
            remedy = f"create it, or correct spec.archive.{field}"
            raise MissingError("TargetMissing", f"Store {store} has no StoreQueue {absent[0]}; {remedy}")


async def _team_queues(context: ReconcileContext, store: Store) -> list[str]:
    """Return the names of a Store's queues that come from the other namespaces listed in its `spec.grants`."""
    reference = f"{store.metadata.namespace}/{store.metadata.name}"
    queues: list[Body] = []
    for namespace in filter(context.watches, {grant.namespace for grant in store.spec.grants}):
        with suppress(ForbiddenError):
            queues += await context.kube.list_all(STORE_QUEUE, namespace)
    return [_queue_name(queue) for queue in queues if referenced_name(queue, "storeRef") == reference]


def _queue_name(queue: Body) -> str:
    spec = queue.get("spec", {})
    return qualify(spec.get("virtualHost", DEFAULT_HOST), spec.get("queueName") or name_of(queue))


async def ensure_access(context: ReconcileContext, compaction: Compaction, targets: Sequence[Outfeed | Store]) -> None:
    """Issue or renew the client certificate of a job that calls its targets. A running job picks up the new one.

    Raises `ReconcileError` if a target's `spec.access` denies the calls. The operator never adds a rule itself.
    """
    if not (methods := called_methods(compaction.spec)):
        return
    if user := compaction.spec.user_ref:
        [store] = (target for target in targets if isinstance(target, Store))
        await check_user(context, compaction, user.name, store.spec.grants)
        return
    names = CompactionNames.of(compaction)
    principals = compaction_names(names.name, names.namespace)
    for target in targets:
        check_granted(target, principals, methods, "the job")
    await ensure_certificate(context, compaction, targets)


async def ensure_certificate(
    context: ReconcileContext, compaction: Compaction, targets: Sequence[Outfeed | Store]
) -> None:
    """Issue or renew the client certificate of a Compaction's Spark job.

    This does nothing if the job logs in as a StoreUser, because it then uses that user's certificate.
    """
    if compaction.spec.user_ref or foreign_namespace(compaction):
        return
    names = CompactionNames.of(compaction)
    principals = compaction_names(names.name, names.namespace)
    await ensure_client_certificate(context, compaction, ROLE, names.tls, principals, targets)
