"""Reconciles ScheduledBackups: starts a Job when a backup is due, and tracks it. The operator contacts no bucket."""

import structlog

from forebay.api.access.principals import resource_principal
from forebay.api.v1alpha1 import Outfeed, Store
from forebay.api.v1alpha1.scheduledbackup import ScheduledBackup
from forebay_operator.body import is_terminating
from forebay_operator.compactions import ScheduleError, observe_run, parse_schedule
from forebay_operator.compactions.backups import BackupHealth, old_runs
from forebay_operator.conditions import is_paused, paused_status
from forebay_operator.conditions.backup import ObservedBackup, backup_status
from forebay_operator.conditions.workload import is_ready
from forebay_operator.errors import MissingError, ReconcileError
from forebay_operator.kube.kinds import OUTFEED, POD, SCHEDULED_BACKUP, STORE
from forebay_operator.queue import Depth, Key
from forebay_operator.reconcile.checks import REPORTED_ERRORS, check_allowed, parse_resource, to_issue, to_outcome
from forebay_operator.reconcile.client_access import check_granted, ensure_client_certificate
from forebay_operator.reconcile.compactions.run_objects import RunObjects, list_run_objects, recorded_runs
from forebay_operator.reconcile.context import ReconcileContext
from forebay_operator.reconcile.object_storage import check_storage_secret
from forebay_operator.reconcile.refusals import lasting_delay, pod_refusal
from forebay_operator.resources.backup import ROLE, backup_job, certificate_secret
from forebay_operator.resources.labels import UID
from forebay_operator.workers import Outcome

METHOD = "forebay.backup.v1.BackupService/Backup"

log = structlog.stdlib.get_logger(__name__)


class BackupReconciler:
    """Reconciles ScheduledBackups."""

    def __init__(self, context: ReconcileContext) -> None:
        self.states: dict[Key, ObservedBackup] = {}
        self._context = context

    def health(self) -> dict[Key, BackupHealth]:
        """Return the health of each ScheduledBackup, for the metrics."""
        return {key: observed.health(self._context.now()) for key, observed in self.states.items()}

    async def reconcile(self, key: Key, depth: Depth) -> Outcome:
        """Reconcile one ScheduledBackup, which may have been deleted."""
        context = self._context
        if depth is Depth.OBSERVE:
            return self._observe(key)
        body = await context.kube.find(SCHEDULED_BACKUP, key.namespace, key.name)
        if body is None or is_terminating(body) or is_paused(body):
            self.states.pop(key, None)
            if body is None:
                context.forget(key)
            elif not is_terminating(body):
                await context.statuses.write(body, paused_status(body, context.now()))
            return Outcome.OK
        context.known.add(key)
        observed = self.states[key] = ObservedBackup(body, recorded_runs(body))
        try:
            objects = await self._converge(key, observed)
        except REPORTED_ERRORS as error:
            observed.issue = to_issue(error)
            await context.statuses.write(body, backup_status(observed, context.now()))
            return to_outcome(error)
        await context.statuses.write(body, backup_status(observed, context.now()))
        for job in objects.to_delete(observed.runs, old_runs(observed.runs)):
            await context.kube.delete(job, "Background")
        return Outcome.OK

    def _observe(self, key: Key) -> Outcome:
        """Queue a reconcile of a ScheduledBackup if its next backup is due.

        Nothing is queued if the last reconcile found a problem. The periodic reconcile retries such a resource.
        """
        observed = self.states.get(key)
        if observed and observed.issue:
            return Outcome.FAULT
        if observed and observed.due(self._context.now()):
            self._context.put(key, Depth.RECONCILE, 0.0)
        return Outcome.OK

    async def _converge(self, key: Key, observed: ObservedBackup) -> RunObjects:
        context = self._context
        check_allowed(observed.body, context.settings)
        backup = parse_resource(observed.body, ScheduledBackup)
        spec = observed.spec = backup.spec
        try:
            observed.schedule = parse_schedule(spec.schedule, spec.time_zone)
        except ScheduleError as error:
            raise ReconcileError("Invalid", str(error)) from error
        context.dependents.depend(key, [Key(spec.target_ref.kind, key.namespace, spec.target_ref.name)])
        objects = await list_run_objects(context.kube, observed.body)
        observed.runs = objects.runs(observed.runs, context.now())
        pending = objects.pending_pods(observed.runs)
        observed.issue = objects.pod_issue(observed.runs) or await lasting_delay(context.kube, pending)
        for job, pods in objects.waiting_jobs(observed.runs):
            observed.issue = await pod_refusal(context.kube, job, pods)
        observed.issue = objects.lost_node(observed.runs, context.now(), waits_for_ended=False) or observed.issue
        target = await self._find_target(backup)
        await self._ensure_access(backup, target)
        if (run := observed.due(context.now())) and await self._is_serving(target):
            job = await context.kube.create(backup_job(backup, target, run, context.settings))
            log.info("run started", run=run.name, trigger=run.trigger.value)
            observed.runs.append(observe_run(job, (), None, context.now()))
        return objects

    async def _find_target(self, backup: ScheduledBackup) -> Store | Outfeed:
        wanted = backup.spec.target_ref
        kind = STORE if wanted.kind == STORE.kind else OUTFEED
        body = await self._context.kube.find(kind, backup.metadata.namespace, wanted.name)
        if body is None:
            raise MissingError(
                "TargetMissing", f"{wanted.kind} {wanted.name} does not exist; create it, or correct spec.targetRef"
            )
        return parse_resource(body, Store) if kind is STORE else parse_resource(body, Outfeed)

    async def _ensure_access(self, backup: ScheduledBackup, target: Store | Outfeed) -> None:
        """Prepare a backup Job's access to the object storage and to the Store or Outfeed that it backs up.

        This checks the storage credentials and the service's access rules, and issues the Job's client certificate.
        """
        await check_storage_secret(self._context.secrets, backup)
        principals = (resource_principal(backup.kind, backup.metadata.name, backup.metadata.namespace),)
        check_granted(target, principals, [METHOD], "the backup")
        await ensure_client_certificate(self._context, backup, ROLE, certificate_secret(backup), principals, [target])

    async def _is_serving(self, target: Store | Outfeed) -> bool:
        """Return whether the Store or Outfeed to be backed up has a ready pod.

        Without this check, a backup Job would use up its retries while the service is starting or restoring its data.
        """
        pods = await self._context.kube.list_all(POD, target.metadata.namespace, f"{UID}={target.metadata.uid}")
        return any(map(is_ready, pods))
