"""Reads the Jobs, SparkApplications and pods of a Compaction's runs."""

from collections.abc import Sequence
from dataclasses import dataclass, replace
from datetime import datetime

from forebay_operator.body import Body, is_terminating, name_of
from forebay_operator.compactions import Run, State, Trigger, finalize_deleted, must_be_deleted, observe_run
from forebay_operator.compactions.containers import FINAL_PHASES, failed_attempts, is_held_by_sidecar, pod_phase
from forebay_operator.compactions.executors import ExecutorWait
from forebay_operator.compactions.lost_pods import is_lost, silent_node
from forebay_operator.compactions.run import IMAGE
from forebay_operator.conditions import ResourceIssue, diagnose_pod
from forebay_operator.conditions.lost_nodes import lost_node_issue
from forebay_operator.errors import NotFoundError
from forebay_operator.kube import KubeClient
from forebay_operator.kube.kinds import JOB, POD, SPARK_APPLICATION
from forebay_operator.reconcile.compactions.archive_monitor import Driver
from forebay_operator.resources.labels import UID
from forebay_operator.resources.spark_pods import COMPONENT, DRIVER
from forebay_operator.resources.spark_run import RUN

WAITING_STATES = (State.PENDING, State.STARTING, State.SUBMISSION_FAILED)
DYNAMIC_ALLOCATION = "spark.dynamicAllocation.enabled"


@dataclass(frozen=True)
class RunObjects:
    """The Kubernetes objects of a Compaction's runs."""

    objects: Sequence[Body]
    """The SparkApplications and Jobs of the runs."""
    pods: Sequence[Body]
    """Driver and executor pods, oldest first."""
    has_spark_operator: bool
    """Whether the SparkApplication CRD is installed."""
    lost: Sequence[Body] = ()
    """The Spark driver pods whose node has been unreachable for too long.

    They are left out of `pods`, so that they do not block a new run.
    """

    def without_lost_drivers(self, now: datetime) -> RunObjects:
        """Return a copy in which unfinished Spark driver pods on lost nodes are moved from `pods` to `lost`.

        A new run can then start while such a driver may still be running on its unreachable node. Use this only for a
        job that locks out its earlier runs when it starts.
        """
        lost = [pod for pod in self.pods if is_driver(pod) and pod_phase(pod) not in FINAL_PHASES and is_lost(pod, now)]
        return replace(self, pods=[pod for pod in self.pods if pod not in lost], lost=lost)

    def runs(self, known: Sequence[Run], now: datetime) -> list[Run]:
        """Return all runs, merging the live objects with the `known` runs from the status."""
        before = {run.name: run for run in known}
        found = {
            name_of(body): observe_run(body, self._drivers(body), before.get(name_of(body)), now)
            for body in self.objects
        }
        deleted = [finalize_deleted(run, now) for run in known if run.name not in found]
        for pod in self.lost:
            run = found.get(run_name(pod))
            # A continuous run has no deadline, and neither a Job nor the Spark operator replaces such a pod.
            if run and run.trigger is Trigger.CONTINUOUS and not run.state.is_final:
                message = f"its node {silent_node(pod, now)} was lost"
                found[run.name] = replace(run, state=State.CANCELLED, ended=now, message=message)
        return [*found.values(), *deleted]

    def lingering(self, runs: Sequence[Run]) -> bool:
        """Return whether a Spark driver pod is still active although its Compaction run is recorded as finished."""
        active = {run.name for run in runs if not run.state.is_final}
        return any(
            run_name(pod) not in active for pod in self.pods if is_driver(pod) and pod_phase(pod) not in FINAL_PHASES
        )

    def not_started(self, runs: Sequence[Run]) -> set[str]:
        """Return the names of the unfinished runs that have not begun their work.

        Such a run is in its first attempt, and is waiting for its Spark driver or its first executor.
        """
        first_attempts = (run for run in runs if not run.state.is_final and run.attempts <= 1)
        return {run.name for run in first_attempts if self._is_waiting(run)}

    def with_other_image(self, image: str) -> set[str]:
        """Return the names of the runs that were created with an image other than `image`."""
        return {name_of(body) for body in self.objects if _image(body) != image}

    def pod_issue(self, runs: Sequence[Run]) -> ResourceIssue | None:
        """Return the problem that keeps a pod of an active run from starting, if any."""
        return next(filter(None, map(diagnose_pod, self.pending_pods(runs))), None)

    def lost_node(self, runs: Sequence[Run], now: datetime, *, waits_for_ended: bool) -> ResourceIssue | None:
        """Return a problem to report if a run is blocked by a Spark driver pod on an unreachable node.

        Executor pods are ignored, because Spark replaces them itself. If `waits_for_ended` is True, the drivers of runs
        that have already ended count too, because the next run waits for them to exit.
        """
        active = {run.name for run in runs if not run.state.is_final}
        pods = [pod for pod in self.pods if waits_for_ended or run_name(pod) in active]
        pods += [pod for pod in self.lost if run_name(pod) in active]
        return lost_node_issue([pod for pod in pods if is_driver(pod) and not is_held_by_sidecar(pod)], now)

    def pending_pods(self, runs: Sequence[Run]) -> list[Body]:
        """Return the pods in the Pending phase that belong to unfinished runs."""
        active = {run.name for run in runs if not run.state.is_final}
        return [pod for pod in self.pods if pod_phase(pod) == "Pending" and run_name(pod) in active]

    def waiting_jobs(self, runs: Sequence[Run]) -> list[tuple[Body, list[Body]]]:
        """Return the Jobs of unfinished runs that are waiting for a new pod.

        Each Job is paired with the list of its failed pods, which may be empty.
        """
        active = {run.name for run in runs if not run.state.is_final} - set(map(run_name, self.lost))
        jobs = ((job, self._drivers(job)) for job in self.objects if job["kind"] == JOB.kind and name_of(job) in active)
        return [(job, pods) for job, pods in jobs if all(pod_phase(pod) == "Failed" for pod in pods)]

    def running_driver(self, runs: Sequence[Run]) -> Driver | None:
        """Return the newest running driver of an active run, if any."""
        active = {run.name for run in runs if not run.state.is_final}
        for pod in reversed(self.pods):
            is_running = is_driver(pod) and run_name(pod) in active and pod_phase(pod) == "Running"
            if is_running and (ip := pod["status"].get("podIP")):
                return Driver(run_name(pod), ip)
        return None

    def executor_wait(self, driver: Driver | None, before: ExecutorWait, now: datetime) -> ExecutorWait:
        """Return how long the running driver has been without executors. The driver of a Job needs no executors."""
        if driver is None:
            return ExecutorWait()
        specs = (body["spec"] for body in self.objects if body["kind"] != JOB.kind and name_of(body) == driver.run)
        is_static = any(spec.get("sparkConf", {}).get(DYNAMIC_ALLOCATION, "").lower() != "true" for spec in specs)
        pods = (pod for pod in self.pods if run_name(pod) == driver.run and pod_phase(pod) not in FINAL_PHASES)
        executors = [pod for pod in pods if not is_driver(pod)]
        return before.updated(executors, now, is_static=is_static)

    def to_delete(self, known: Sequence[Run], prunable: Sequence[Run]) -> list[Body]:
        """Return the Jobs, SparkApplications and pods to delete.

        The objects belong to the old runs in `prunable`, or are still active although their run has ended. The pods are
        those that only a sidecar keeps running.
        """
        records = {run.name: run for run in known}
        names = {run.name for run in prunable}
        found = []
        for body in self.objects:
            run, drivers = records.get(name_of(body)), self._drivers(body)
            if name_of(body) in names or must_be_deleted(body, run):
                found.append(body)
            elif body["kind"] == JOB.kind:
                found += failed_attempts(drivers)
            elif run and run.state.is_final:  # Until then, the Spark operator would take the driver for lost.
                found += [pod for pod in drivers if is_held_by_sidecar(pod) and not is_terminating(pod)]
        return found

    def _is_waiting(self, run: Run) -> bool:
        pods = [pod for pod in self.pods if run_name(pod) == run.name]
        if executors := [pod for pod in pods if not is_driver(pod)]:
            return all(pod_phase(pod) == "Pending" for pod in executors)
        # The run's state lags behind its driver pod, so check the pods too.
        return run.state in WAITING_STATES and all(pod_phase(pod) == "Pending" for pod in pods)

    def _drivers(self, body: Body) -> list[Body]:
        return [pod for pod in self.pods if is_driver(pod) and run_name(pod) == name_of(body)]


