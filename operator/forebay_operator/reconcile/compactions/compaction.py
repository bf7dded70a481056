"""Reconciles Compactions: starts runs when they are due, tracks them, and prunes old ones."""

from collections import defaultdict
from collections.abc import Callable, Iterable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field, replace
from datetime import datetime

import structlog

from forebay.api.jobs.spill_threshold import SpillWatch, has_missed_a_service
from forebay.api.spill_usage import combined_usage
from forebay.api.store_names import foreign_namespace
from forebay.api.v1alpha1 import Compaction, CompactionSpec, Engine, Outfeed, Spill, Store, TargetKind
from forebay.api.v1alpha1.status import ArchiveProgress
from forebay_operator.body import Body, identity_of, is_terminating, referenced_namespace
from forebay_operator.compactions import (
    Decision,
    PlanInput,
    Run,
    RunCounts,
    Schedule,
    ScheduleError,
    State,
    Trigger,
    decide,
    newest_first,
    observe_run,
    parse_schedule,
    prunable_runs,
)
from forebay_operator.compactions.continuous import REPORT_TIMEOUT
from forebay_operator.compactions.executors import ExecutorWait
from forebay_operator.compactions.run import parse_time
from forebay_operator.conditions import CompactionProgress, ResourceIssue, compaction_status, is_paused, paused_status
from forebay_operator.errors import ConflictError, MissingError, NameTakenError, ReconcileError
from forebay_operator.kube import KubeClient, kind_of
from forebay_operator.kube.kinds import COMPACTION, OUTFEED, SPILL, STORE, STORE_QUEUE, STORE_USER
from forebay_operator.pods import PodView
from forebay_operator.queue import Depth, Key
from forebay_operator.reconcile.checks import REPORTED_ERRORS, check_allowed, check_ours, parse_resource, to_issue
from forebay_operator.reconcile.compactions.archive_monitor import ArchiveMonitor, ArchiveState, Driver, StoreQueues
from forebay_operator.reconcile.compactions.compaction_access import (
    check_queues,
    check_storage,
    ensure_access,
    ensure_certificate,
)
from forebay_operator.reconcile.compactions.compaction_teams import find_shared_store
from forebay_operator.reconcile.compactions.run_objects import RunObjects, list_run_objects, recorded_runs
from forebay_operator.reconcile.context import ReconcileContext
from forebay_operator.reconcile.refusals import lasting_delay, pod_refusal
from forebay_operator.reconcile.spills.spill_level import reducible_bytes
from forebay_operator.reconcile.spills.spill_purger import DETACHED_AT
from forebay_operator.resources import SparkRun, spark_application, spark_job, spark_policy
from forebay_operator.resources.spark_account import driver_rbac
from forebay_operator.resources.spark_pods import has_credentials
from forebay_operator.settings import Settings
from forebay_operator.workers import Outcome

SpillViews = Callable[[str, str], Sequence[PodView]]
"""A function that takes a Spill's namespace and name.

It returns the latest statuses of the service pods that use that Spill.
"""
TARGET_KINDS = {TargetKind.SPILL: SPILL, TargetKind.OUTFEED: OUTFEED, TargetKind.STORE: STORE}
NEW_IMAGE = "stopped to continue with the new Spark image"
"""The message of a run that was archiving when it was replaced. A restarted operator looks for this text."""

log = structlog.stdlib.get_logger(__name__)


@dataclass(frozen=True)
class CompactionTarget:
    """The Spill, Outfeed or Store that a Compaction's run works on."""

    resource: Spill | Outfeed | Store
    services: Sequence[Mapping[str, str]] = ()
    """The services that keep data in the Spill that the Compaction works on. Empty for a Store or an Outfeed."""
    additional_stores: Sequence[Store] = ()


