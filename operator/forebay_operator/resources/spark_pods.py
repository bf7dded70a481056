"""Describes the driver and the executors of a Compaction run to the pod builder, and builds their NetworkPolicy."""

from collections.abc import Sequence
from dataclasses import replace

from forebay.api.pods.builder import USER, build_pod
from forebay.api.pods.container import ContainerSpec, Volume, claim_volume, secret_volume
from forebay.api.v1alpha1 import Compaction, CompactionSpec, Job, Outfeed, Spill
from forebay.api.v1alpha1.compaction import OUTFEED_DATA
from forebay.api.v1alpha1.workload import PodOptions
from forebay.common.security.certificates import AUTHORITIES, CHAIN, KEY
from forebay_operator.body import Body
from forebay_operator.compactions.continuous import STATUS_PORT
from forebay_operator.compactions.needs import SCRATCH, called_methods, mounts_outfeed
from forebay_operator.resources.audiences import Audience, admitted_peers
from forebay_operator.resources.connection import user_secret_name
from forebay_operator.resources.labels import selector
from forebay_operator.resources.names import CompactionNames, ServiceNames
from forebay_operator.resources.network import ingress_rule, network_policy
from forebay_operator.resources.object_storage import storage_credentials
from forebay_operator.resources.pod_spec import pod_base, same_node
from forebay_operator.resources.purge import server
from forebay_operator.resources.service import TLS
from forebay_operator.resources.spark_ports import monitoring_ports
from forebay_operator.resources.spark_run import ROLE, RUN, SparkRun, run_image
from forebay_operator.resources.workload import VOLUME, claim
from forebay_operator.settings import Settings

COMPONENT = "app.kubernetes.io/component"
DRIVER, EXECUTOR = "driver", "executor"
REQUIRED = "requiredDuringSchedulingIgnoredDuringExecution"
PASSWD = "forebay.dev/passwd"  # noqa: S105 the name of an annotation
GRACE_SECONDS = 60
"""Termination grace period in seconds of a continuous archive's driver.

It waits up to 20 seconds for its batches, and then has to disconnect and stop Spark.
"""


def run_template(
    run: SparkRun, component: str, settings: Settings, name: str, resources: Body, command: Sequence[str] = ()
) -> Body:
    """Return the pod template for a Spark driver or for its executors, as `component` selects.

    `name` is the name of the pod's container.
    """
    spec = run.compaction.spec
    scratch = (Volume(volume, path, {"emptyDir": {}}) for volume, path in SCRATCH)
    container = ContainerSpec(
        name=name,
        image=run_image(run, settings),
        command=tuple(command),
        volumes=(*run_secrets(run), *run_volumes(run), *scratch),
        resources=resources,
        storage=storage_credentials(spec.object_storage, spec.location),
        reports_errors=True,
        runs_java=True,
    )
    base = replace(pod_base(run.compaction, ROLE, settings, settings.spark), authorities=run.authorities)
    template = build_pod(base, run_pod_options(run), container)
    template["metadata"]["labels"] |= {RUN: run.name, COMPONENT: component}
    if spec.is_continuous and component == DRIVER:
        template["spec"]["terminationGracePeriodSeconds"] = GRACE_SECONDS
    if mounts_outfeed(spec):
        require_node_of_target(template["spec"], run)
    if template["spec"]["securityContext"].get("runAsUser", USER) != USER:
        add_passwd(template)
    return template


def has_credentials(spec: CompactionSpec) -> bool:
    """Return whether a Compaction's pods get a client certificate or credentials for object storage."""
    return bool(called_methods(spec) or spec.object_storage)


