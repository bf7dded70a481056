"""The claim that a restore fills, and the temporary pod that fills it."""

from dataclasses import dataclass

from forebay.cli.kubectl.objects import INSTANCE, NAME
from forebay.cli.kubectl.program import Body

DATA = "/var/lib/forebay"
USER = 10001
"""The default user and group of the service's pods, which must own the restored files."""
PART_OF = {"app.kubernetes.io/part-of": "forebay"}
PLACEMENT = ("nodeSelector", "tolerations", "affinity", "priorityClassName")
MAX_SECONDS = 24 * 3600


@dataclass(frozen=True)
class RestoreTarget:
    """A service that does not exist yet, with the names that the operator will give its objects."""

    kind: str
    name: str

    @property
    def stateful_set(self) -> str:
        """Also the name of its Lease."""
        return f"{self.name}-{self.kind.lower()}"

    @property
    def claim(self) -> str:
        """The claim of the first pod. Mirrors copy their data from that pod."""
        return f"data-{self.stateful_set}-0"

    @property
    def pod(self) -> str:
        """The temporary pod."""
        return f"{self.stateful_set}-restore"


def restore_claim(target: RestoreTarget, size: int, storage_class: str) -> Body:
    """Build the claim as the StatefulSet would. An empty `storage_class` selects the cluster's default."""
    spec: Body = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": str(size)}}}
    if storage_class:
        spec["storageClassName"] = storage_class
    metadata = {"name": target.claim, "labels": {NAME: target.kind.lower(), INSTANCE: target.name, **PART_OF}}
    return {"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": metadata, "spec": spec}


def restore_pod(target: RestoreTarget, settings: Body) -> Body:
    """Build an idle pod with the claim mounted.

    It is placed by the operator's `settings`, because its node decides where a local or zonal volume is created.
    """
    image, service = settings["image"], settings.get("service", {})
    container = {
        "name": "restore",
        "image": image["name"],
        "imagePullPolicy": image.get("pullPolicy", "IfNotPresent"),
        "command": ["sleep", str(MAX_SECONDS)],
        "resources": service.get("resources", {}),
        "volumeMounts": [{"name": "data", "mountPath": DATA}],
        "securityContext": {
            "readOnlyRootFilesystem": True,
            "allowPrivilegeEscalation": False,
            "capabilities": {"drop": ["ALL"]},
        },
    }
    identity = settings.get("podSecurityContext", {"runAsUser": USER, "runAsGroup": USER, "fsGroup": USER})
    spec = {
        "containers": [container],
        "volumes": [{"name": "data", "persistentVolumeClaim": {"claimName": target.claim}}],
        "securityContext": {"runAsNonRoot": True, **identity, "seccompProfile": {"type": "RuntimeDefault"}},
        "imagePullSecrets": [{"name": name} for name in image.get("pullSecrets", ())],
        "automountServiceAccountToken": False,
        "enableServiceLinks": False,
        "restartPolicy": "Never",
        "terminationGracePeriodSeconds": 1,
        **{key: service[key] for key in PLACEMENT if service.get(key)},
    }
    metadata = {"name": target.pod, "labels": {NAME: "restore", INSTANCE: target.name, **PART_OF}}
    return {"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": spec}