@dataclass
class ObservedCompaction:
    """The state of a Compaction as of its last reconcile."""

    compaction: Body
    spec: CompactionSpec | None = None
    """The Compaction's spec, or None until it has been validated."""
    runs: list[Run] = field(default_factory=list)
    lingering: bool = False
    waiting: set[str] = field(default_factory=set)
    """The names of the unfinished runs that are still waiting for their Spark driver or first executor."""
    schedule: Schedule | None = None
    until: datetime | None = None
    pod_issue: ResourceIssue | None = None
    issue: ResourceIssue | None = None
    driver: Driver | None = None
    executor_wait: ExecutorWait = field(default_factory=ExecutorWait)
    lost_node: ResourceIssue | None = None
    archive: ArchiveState | None = None
    """The state of the continuous archive, or None for any other kind of Compaction."""
    is_granted: bool = False
    """Whether the target is a Store in another namespace that allows this namespace to use the job's queues."""
    watch: SpillWatch = field(default_factory=SpillWatch)
    other_image: set[str] = field(default_factory=set)
    """The names of the runs whose image is not the operator's current one. Empty if the spec names an image."""

    @property
    def outdated_run(self) -> Run | None:
        """The active run of a continuous archive, if its image is outdated."""
        active = (run for run in self.runs if run.trigger is Trigger.CONTINUOUS and not run.state.is_final)
        return next((run for run in active if run.name in self.other_image), None)

    @property
    def is_archiving(self) -> bool:
        """Whether the running driver of a continuous archive has reported progress."""
        report = self.progress.report
        return bool(report and report.progress and self.driver and report.run == self.driver.run)

    def end(self, run: Run, state: State, message: str, now: datetime) -> None:
        """Record that the operator has ended a run."""
        ended = replace(run, state=state, message=message, ended=now)
        self.runs = [ended if other.name == run.name else other for other in self.runs]

    @property
    def visible_namespace(self) -> str:
        """The namespace of the Compaction's target, or an empty string if the Compaction has no access to it.

        Queue depths are looked up in this namespace, so a Compaction without access does not get to see them.
        """
        target = referenced_namespace(self.compaction, "targetRef")
        return target if self.is_granted or target == self.compaction["metadata"]["namespace"] else ""

    @property
    def progress(self) -> CompactionProgress:
        """The state of the Compaction's runs, from which its status is built."""
        archive = self.archive.progress if self.archive else None
        report = self.archive.report if self.archive and self.driver else None
        return CompactionProgress(
            self.runs, self.schedule, self.until, self.pod_issue, archive, report, self.executor_wait, self.lost_node
        )


