"""The operator's Prometheus metrics."""

from collections.abc import Callable, Container, Iterator, Mapping

from prometheus_client import CollectorRegistry, Counter, Histogram
from prometheus_client.core import CounterMetricFamily, GaugeMetricFamily, Metric
from prometheus_client.registry import Collector

from forebay.api.jobs.archive_job import archive_metrics
from forebay.api.jobs.stored_bytes import stored_bytes_by_backlog, total_stored_bytes
from forebay.api.v1alpha1.status import ArchiveProgress
from forebay_operator.body import Body, identity_of, is_terminating
from forebay_operator.compactions import RunCounts, State
from forebay_operator.compactions.backups import BackupHealth
from forebay_operator.compactions.run import parse_time
from forebay_operator.conditions import is_paused
from forebay_operator.crd_check import CrdCheck
from forebay_operator.kube import KubeClient
from forebay_operator.kube.kinds import ANNOUNCER, CONDUIT_NODE, OUTFEED, ROUTER, SHOVEL, SPILL, STORE
from forebay_operator.kube.secret_watch import SecretWatch
from forebay_operator.namespaces import NamespaceAccess
from forebay_operator.queue import Key, WorkQueue

SECONDS = (0.01, 0.05, 0.1, 0.25, 0.5, 1.0, 2.5, 5.0, 10.0, 30.0, 60.0)
SERVER_KINDS = {kind.kind for kind in (ANNOUNCER, CONDUIT_NODE, OUTFEED, ROUTER, SHOVEL, SPILL, STORE)}


class Metrics:
    """Reconcile counts and durations."""

    def __init__(self, registry: CollectorRegistry) -> None:
        self.registry = registry
        self.reconciles = Counter(
            "forebay_operator_reconciles",
            "Reconciles by resource kind and outcome: ok, fault (reported in a condition) or error (retried).",
            ("kind", "outcome"),
            registry=registry,
        )
        self.seconds = Histogram(
            "forebay_operator_reconcile_seconds",
            "Duration of a reconcile.",
            ("kind",),
            buckets=SECONDS,
            registry=registry,
        )


class QueueCollector(Collector):
    """Collects the work queue's length and age, and the API request counts."""

    def __init__(self, queue: WorkQueue, kube: KubeClient) -> None:
        self._queue = queue
        self._kube = kube

    def collect(self) -> Iterator[Metric]:
        """Yield the Prometheus metrics for the work queue's length and delay, and for API server requests."""
        length = GaugeMetricFamily("forebay_operator_queue_length", "Resources waiting to be reconciled.")
        length.add_metric((), len(self._queue))
        yield length
        age = GaugeMetricFamily(
            "forebay_operator_queue_age_seconds",
            "Seconds by which the longest-waiting resource is overdue.",
            labels=("kind",),
        )
        for kind, seconds in self._queue.ages():
            age.add_metric((kind,), seconds)
        yield age
        requests = CounterMetricFamily(
            "forebay_operator_api_requests", "Requests to the API server.", labels=("verb", "resource")
        )
        for (verb, resource), count in self._kube.requests.items():
            requests.add_metric((verb, resource), count)
        yield requests


class NamespaceCollector(Collector):
    """A Prometheus collector that reports whether the operator can access each configured namespace."""

    def __init__(self, access: NamespaceAccess) -> None:
        self._access = access

    def collect(self) -> Iterator[Metric]:
        """Yield a gauge that is 1 for each configured namespace that the operator cannot access, and 0 for the rest."""
        denied = GaugeMetricFamily(
            "forebay_operator_namespace_denied",
            "1 while a configured namespace is not reconciled because it or the operator's Role in it is missing.",
            # Prometheus sets the label `namespace` to that of the operator's pod.
            labels=("watched_namespace",),
        )
        for namespace in self._access.accessible:
            denied.add_metric((namespace,), 0)
        for namespace in self._access.denied:
            denied.add_metric((namespace,), 1)
        yield denied


class SecretWatchCollector(Collector):
    """A Prometheus collector that reports the namespaces in which Secrets are polled because their watch is down."""

    def __init__(self, watch: SecretWatch) -> None:
        self._watch = watch

    def collect(self) -> Iterator[Metric]:
        """Yield a gauge that is 1 for a namespace while its Secrets are polled, and 0 while they are watched."""
        family = GaugeMetricFamily(
            "forebay_operator_secrets_polled",
            "1 while the Secrets of a namespace are polled, because their watch is refused or interrupted.",
            labels=("watched_namespace",),
        )
        for namespace, is_polled in self._watch.polled.items():
            family.add_metric((namespace or "*",), is_polled)
        yield family


class CrdCollector(Collector):
    """Collects the number of outdated CRDs."""

    def __init__(self, check: CrdCheck) -> None:
        self._check = check

    def collect(self) -> Iterator[Metric]:
        """Yield a gauge with the number of installed CRDs that are older than the operator."""
        description = "CRDs that are from an earlier release than the operator."
        yield GaugeMetricFamily("forebay_operator_outdated_crds", description, value=len(self._check.outdated))


