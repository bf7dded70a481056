"""Builds a Compaction run as a single-pod Job in Spark's local mode, for clusters without the Spark operator."""

from forebay.api.v1alpha1 import CompactionSpec
from forebay.common.sizes import MEBIBYTE
from forebay_operator.body import Body
from forebay_operator.compactions.needs import LOCAL, min_overhead, overhead_of
from forebay_operator.resources.body import non_empty, quantity
from forebay_operator.resources.purge import ignore_disruptions
from forebay_operator.resources.spark_pods import DRIVER, run_template
from forebay_operator.resources.spark_run import MAIN_FILE, SparkRun, mebibytes, run_object
from forebay_operator.settings import Settings

SUBMIT = "/opt/spark/bin/spark-submit"
MIN_OVERHEAD = 384 * MEBIBYTE
LOOPBACK = {"spark.driver.bindAddress": "127.0.0.1", "spark.driver.host": "127.0.0.1"}
"""Keeps Spark's unauthenticated ports inside the pod, which holds keys. Local mode needs no others."""


def spark_job(run: SparkRun, settings: Settings) -> Body:
    """Build the single-pod Kubernetes Job for one run of a Compaction.

    Jobs are immutable, so create the result once and never apply it again.
    """
    spec = run.compaction.spec
    template = run_template(run, DRIVER, settings, "spark", resources(spec), command(run))
    template["spec"]["restartPolicy"] = "Never"
    limits = {"backoffLimit": spec.retries, "activeDeadlineSeconds": int(spec.deadline.total_seconds())}
    body = {
        # The operator restarts a continuous run, because a Job counts its failures over its whole lifetime.
        **({"backoffLimit": 0} if spec.is_continuous else limits),
        "ttlSecondsAfterFinished": int(spec.history.keep.total_seconds()),
        "podFailurePolicy": {"rules": [ignore_disruptions()]},
        "template": template,
    }
    return run_object(run, settings, "batch/v1", "Job", body)


def command(run: SparkRun) -> list[str]:
    """Return the spark-submit command line."""
    spec = run.compaction.spec
    configuration = run.configuration({**LOOPBACK, "spark.local.dir": LOCAL})
    options = [word for name, value in configuration.items() for word in ("--conf", f"{name}={value}")]
    local = [
        "--master",
        f"local[{spec.driver.cores}]",
        "--driver-memory",
        mebibytes(spec.driver.memory),
    ]
    return [SUBMIT, *local, *options, MAIN_FILE, *run.arguments]


def resources(spec: CompactionSpec) -> Body:
    """Return the CPU and memory requests and limits of a Spark Job's pod.

    The memory is the driver's Java heap plus an overhead for Python and other memory outside the heap.
    """
    driver = spec.driver
    heap = driver.memory
    memory = quantity(heap + overhead_of(heap, min_overhead(spec) or MIN_OVERHEAD))
    limits = {"memory": memory, **non_empty(cpu=driver.core_limit)}
    return {"requests": {"cpu": driver.core_request, "memory": memory}, "limits": limits}