async def list_run_objects(kube: KubeClient, compaction: Body) -> RunObjects:
    """List a Compaction's run objects and pods."""
    metadata = compaction["metadata"]
    labels = f"{UID}={metadata['uid']}"
    jobs = await kube.list_all(JOB, metadata["namespace"], labels)
    try:
        applications, has_spark_operator = await kube.list_all(SPARK_APPLICATION, metadata["namespace"], labels), True
    except NotFoundError:
        applications, has_spark_operator = [], False
    pods = await kube.list_all(POD, metadata["namespace"], labels)
    pods.sort(key=lambda pod: str(pod["metadata"].get("creationTimestamp", "")))
    return RunObjects([*applications, *jobs], pods, has_spark_operator)


def recorded_runs(compaction: Body) -> list[Run]:
    """Return the runs recorded in a Compaction's status."""
    status = compaction.get("status", {})
    bodies = [*filter(None, [status.get("lastRun")]), *status.get("earlierRuns", [])]
    return [Run.from_status(body) for body in bodies]


def _image(body: Body) -> str:
    spec = body["spec"]
    stated = spec["template"]["spec"]["containers"][0] if body["kind"] == JOB.kind else spec
    return str(body["metadata"].get("annotations", {}).get(IMAGE, stated.get("image")))


def run_name(pod: Body) -> str:
    """Return the name of the run that a pod belongs to."""
    return str(pod["metadata"]["labels"].get(RUN, ""))


def is_driver(pod: Body) -> bool:
    """Return whether a pod is a Spark driver."""
    return bool(pod["metadata"]["labels"].get(COMPONENT) == DRIVER)
