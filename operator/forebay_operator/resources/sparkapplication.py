"""Builds a Compaction run as a SparkApplication for the Kubeflow Spark operator."""

from forebay.api.v1alpha1 import CompactionSpec, Job, SparkDriver, SparkExecutor, Store
from forebay.common.sizes import MEBIBYTE
from forebay_operator.body import Body
from forebay_operator.compactions.needs import min_overhead, overhead_of
from forebay_operator.resources.body import non_empty, quantity
from forebay_operator.resources.probes import probe
from forebay_operator.resources.spark_account import driver_account
from forebay_operator.resources.spark_pods import DRIVER, EXECUTOR, run_template
from forebay_operator.resources.spark_ports import BLOCK_MANAGER, BLOCK_MANAGER_PORT, block_manager_port
from forebay_operator.resources.spark_run import MAIN_FILE, SparkRun, mebibytes, run_image, run_object
from forebay_operator.settings import Settings, pods_use_ipv6

API_VERSION, KIND = "sparkoperator.k8s.io/v1beta2", "SparkApplication"
CONFIGURATION = {
    # Otherwise submission creates a NetworkPolicy, which the Spark operator may not be permitted to do.
    "spark.kubernetes.driver.pod.excludedFeatureSteps": (
        "org.apache.spark.deploy.k8s.features.NetworkPolicyFeatureStep"
    ),
    # A driver may only create and delete pods, so it must not manage claims, Services or ConfigMaps.
    "spark.kubernetes.driver.ownPersistentVolumeClaim": "false",
    "spark.kubernetes.driver.service.deleteOnTermination": "false",
    "spark.kubernetes.executor.disableConfigMap": "true",
    BLOCK_MANAGER: BLOCK_MANAGER_PORT,
    # The driver sends storage keys to its executors. Spark generates a secret for each run.
    "spark.authenticate": "true",
    "spark.network.crypto.enabled": "true",
}
GCM = {"spark.network.crypto.cipher": "AES/GCM/NoPadding", "spark.network.crypto.authEngineVersion": "2"}
"""Encryption that also detects changed traffic. Before `GCM_SINCE`, Spark may lose messages with it (SPARK-56227)."""
GCM_SINCE = (4, 3)
IPV6 = {"spark.kubernetes.driver.service.ipFamilies": "IPv6"}
"""The Spark setting for IPv6 clusters.

A driver listens only on its pod's first address, but Spark asks for an IPv4 Service by default.
"""
OVERHEAD_RULES = frozenset(
    {"spark.driver.minMemoryOverhead", "spark.driver.memoryOverheadFactor", "spark.kubernetes.memoryOverheadFactor"}
)
"""The Spark properties with which a user can control the driver's memory overhead.

If the user sets one of them, the operator does not set a fixed overhead, which would take precedence.
"""
SMALL_HEAP = 512 * MEBIBYTE
SMALL_DRIVER_OVERHEAD = 512 * MEBIBYTE
SMALL_MESSAGE_LIMIT = 16 * MEBIBYTE
RETRY_SECONDS = 30
SUBMISSION_RETRIES, SUBMISSION_RETRY_SECONDS = 3, 20
"""The number of retries for creating the driver, and the seconds between them.

Creation fails, for example, while the Spark operator itself is starting.
"""


def spark_application(run: SparkRun, settings: Settings) -> Body:
    """Build a run's SparkApplication. Create it, never re-apply it: any change restarts the run.

    Pods are configured through templates that Spark reads itself, so the Spark operator's webhook is not required.
    """
    spec, spark = run.compaction.spec, settings.spark
    pull = spark.image
    body = {
        "type": "Python",
        "pythonVersion": "3",
        "mode": "cluster",
        "image": run_image(run, settings),
        **non_empty(
            imagePullPolicy=pull.pull_policy if pull else "", imagePullSecrets=list(pull.pull_secrets) if pull else []
        ),
        "sparkVersion": spec.spark_version or spark.version,
        "mainApplicationFile": MAIN_FILE,
        "arguments": run.arguments,
        "sparkConf": run.configuration(_configuration(run, settings)),
        "restartPolicy": _restart_policy(spec),
        "timeToLiveSeconds": int(spec.history.keep.total_seconds()),
        "driver": {
            **_size(run, spec.driver),
            "serviceAccount": (spec.pod and spec.pod.service_account_name) or driver_account(run.compaction, settings),
            # The driver needs a token to create executors.
            "template": _template(run, DRIVER, settings, has_token=True),
        },
        "executor": {
            **_size(run, spec.executor),
            "instances": spec.executor.instances,
            "template": _template(run, EXECUTOR, settings, has_token=False),
        },
    }
    return run_object(run, settings, API_VERSION, KIND, body)