class CompactionReconciler:
    """Reconciles Compactions."""

    def __init__(self, context: ReconcileContext, views: SpillViews, queues: StoreQueues) -> None:
        self.states: dict[Key, ObservedCompaction] = {}
        self.counts: defaultdict[Key, RunCounts] = defaultdict(RunCounts)
        self._context = context
        self._views = views
        self._queues = queues
        self.monitor = ArchiveMonitor(queues, context.now)
        self._replacing: set[Key] = set()
        """The archives that were stopped for a new image and do not archive yet. Other outdated ones wait for them."""

    def archives(self) -> dict[Key, ArchiveProgress]:
        """Return the progress of each continuous archive that is not suspended."""
        return {
            key: observed.archive.progress
            for key, observed in self.states.items()
            if observed.archive and observed.spec and not observed.spec.suspend
        }

    async def reconcile(self, key: Key, depth: Depth) -> Outcome:
        """Reconcile one Compaction, which may have been deleted."""
        if depth is Depth.OBSERVE:
            return await self._observe(key)
        body = await self._context.kube.find(COMPACTION, key.namespace, key.name)
        if body is None or is_terminating(body) or is_paused(body):
            self.states.pop(key, None)
            self._replacing.discard(key)
            return await self._absent(key, body)
        self._context.known.add(key)
        observed = ObservedCompaction(body, runs=recorded_runs(body))
        if (previous := self.states.get(key)) and previous.compaction["metadata"]["uid"] == body["metadata"]["uid"]:
            observed.archive, observed.executor_wait = previous.archive, previous.executor_wait
            # Keep the watch only for the same spec: a new one, such as a newer image, may pack what the last run left.
            if previous.compaction["metadata"]["generation"] == body["metadata"]["generation"]:
                observed.watch = previous.watch
        return await self._present(key, observed, depth)

    async def _absent(self, key: Key, body: Body | None) -> Outcome:
        """Handle a Compaction that is deleted or paused.

        For a deleted Compaction, the operator drops its cached state, and Kubernetes deletes the Spark jobs. A paused
        Compaction gets the Paused condition.
        """
        if body is None:
            self._context.forget(key)
            self.counts.pop(key, None)
        elif not is_terminating(body):
            await self._context.statuses.write(body, paused_status(body, self._context.now()))
        return Outcome.OK

    async def _present(self, key: Key, observed: ObservedCompaction, depth: Depth) -> Outcome:
        self.states[key] = observed
        try:
            await self._converge(key, observed, depth)
        except REPORTED_ERRORS as error:
            observed.issue = to_issue(error)
            await self._write_status(observed)
            if isinstance(error, ReconcileError):
                return Outcome.FAULT
            raise
        return Outcome.FAULT if observed.issue else Outcome.OK

    async def _converge(self, key: Key, observed: ObservedCompaction, depth: Depth) -> None:
        context = self._context
        check_allowed(observed.compaction, context.settings)
        compaction = parse_resource(observed.compaction, Compaction)
        context.dependents.depend(key, dependencies(compaction))
        objects = await list_run_objects(context.kube, observed.compaction)
        if compaction.spec.archive:
            objects = objects.without_lost_drivers(context.now())
        observed.runs = objects.runs(observed.runs, context.now())
        observed.lingering = objects.lingering(observed.runs)
        observed.waiting = objects.not_started(observed.runs)
        pending = objects.pending_pods(observed.runs)
        observed.pod_issue = objects.pod_issue(observed.runs) or await lasting_delay(context.kube, pending)
        for job, pods in objects.waiting_jobs(observed.runs):
            observed.pod_issue = await pod_refusal(context.kube, job, pods)
        observed.schedule, observed.until = schedule_in(observed, compaction.spec, context.now())
        observed.spec = compaction.spec
        if foreign_namespace(compaction):
            with suppress(ReconcileError):  # reported below, once the runs that must end have ended
                await find_shared_store(context, compaction)
                observed.is_granted = True
        if namespace := observed.visible_namespace:
            archived = compaction.spec.archived_queues.items()
            context.readers.declare(key, {Key(STORE.kind, namespace, store): queues for store, queues in archived})
        decision = decide(self._plan_input(observed), context.now())
        await self._execute(observed, compaction, decision, objects, depth)
        observed.driver = objects.running_driver(observed.runs)
        if (image := context.settings.spark.image) and not compaction.spec.image:
            observed.other_image = objects.with_other_image(image.name)
        if run := self._run_to_replace(key, observed):
            if observed.is_archiving:
                self._replacing.add(key)
            message = NEW_IMAGE if observed.is_archiving else "stopped to try the new Spark image"
            observed.end(run, State.CANCELLED, message, context.now())
            observed.driver = None
        observed.executor_wait = objects.executor_wait(observed.driver, observed.executor_wait, context.now())
        observed.lost_node = objects.lost_node(observed.runs, context.now(), waits_for_ended=True)
        await self._write_status(observed)
        await self._prune(observed, objects)

    def _run_to_replace(self, key: Key, observed: ObservedCompaction) -> Run | None:
        """Return the run of a continuous archive that must now stop, because its image is outdated.

        A run that archives waits for its turn, and one that is stuck does not. While the Compaction has an issue, its
        run continues, because no other could start.
        """
        if observed.issue or observed.archive is None:
            return None
        if observed.is_archiving:
            return None if self._replacing - {key} else observed.outdated_run
        report = observed.progress.report
        is_silent = report is not None and self._context.now() >= report.answered + REPORT_TIMEOUT
        return observed.outdated_run if observed.driver is None or is_silent else None

    def _note_replacement(self, key: Key, observed: ObservedCompaction) -> str:
        """Record whether other archives must wait for this one. Return what this one waits for, if anything."""
        spec = observed.spec
        if not spec or not spec.is_continuous or spec.suspend or spec.image or observed.is_archiving:
            self._replacing.discard(key)
        elif any(run.message == NEW_IMAGE for run in newest_first(observed.runs)[:2]):
            self._replacing.add(key)
        if not (observed.outdated_run and (other := next(iter(self._replacing - {key}), None))):
            return ""
        subject = f"Compaction {other.name}" if other.namespace == key.namespace else "one in another namespace"
        return f"this archive gets the new Spark image once {subject} archives with it"

    async def _execute(
        self,
        observed: ObservedCompaction,
        compaction: Compaction,
        decision: Decision,
        objects: RunObjects,
        depth: Depth,
    ) -> None:
        """Mark a Compaction's runs as ended, and start a new run, as `decision` specifies.

        If the new run cannot start, its scheduled time is not marked as processed, so the run remains due.
        """
        for run, state, message in decision.ends:
            observed.end(run, state, message, self._context.now())
        try:
            check_engine(compaction, self._context.settings, has_spark_operator=objects.has_spark_operator)
            target = await find_target(self._context, compaction)
            if isinstance(target.resource, Store):
                stores = [target.resource, *target.additional_stores]
                await check_queues(self._context, compaction, stores, self._queues)
            authorities = await check_storage(self._context, compaction)
            if not isinstance(target.resource, Spill):
                await ensure_access(self._context, compaction, [target.resource, *target.additional_stores])
            await self._ensure_policy(compaction, depth)
            for body in driver_rbac(compaction, self._context.settings):
                await self._context.objects.ensure(body, depth)
            if decision.start:
                new_run = SparkRun(
                    compaction,
                    target.resource,
                    target.services,
                    *decision.start,
                    target.additional_stores,
                    authorities,
                    decision.pack_only,
                )
                observed.runs.append(await self._start(new_run))
                observed.watch.run_started()
        except ReconcileError as error:
            observed.issue = to_issue(error)
            if compaction.spec.is_continuous and any(not run.state.is_final for run in observed.runs):
                # The job keeps archiving its other queues, so its certificate must not expire.
                with suppress(ReconcileError):
                    names = compaction.spec.archived_queues
                    stores = await find_stores(self._context.kube, compaction.metadata.namespace, names)
                    await ensure_certificate(self._context, compaction, stores)
            return
        observed.until = decision.until

    async def _ensure_policy(self, compaction: Compaction, depth: Depth) -> None:
        try:
            await self._context.objects.ensure(spark_policy(compaction, self._context.settings), depth)
        except NameTakenError:
            # A user's own policy may have this name. Only runs with credentials depend on the operator's.
            if has_credentials(compaction.spec):
                raise

    async def _start(self, run: SparkRun) -> Run:
        """Create the Job or SparkApplication for a Compaction run.

        If an interrupted reconcile has already created it, use the existing object.
        """
        compaction = run.compaction
        build = spark_application if compaction.spec.engine is Engine.SPARK_APPLICATION else spark_job
        body = build(run, self._context.settings)
        try:
            created = await self._context.kube.create(body)
            log.info("run started", run=run.name, trigger=run.trigger.value)
        except ConflictError:
            found = await self._context.kube.find(kind_of(body), compaction.metadata.namespace, run.name)
            if found is None:
                raise
            check_ours(found, body)
            created = found
        return observe_run(created, (), None, self._context.now())

    async def _prune(self, observed: ObservedCompaction, objects: RunObjects) -> None:
        """Delete the Jobs and SparkApplications of old runs, and of runs that the operator has decided to stop.

        Call this after their results are saved in the Compaction's status.
        """
        if observed.spec is None:
            return
        for body in objects.to_delete(observed.runs, prunable_runs(observed.spec, observed.runs)):
            await self._context.kube.delete(body, "Background")

    async def _observe(self, key: Key) -> Outcome:
        """Check a Compaction against its cached state.

        If a run has to be started, skipped or stopped, queue a full reconcile. Otherwise, only update the status. While
        the Compaction has a known problem, only stopping a run causes a reconcile.
        """
        observed = self.states.get(key)
        if observed is None or observed.spec is None:
            return Outcome.OK
        inputs = self._plan_input(observed)
        decision = decide(inputs, self._context.now())
        is_blocked = observed.issue is not None and not decision.ends
        if (decision.acts(inputs) and not is_blocked) or self._run_to_replace(key, observed):
            # Queue a full reconcile, so that a failure is retried as one.
            self._context.put(key, Depth.RECONCILE, 0.0)
        else:
            await self._write_status(observed)
        return Outcome.FAULT if observed.issue else Outcome.OK

    def _plan_input(self, observed: ObservedCompaction) -> PlanInput:
        spec, metadata = observed.spec, observed.compaction["metadata"]
        assert spec is not None  # noqa: S101 callers have checked
        levels = self._levels(observed, spec) if spec.threshold else (0, 0)
        until = observed.until or self._context.now()
        generation = metadata["generation"]
        return PlanInput(
            spec,
            generation,
            observed.runs,
            observed.lingering,
            observed.schedule,
            until,
            *levels,
            observed.waiting,
            observed.watch.needs_packing(spec.threshold.size if spec.threshold else None),
        )

    def _spill_level(self, observed: ObservedCompaction, spec: CompactionSpec) -> int:
        """Return the size in bytes of the largest Spill backlog that the Compaction could shrink.

        Durable subscriptions do not count. This size is compared with `spec.threshold`. The Spill's current memory
        usage is recorded in `observed.watch`.
        """
        views = self._views(observed.visible_namespace, spec.target_ref.name)
        observed.watch.observe(combined_usage(view.spill_usage for view in views))
        last = next(iter(newest_first(observed.runs)), None)
        if last and last.state.is_final and (last.state is not State.SUCCEEDED or has_missed_a_service(last.figures)):
            observed.watch.run_failed()
        size = spec.threshold.size if spec.threshold else None
        return reducible_bytes(views, spec.limits, has_new_entries=observed.watch.has_new_entries(size or 0))

    def _levels(self, observed: ObservedCompaction, spec: CompactionSpec) -> tuple[int, int]:
        """Return the backlog's size in bytes and in messages, to compare with a Compaction's `spec.threshold`.

        For an archive job, these are the maximums over its queues. For a Spill, the message count is 0.
        """
        if spec.archive is None:
            return self._spill_level(observed, spec), 0
        queues = [
            queue
            for store, names in spec.archived_queues.items()
            for queue in self._queues(observed.visible_namespace, store)
            if queue.name in names
        ]
        return max((queue.ready_bytes for queue in queues), default=0), max((q.ready for q in queues), default=0)

    async def _write_status(self, observed: ObservedCompaction) -> None:
        if observed.spec and observed.spec.is_continuous:
            observed.archive = await self.monitor.poll(
                observed.compaction, observed.spec, observed.visible_namespace, observed.driver, observed.archive
            )
        elif observed.spec:
            observed.archive = None
        key = Key(*identity_of(observed.compaction))
        progress = replace(observed.progress, image_wait=self._note_replacement(key, observed))
        status = compaction_status(observed.compaction, observed.spec, progress, self._context.now(), observed.issue)
        before = recorded_runs(observed.compaction)
        await self._context.statuses.write(observed.compaction, status)
        # If the write failed, a later reconcile records and counts the run.
        self.counts[key].note(before, recorded_runs(observed.compaction))


