"""Builds the driver and executor pod templates of a Compaction run, and their NetworkPolicy."""

from collections.abc import Sequence
from typing import Any

from forebay.api.v1alpha1 import Compaction, Job, Outfeed, Spill
from forebay.api.v1alpha1.compaction import OUTFEED_DATA
from forebay.api.v1alpha1.workload import PodOptions
from forebay_operator.body import Body
from forebay_operator.compactions.continuous import STATUS_PORT
from forebay_operator.compactions.needs import SCRATCH, called_methods, mounts_outfeed
from forebay_operator.resources.body import non_empty
from forebay_operator.resources.labels import labels, selector
from forebay_operator.resources.names import CompactionNames, ServiceNames
from forebay_operator.resources.network import ANY_POD, ingress_rule, network_policy
from forebay_operator.resources.pod_spec import (
    CONTAINER_SECURITY,
    USER,
    Volume,
    environment,
    mount,
    placement,
    pod_identity,
    pod_metadata,
    pod_security,
    same_node,
    secret_volume,
    volume_source,
)
from forebay_operator.resources.purge import server
from forebay_operator.resources.service import TLS
from forebay_operator.resources.spark_run import ROLE, RUN, SparkRun
from forebay_operator.resources.workload import VOLUME, claim
from forebay_operator.settings import Settings

COMPONENT = "app.kubernetes.io/component"
DRIVER, EXECUTOR = "driver", "executor"
REQUIRED = "requiredDuringSchedulingIgnoredDuringExecution"
PASSWD = "forebay.dev/passwd"  # noqa: S105 the name of an annotation


def pod_template(run: SparkRun, component: str, settings: Settings, container: Body, **more: Any) -> Body:
    """Build the pod template for the driver or the executors.

    `container` holds the component's own container fields, including the name that Spark expects.
    """
    claims = run_volumes(run)
    secrets, s3 = run_secrets(run), run.compaction.spec.object_storage
    scratch = [{"name": name, "mountPath": path} for name, path in SCRATCH]
    options = run_pod_options(run)
    identity = pod_identity(options, settings)
    template: Body = {
        "metadata": pod_metadata(options, {**labels(run.compaction, ROLE), RUN: run.name, COMPONENT: component}, {}),
        "spec": {
            "containers": [
                {
                    **container,
                    **environment(options),
                    **non_empty(envFrom=[{"secretRef": {"name": s3.secret_ref.name}}] if s3 else []),
                    "volumeMounts": [*(mount(volume) for volume in secrets), *(own[1] for own in claims), *scratch],
                    "securityContext": CONTAINER_SECURITY,
                    # If a job cannot write its result, keep the end of its log.
                    "terminationMessagePolicy": "FallbackToLogsOnError",
                }
            ],
            "volumes": [
                *(volume_source(volume, identity) for volume in secrets),
                *(own[0] for own in claims),
                *({"name": name, "emptyDir": {}} for name, _ in SCRATCH),
            ],
            "securityContext": pod_security(identity),
            "enableServiceLinks": False,
            **non_empty(serviceAccountName=options.service_account_name),
            **run_placement(run, settings, options),
            **more,
        },
    }
    if identity.run_as_user not in (None, USER):
        add_passwd(template, f"forebay:x:{identity.run_as_user}:{identity.run_as_group or 0}::/tmp:/usr/sbin/nologin\n")
    return template


def spark_policy(compaction: Compaction) -> Body | None:
    """Build the NetworkPolicy for runs with a client certificate or S3 credentials; None for other runs.

    Spark's ports are unauthenticated: whoever reaches them can act as an executor and obtain the credentials.
    """
    if not (called_methods(compaction.spec) or compaction.spec.object_storage):
        return None
    own_pods = {"podSelector": {"matchLabels": selector(compaction, ROLE)}}
    ingress: list[Body] = [{"from": [own_pods]}]
    if compaction.spec.is_continuous:
        # For the operator, in whichever namespace it runs. The port is read-only, like the health port of a service.
        ingress.append(ingress_rule(STATUS_PORT, ANY_POD))
    return network_policy(compaction, ROLE, CompactionNames.of(compaction).policy, ingress)


def run_secrets(run: SparkRun) -> Sequence[Volume]:
    """Return the Secret volumes with which a run connects to its target."""
    if isinstance(run.target, Spill):
        return server(run.target)[1]
    if called_methods(run.compaction.spec):
        return [secret_volume("tls", TLS, CompactionNames.of(run.compaction).tls)]
    return []


def run_pod_options(run: SparkRun) -> PodOptions:
    """Return the pod options of a run. To share an Outfeed's volume, it needs that pod's node and user."""
    options = run.compaction.spec.pod or PodOptions()
    if not isinstance(run.target, Outfeed) or not mounts_outfeed(run.compaction.spec) or run.target.spec.pod is None:
        return options
    shared = (name for name in ("tolerations", "security_context") if getattr(options, name) is None)
    return options.model_copy(update={name: getattr(run.target.spec.pod, name) for name in shared})


def add_passwd(template: Body, entry: str) -> None:
    """Mount `entry` as /etc/passwd: Hadoop fails if the user has no name, and the image's file is read-only."""
    template["metadata"].setdefault("annotations", {})[PASSWD] = entry
    file = {"path": "passwd", "fieldRef": {"fieldPath": f"metadata.annotations['{PASSWD}']"}}
    template["spec"]["volumes"].append({"name": "passwd", "downwardAPI": {"items": [file]}})
    mounted = {"name": "passwd", "mountPath": "/etc/passwd", "subPath": "passwd", "readOnly": True}
    template["spec"]["containers"][0]["volumeMounts"].append(mounted)


def run_volumes(run: SparkRun) -> list[tuple[Body, Body]]:
    """Return a volume and a mount for each claim that a run uses."""
    wanted = [(each.claim, each.path, each.read_only) for each in run.compaction.spec.volumes]
    if mounts_outfeed(run.compaction.spec):
        only_reads = run.compaction.spec.job is Job.VERIFY_MESSAGES
        wanted.insert(0, (claim(ServiceNames.of(run.target).main, 0), OUTFEED_DATA, only_reads))
    found = []
    for number, (name, path, read_only) in enumerate(wanted):
        volume = Volume(f"{VOLUME}-{number}", path)
        source = {"name": volume.name, "persistentVolumeClaim": {"claimName": name}}
        found.append((source, {**mount(volume), **non_empty(readOnly=read_only)}))
    return found


def run_placement(run: SparkRun, settings: Settings, options: PodOptions) -> Body:
    """Return the scheduling fields of a run's pods.

    A run on an Outfeed's volume must share that pod's node, because the volume may be ReadWriteOnce.
    """
    wanted = placement(run.compaction, ROLE, settings.spark, options)
    if not mounts_outfeed(run.compaction.spec):
        return wanted
    beside = same_node(run.target, ServiceNames.of(run.target).role)
    affinity = wanted.get("affinity", {})
    pods = affinity.get("podAffinity", {})
    required = [*pods.get(REQUIRED, ()), beside]
    return {**wanted, "affinity": {**affinity, "podAffinity": {**pods, REQUIRED: required}}}
