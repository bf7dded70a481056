"""Restores a backup onto a new volume, which a service created afterwards starts from."""

import re
import subprocess
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

import yaml

from forebay.api import read_files
from forebay.api.annotations import ARGO_CD_OPTIONS
from forebay.api.pods.builder import build_pod
from forebay.api.pods.container import ContainerSpec, claim_volume
from forebay.api.pods.defaults import default_base
from forebay.api.quantities import format_size, parse_size
from forebay.api.v1alpha1 import Outfeed, OutfeedSpec, Store, StoreSpec
from forebay.api.v1alpha1.workload import PodOptions
from forebay.cli.backup.restore import parse_name, print_result, verify_file
from forebay.cli.errors import CliError, InputError
from forebay.cli.kubectl.cluster import PLURALS
from forebay.cli.kubectl.errors import ForbiddenError
from forebay.cli.kubectl.kubectl import Body, Kubectl
from forebay.cli.kubectl.objects import INSTANCE, NAME, Object
from forebay.cli.kubectl.temporary_pod import PART_OF, POD_TIMEOUT, as_temporary, create, wait_until_ready
from forebay.cli.options import Output
from forebay.cli.terminal import echo

DATA = "/var/lib/forebay"
RESOURCES = {"requests": {"cpu": "100m", "memory": "256Mi"}, "limits": {"memory": "256Mi"}}
"""Default CPU and memory settings of the pod that restores a backup.

They are used if the operator's settings are unavailable or specify none. The pod needs some settings, because a
ResourceQuota can reject a pod that has none.
"""
MAX_SECONDS = 24 * 3600


@dataclass(frozen=True)
class RestoreTarget:
    """The service that a backup is restored for, which does not exist yet.

    It provides the names that the operator will give to its Kubernetes objects.
    """

    kind: str
    name: str

    @property
    def stateful_set(self) -> str:
        """The name of the service's StatefulSet and of its Lease."""
        return f"{self.name}-{self.kind.lower()}"

    @property
    def claim(self) -> str:
        """The name of the PersistentVolumeClaim of the service's pod 0, into which the backup is restored.

        A Store's mirrors copy their data from that pod.
        """
        return f"data-{self.stateful_set}-0"

    @property
    def pod(self) -> str:
        """The name of the temporary pod that runs the restore."""
        return f"{self.stateful_set}-restore"


@dataclass(frozen=True)
class RestoreOptions:
    """The command-line options of `kubectl forebay restore`.

    The value of an empty option is taken from the manifests, the backup or the operator's settings.
    """

    name: str
    size: str
    storage_class: str
    image: str
    manifests: Sequence[Path] = ()


def restore_volume(kubectl: Kubectl, file: Path, options: RestoreOptions, output: Output) -> None:
    """Verify a backup file, create a PersistentVolumeClaim, and restore the backup onto its volume.

    Raises `CliError`, `ArchiveError` or `OSError`.
    """
    if not file.is_file():
        raise InputError(f"{file} is not a regular file", "Specify a backup file: it is read twice.")
    if "/" in options.name:
        raise InputError(f"invalid --name {options.name!r}", "Specify only the name, and the namespace with -n.")
    namespace = kubectl.namespace or kubectl.run("config", "view", "--minify", "-o=jsonpath={..namespace}") or "default"
    archive = verify_file(file)
    target = RestoreTarget(archive.info.kind, parse_name(options.name or archive.info.name, namespace).name)
    spec = _service_spec(options.manifests, target, namespace)
    if spec:
        options = RestoreOptions(
            options.name,
            options.size or format_size(spec.storage.size),
            options.storage_class or spec.storage.storage_class_name or "",
            options.image or spec.image or "",
        )
    size = _claim_size(options.size, archive.bytes_read) if options.size else archive.info.storage_size
    _check_unused(kubectl, target)
    settings = _settings(kubectl, namespace, options.image)
    storage_class = options.storage_class or settings.get("service", {}).get("storageClass", "")
    create(kubectl, restore_claim(target, size, storage_class))
    try:
        _fill(kubectl, target, restore_pod(target, settings, spec.pod if spec else None), file, namespace)
    except BaseException:
        # Remove the claim for the next attempt, unless a service has appeared that may be writing to it.
        if not kubectl.items(PLURALS[target.kind], target.name):
            kubectl.run("delete", "persistentvolumeclaim", target.claim, "--wait=false")
        raise
    print_result("Restored", archive, f"persistentvolumeclaim/{target.claim}", output)
    echo(f"Now apply the manifests of {target.kind} {target.name} in namespace {namespace}.", err=True)


def _service_spec(paths: Sequence[Path], target: RestoreTarget, namespace: str) -> StoreSpec | OutfeedSpec | None:
    if not paths:
        return None
    specs = {
        item.metadata.namespace: item.spec
        for item in read_files(paths, partial=True, teams=True).resources
        if isinstance(item, Store | Outfeed) and (item.kind, item.metadata.name) == (target.kind, target.name)
    }
    if not specs:
        raise InputError(f"the manifests have no {target.kind} {target.name}", "Correct --filename or --name.")
    # A manifest without a namespace is read as one of `default`.
    if spec := specs.get(namespace) or specs.get("default"):
        return spec
    if len(specs) > 1:
        problem = f"the manifests have {target.kind} {target.name} in the namespaces {', '.join(sorted(specs))}"
        raise InputError(problem, "Specify only one of them with --filename.")
    return next(iter(specs.values()))