def dependencies(compaction: Compaction) -> list[Key]:
    """Return the resources that a Compaction depends on: its target, its user, and the Stores and queues to archive."""
    namespace = compaction.metadata.namespace
    target = compaction.spec.target_ref
    keys = [Key(target.kind.value, compaction.target_namespace, target.name)]
    if user := compaction.spec.user_ref:
        keys.append(Key(STORE_USER.kind, namespace, user.name))
    for store, queues in compaction.spec.archived_queues.items():
        keys += [Key(STORE.kind, namespace, store), *(Key(STORE_QUEUE.kind, namespace, name) for name in queues)]
    return keys


def schedule_in(
    observed: ObservedCompaction, spec: CompactionSpec, now: datetime
) -> tuple[Schedule | None, datetime | None]:
    """Return a Compaction's cron schedule, and the time after which scheduled runs are still to be started.

    For a new Compaction, that time is its creation. For a schedule that was just changed or resumed, it is now. Both
    results are None if there is no active schedule. Raises `ReconcileError` if the schedule is invalid.
    """
    if spec.schedule is None or spec.suspend:
        return None, None
    try:
        schedule = parse_schedule(spec.schedule, spec.time_zone)
    except ScheduleError as error:
        raise ReconcileError("Invalid", str(error)) from error
    status = observed.compaction.get("status", {})
    if not status.get("observedGeneration"):
        until = parse_time(observed.compaction["metadata"]["creationTimestamp"])
    else:
        until = parse_time(status["scheduledUntil"]) if status.get("schedule") == schedule.text else now
    # A reconcile may have been interrupted after it started a run.
    return schedule, max([until, *due_times(observed.runs)])