def _configuration(run: SparkRun, settings: Settings) -> dict[str, str]:
    spec = run.compaction.spec
    configuration = CONFIGURATION | (IPV6 if pods_use_ipv6() else {})
    # The operator's setting says nothing about a Compaction's own image.
    version = spec.spark_version or ("0" if spec.image else settings.spark.version)
    if tuple(map(int, version.split("."))) >= GCM_SINCE:
        configuration |= GCM
    if overhead := min_overhead(spec):
        driver_overhead = SMALL_DRIVER_OVERHEAD if _is_small(run, spec.driver) else overhead
        configuration["spark.driver.minMemoryOverhead"] = mebibytes(driver_overhead)
        if not OVERHEAD_RULES.intersection(spec.spark_conf):
            # The Spark operator sizes the driver. Before 2.3, it does so with a Spark that does not know the minimum.
            configuration["spark.driver.memoryOverhead"] = mebibytes(
                overhead_of(_heap(run, spec.driver), driver_overhead)
            )
        configuration["spark.executor.minMemoryOverhead"] = mebibytes(overhead)
    if spec.is_continuous:
        # Otherwise Spark counts lost executors for as long as the job runs, and ends it after a few.
        configuration["spark.executor.failuresValidityInterval"] = "10m"
    return configuration


def _restart_policy(spec: CompactionSpec) -> Body:
    if spec.is_continuous:
        # Forebay's operator restarts it. With `Always`, the Spark operator's delays would grow without limit.
        return {"type": "Never"}
    return {
        "type": "OnFailure",
        "onFailureRetries": spec.retries,
        "onFailureRetryInterval": RETRY_SECONDS,
        "onSubmissionFailureRetries": SUBMISSION_RETRIES,
        "onSubmissionFailureRetryInterval": SUBMISSION_RETRY_SECONDS,
    }


def _is_small(run: SparkRun, part: SparkDriver | SparkExecutor) -> bool:
    """Return whether a Spark driver or executor can use a smaller default heap.

    That is the case for a job that archives a single Store with a small message size limit, if the user has set neither
    the memory nor more than one core. `make bench NAME=archive-memory` measures the memory use of this case.
    """
    if run.compaction.spec.job is not Job.ARCHIVE or run.additional_stores or not isinstance(run.target, Store):
        return False
    has_size = "memory" in part.model_fields_set or part.cores > 1
    return not has_size and run.target.spec.messages.max_size <= SMALL_MESSAGE_LIMIT


def _heap(run: SparkRun, part: SparkDriver | SparkExecutor) -> int:
    return SMALL_HEAP if _is_small(run, part) else part.memory


def _size(run: SparkRun, part: SparkDriver | SparkExecutor) -> Body:
    cpu = {"cores": part.cores, "coreRequest": part.core_request, **non_empty(coreLimit=part.core_limit)}
    return {**cpu, "memory": mebibytes(_heap(run, part))}


def _template(run: SparkRun, component: str, settings: Settings, *, has_token: bool) -> Body:
    part = run.compaction.spec.driver if component == DRIVER else run.compaction.spec.executor
    memory = {"memory": quantity(_heap(run, part))}
    resources = {"requests": memory | {"cpu": part.core_request}, "limits": memory | non_empty(cpu=part.core_limit)}
    template = run_template(run, component, settings, f"spark-kubernetes-{component}", resources)
    pod = template["spec"]
    pod["automountServiceAccountToken"] = has_token
    if component == EXECUTOR and (port := block_manager_port(run.compaction.spec)):
        # Only the operator reads the result. Spark ignores it, and an unready pod is not restarted.
        pod["containers"][0]["readinessProbe"] = probe({"tcpSocket": {"port": port}}, period=10, failures=3)
    # Spark sets these from the application. An init container keeps its own.
    pod.pop("imagePullSecrets", None)
    for field in ("image", "imagePullPolicy", "resources"):
        pod["containers"][0].pop(field, None)
    return template