def spark_policy(compaction: Compaction, settings: Settings) -> Body:
    """Build the NetworkPolicy of a Compaction's runs.

    Spark's ports are unauthenticated: whoever reaches them can act as an executor and obtain the credentials.
    """
    spec = compaction.spec
    own_pods = {"podSelector": {"matchLabels": selector(compaction, ROLE)}}
    ingress: list[Body] = [{"from": [own_pods]}]
    monitors = admitted_peers(compaction, Audience.METRICS, (), settings)
    if spec.is_continuous:
        # For the operator, in whichever namespace it runs. The port is read-only, like the health port of a service.
        ingress.append(ingress_rule(STATUS_PORT, *monitors))
    # If a run has a client certificate or storage credentials, users must open its UI with their own policy.
    if not has_credentials(spec):
        ingress += [ingress_rule(port, *monitors) for port in monitoring_ports(spec)]
    return network_policy(compaction, ROLE, CompactionNames.of(compaction).policy, ingress)


def run_secrets(run: SparkRun) -> Sequence[Volume]:
    """Return the Secret volumes with which a run connects to its target."""
    if isinstance(run.target, Spill):
        return server(run.target)[1]
    if user := run.compaction.spec.user_ref:
        return [secret_volume("tls", TLS, user_secret_name(user.name), {key: key for key in (CHAIN, KEY, AUTHORITIES)})]
    if called_methods(run.compaction.spec):
        return [secret_volume("tls", TLS, CompactionNames.of(run.compaction).tls)]
    return []


def run_pod_options(run: SparkRun) -> PodOptions:
    """Return the pod options for a run of a Compaction.

    A job that mounts an Outfeed's volume must run on the same node and as the same user as the Outfeed. It therefore
    gets the Outfeed's tolerations and security context, unless the Compaction sets its own.
    """
    options = run.compaction.spec.pod or PodOptions()
    if not isinstance(run.target, Outfeed) or not mounts_outfeed(run.compaction.spec) or run.target.spec.pod is None:
        return options
    shared = (name for name in ("tolerations", "security_context") if getattr(options, name) is None)
    return options.model_copy(update={name: getattr(run.target.spec.pod, name) for name in shared})


def add_passwd(template: Body) -> None:
    """Mount a generated /etc/passwd with an entry for the pod's user into a pod template.

    Hadoop fails if the user has no name, and the /etc/passwd in the image is read-only.
    """
    identity = template["spec"]["securityContext"]
    entry = f"forebay:x:{identity['runAsUser']}:{identity.get('runAsGroup', 0)}::/tmp:/usr/sbin/nologin\n"
    template["metadata"].setdefault("annotations", {})[PASSWD] = entry
    file = {"path": "passwd", "fieldRef": {"fieldPath": f"metadata.annotations['{PASSWD}']"}}
    template["spec"]["volumes"].append({"name": "passwd", "downwardAPI": {"items": [file]}})
    mounted = {"name": "passwd", "mountPath": "/etc/passwd", "subPath": "passwd", "readOnly": True}
    template["spec"]["containers"][0]["volumeMounts"].append(mounted)


def run_volumes(run: SparkRun) -> list[Volume]:
    """Return the pod volumes for the PersistentVolumeClaims that a Compaction's Spark job mounts."""
    wanted = [(mount.claim, mount.path, mount.read_only) for mount in run.compaction.spec.volumes]
    if mounts_outfeed(run.compaction.spec):
        only_reads = run.compaction.spec.job is Job.VERIFY_MESSAGES
        wanted.insert(0, (claim(ServiceNames.of(run.target).main, 0), OUTFEED_DATA, only_reads))
    return [
        claim_volume(f"{VOLUME}-{number}", path, name, read_only=read_only)
        for number, (name, path, read_only) in enumerate(wanted)
    ]


def require_node_of_target(pod: Body, run: SparkRun) -> None:
    """Require a pod to run on the node of its Outfeed's pod, because their shared volume may be ReadWriteOnce."""
    affinity = pod.get("affinity", {})
    pods = affinity.get("podAffinity", {})
    required = [*pods.get(REQUIRED, ()), same_node(run.target, ServiceNames.of(run.target).role)]
    pod["affinity"] = {**affinity, "podAffinity": {**pods, REQUIRED: required}}