def due_times(runs: Sequence[Run]) -> list[datetime]:
    """Return the scheduled times for which runs exist."""
    return [run.due for run in runs if run.trigger is Trigger.SCHEDULE]


async def find_target(context: ReconcileContext, compaction: Compaction) -> CompactionTarget:
    """Return the Spill, Outfeed or Store that a Compaction works on.

    Raises `ReconcileError` if it does not exist, or if it is a Spill that no service uses.
    """
    if foreign_namespace(compaction):
        return CompactionTarget(await find_shared_store(context, compaction))
    kube = context.kube
    wanted, namespace = compaction.spec.target_ref, compaction.metadata.namespace
    kind = TARGET_KINDS[wanted.kind]
    body = await kube.find(kind, namespace, wanted.name)
    if body is None:
        raise MissingError(
            "TargetMissing", f"{wanted.kind} {wanted.name} does not exist; create it, or correct spec.targetRef"
        )
    if kind is OUTFEED:
        return CompactionTarget(parse_resource(body, Outfeed))
    if kind is STORE:
        others = list(compaction.spec.archived_queues)[1:]
        stores = await find_stores(kube, namespace, others)
        if absent := set(others) - {store.metadata.name for store in stores}:
            remedy = "create it, or correct spec.archive.additionalStores"
            raise MissingError("TargetMissing", f"Store {min(absent)} does not exist; {remedy}")
        return CompactionTarget(parse_resource(body, Store), additional_stores=stores)
    services = [entry for entry in body.get("status", {}).get("services", []) if DETACHED_AT not in entry]
    if not services:
        raise ReconcileError("TargetUnused", f"no service uses the Spill {wanted.name} yet; runs start when one does")
    return CompactionTarget(parse_resource(body, Spill), services)


async def find_stores(kube: KubeClient, namespace: str, names: Iterable[str]) -> list[Store]:
    """Return the named Stores, skipping any that do not exist."""
    bodies = [await kube.find(STORE, namespace, name) for name in names]
    return [parse_resource(body, Store) for body in bodies if body]


def check_engine(compaction: Compaction, settings: Settings, *, has_spark_operator: bool) -> None:
    """Raise `ReconcileError` if the Spark image or the Spark operator is missing."""
    spec = compaction.spec
    if not spec.image and settings.spark.image is None:
        raise ReconcileError(
            "SparkImageMissing", "no Spark image is configured; set the chart value spark.image, or spec.image"
        )
    if spec.engine is Engine.SPARK_APPLICATION and not has_spark_operator:
        remedy = "install the Kubeflow Spark operator, or set spec.engine to Job"
        raise ReconcileError("SparkOperatorMissing", f"the SparkApplication CRD is not installed; {remedy}")