def _claim_size(text: str, needed: int) -> int:
    try:
        size = parse_size(text)
    except ValueError as error:
        raise InputError(f"--size: {error}") from error
    if size <= needed:
        raise InputError(f"--size {text} is too small", f"The backup alone takes {needed} bytes.")
    return size


def _check_unused(kubectl: Kubectl, target: RestoreTarget) -> None:
    """Raise `CliError` if the service to restore, one of its volume claims, or its Lease already exists.

    Leftovers of an old mirror count too, because that mirror could become the primary.
    """
    claims = re.compile(rf"data-{target.stateful_set}-\d+")
    found = [
        *kubectl.items(PLURALS[target.kind], target.name),
        *(body for body in kubectl.items("persistentvolumeclaims") if claims.fullmatch(Object(body).name)),
        *kubectl.items("leases.coordination.k8s.io", target.stateful_set),
    ]
    if found:
        raise CliError(
            f"a restore never overwrites data, and these exist: {' '.join(Object(body).title for body in found)}",
            "Restore under another --name or namespace, or delete them if their data is no longer needed.",
        )


def _settings(kubectl: Kubectl, namespace: str, image: str) -> Body:
    """Return the settings of the Forebay operator that manages a namespace.

    If `image` is not empty, it replaces the container image in those settings. If the settings cannot be determined,
    the result contains only that image, or `InputError` is raised if `image` is empty.
    """
    try:
        maps = kubectl.items("configmaps", "--all-namespaces", f"--selector={NAME}=forebay-operator")
    except ForbiddenError as error:
        if not image:
            problem = "you may not list the ConfigMaps of all namespaces, among which are the operator's settings"
            raise InputError(problem, "Specify --image (and --storage-class).") from error
        maps = []
    candidates = (yaml.safe_load(body.get("data", {}).get("settings.yaml", "")) or {} for body in maps)
    found: list[Body] = [
        entry for entry in candidates if entry.get("allNamespaces") or namespace in entry.get("namespaces", ())
    ]
    settings = found[0] if len(found) == 1 else {}
    if image:
        return settings | {"image": settings.get("image", {}) | {"name": image}}
    if not settings:
        raise InputError(
            f"found the settings of {len(found)} operators that manage namespace {namespace}, and need exactly one",
            "Add the namespace to the chart's `namespaces`, or specify --image (and --storage-class).",
        )
    return settings


def _fill(kubectl: Kubectl, target: RestoreTarget, pod: Body, file: Path, namespace: str) -> None:
    create(kubectl, pod)
    try:
        echo(f"Waiting for pod {target.pod} (image {pod['spec']['containers'][0]['image']})", err=True)
        wait_until_ready(kubectl, target.pod, "Check --storage-class, --size and --image.")
        restore = ("forebay", "restore", "-", f"--data={DATA}", f"--name={namespace}/{target.name}")
        command = [*kubectl.command("exec", "--stdin", "--container=restore", target.pod), "--", *restore]
        with file.open("rb") as source:
            done = subprocess.run(command, stdin=source, stdout=subprocess.PIPE, check=False)
        # kubectl may exit with 0 when its connection is cut; the command prints only after it has succeeded.
        if done.returncode or not done.stdout:
            raise CliError(f"the restore failed in pod {target.pod}", "Fix the error above, and run it again.")
    finally:
        kubectl.run("delete", "pod", target.pod, "--ignore-not-found", POD_TIMEOUT)


def restore_claim(target: RestoreTarget, size: int, storage_class: str) -> Body:
    """Build the PersistentVolumeClaim to restore into, as the service's StatefulSet would create it.

    An empty `storage_class` selects the cluster's default.
    """
    spec: Body = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": str(size)}}}
    if storage_class:
        spec["storageClassName"] = storage_class
    labels = {NAME: target.kind.lower(), INSTANCE: target.name, **PART_OF}
    metadata = {"name": target.claim, "labels": labels, "annotations": ARGO_CD_OPTIONS}
    return {"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": metadata, "spec": spec}


def restore_pod(target: RestoreTarget, settings: Body, options: PodOptions | None = None) -> Body:
    """Build the temporary pod in which a restore runs. It mounts the new volume claim and sleeps.

    The pod is scheduled according to the operator's `settings` and the service's pod `options`, if given. This matters
    because a local or zonal volume is created where this pod runs.
    """
    image = settings["image"]
    service = settings.get("service", {})
    base = default_base(settings, {NAME: "restore", INSTANCE: target.name, **PART_OF})
    container = ContainerSpec(
        name="restore",
        image=image["name"],
        command=("sleep", str(MAX_SECONDS)),
        volumes=(claim_volume("data", DATA, target.claim),),
        resources=service.get("resources", RESOURCES),
    )
    # The pod calls no server and so needs no CA, which may be among the manifests that are applied afterwards.
    pod = build_pod(base, (options or PodOptions()).model_copy(update={"ca_from": None}), container)
    return as_temporary(target.pod, pod)