class ReadinessCollector(Collector):
    """A Prometheus collector that reports whether each service and Spill resource is Ready.

    The operator exports this, because a pod that never starts cannot export metrics of its own.
    """

    def __init__(self, known: Container[Key]) -> None:
        """Create the collector.

        It reports only the resources in `known`, which are those that the operator still tracks. Watch events alone are
        not enough, because an interrupted watch can miss a deletion.
        """
        self._known = known
        self._ready: dict[Key, bool] = {}

    def handle_event(self, body: Body, *, deleted: bool) -> None:
        """Update the recorded readiness of a service or Spill from a Kubernetes watch event."""
        if body["kind"] not in SERVER_KINDS:
            return
        key = Key(*identity_of(body))
        conditions = body.get("status", {}).get("conditions", ())
        ready: Body = next((entry for entry in conditions if entry["type"] == "Ready"), {})
        if deleted or is_terminating(body) or is_paused(body) or ready.get("reason") == "Unused":
            self._ready.pop(key, None)
        else:
            self._ready[key] = ready.get("status") == "True"

    def collect(self) -> Iterator[Metric]:
        """Yield a gauge that is 1 for each service or Spill that is Ready, and 0 for each that is not.

        Resources that are paused or being deleted, and unused external Spills, are left out.
        """
        family = GaugeMetricFamily(
            "forebay_operator_resource_ready",
            "1 if a service or Spill is Ready. Paused resources and unused external Spills are left out.",
            labels=("kind", "resource"),
        )
        for key, ready in self._ready.items():
            if key in self._known:
                family.add_metric((key.kind, f"{key.namespace}/{key.name}"), ready)
        yield family


class RunCollector(Collector):
    """A Prometheus collector that reports the results of each Compaction's Spark jobs."""

    def __init__(self, counts: Mapping[Key, RunCounts]) -> None:
        self._counts = counts

    def collect(self) -> Iterator[Metric]:
        """Yield each Compaction's Prometheus metrics: finished runs, time of the last success, and backlog sizes."""
        runs = CounterMetricFamily(
            "forebay_operator_compaction_runs",
            "Finished runs of a Compaction, by final state.",
            labels=("compaction", "state"),
        )
        success = GaugeMetricFamily(
            "forebay_operator_compaction_last_success_timestamp_seconds",
            "Time at which the last successful run of a Compaction finished.",
            labels=("compaction",),
        )
        for key, counts in self._counts.items():
            # Prometheus sets the label `namespace` to that of the operator's pod.
            name = f"{key.namespace}/{key.name}"
            for state in filter(lambda state: state.is_final, State):
                runs.add_metric((name, state.value), counts.ended[state])
            if counts.last_success:
                success.add_metric((name,), counts.last_success.timestamp())
        yield runs
        yield success
        yield from self._stored_bytes()

    def _stored_bytes(self) -> Iterator[Metric]:
        total = GaugeMetricFamily(
            "forebay_operator_compaction_stored_bytes",
            "Size in Redis of all backlogs, before and after the last run of compact-spill.",
            labels=("compaction", "stage"),
        )
        by_backlog = GaugeMetricFamily(
            "forebay_operator_compaction_backlog_stored_bytes",
            "Size in Redis of each of the largest backlogs, before and after the last run of compact-spill.",
            labels=("compaction", "backlog", "stage"),
        )
        for key, counts in self._counts.items():
            name = f"{key.namespace}/{key.name}"
            if size := total_stored_bytes(counts.figures):
                total.add_metric((name, "before"), size.before)
                total.add_metric((name, "after"), size.after)
            for backlog, size in stored_bytes_by_backlog(counts.figures).items():
                by_backlog.add_metric((name, backlog, "before"), size.before)
                by_backlog.add_metric((name, backlog, "after"), size.after)
        yield total
        yield by_backlog


class ArchiveCollector(Collector):
    """Collects the progress of continuous archives."""

    def __init__(self, archives: Callable[[], Mapping[Key, ArchiveProgress]]) -> None:
        self._archives = archives

    def collect(self) -> Iterator[Metric]:
        """Yield the Prometheus metrics of each continuous archive job, such as its lag and its row count."""
        archives = {(f"{key.namespace}/{key.name}",): progress for key, progress in self._archives().items()}
        return archive_metrics("forebay_operator_archive", ("compaction",), archives)


class BackupCollector(Collector):
    """A Prometheus collector that reports whether each ScheduledBackup is overdue, and when it last succeeded."""

    def __init__(self, backups: Callable[[], Mapping[Key, BackupHealth]]) -> None:
        self._backups = backups

    def collect(self) -> Iterator[Metric]:
        """Yield two gauges about ScheduledBackups.

        They show whether each one is overdue, and when its latest verified backup started, if it has one.
        """
        overdue = GaugeMetricFamily(
            "forebay_operator_backup_overdue",
            "1 if no backup has succeeded within spec.deadline of its scheduled time.",
            labels=("backup",),
        )
        success = GaugeMetricFamily(
            "forebay_operator_backup_last_success_timestamp_seconds",
            "Time at which the latest verified backup started.",
            labels=("backup",),
        )
        for key, health in self._backups().items():
            name = f"{key.namespace}/{key.name}"
            overdue.add_metric((name,), int(health.overdue))
            if health.last:
                success.add_metric((name,), parse_time(health.last.time).timestamp())
        yield overdue
        yield success
