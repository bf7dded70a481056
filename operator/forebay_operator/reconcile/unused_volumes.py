"""Warns on a new Store or Outfeed about volumes that a deleted one has left behind, e.g. after a rename.

The operator may read a PersistentVolumeClaim by name, but may not list claims. It therefore keeps its own list of claim
names in each namespace, as the owner references of an empty Secret. The list has the claim of each service's first pod.
Kubernetes removes the reference when a claim is deleted, and deletes the Secret when no claim is left.
"""

from collections.abc import Iterable, Sequence
from datetime import datetime, timedelta

from forebay_operator.body import Body, is_terminating, name_of
from forebay_operator.conditions.common import TRUE, ConditionState, build_status, join_names
from forebay_operator.kube import Kind
from forebay_operator.kube.kinds import SECRET, VOLUME_CLAIM
from forebay_operator.queue import Key
from forebay_operator.reconcile.context import ReconcileContext
from forebay_operator.resources import ServiceNames, claim
from forebay_operator.resources.labels import INSTANCE, MANAGED_LABELS

RECORD = "forebay-volumes"
RECORD_TYPE = "forebay.dev/volumes"
NEW_FOR = timedelta(days=1)
MAX_REPORTED = 3
"""Maximum number of unused volumes to report. Each costs two requests in every reconcile of a new service."""


def is_new(service: Body, now: datetime) -> bool:
    """Return whether a service was created less than `NEW_FOR` ago. Only such services warn about unused volumes."""
    return now - datetime.fromisoformat(service["metadata"]["creationTimestamp"]) < NEW_FOR


async def record_volume(context: ReconcileContext, key: Key) -> bool:
    """Remember the volume claim of a service's first pod, so that it can be found after the service is deleted.

    The claim is added to the owner references of the namespace's `RECORD` Secret. Return False if the claim does not
    exist. Raises `KubeError`.
    """
    volume = await context.kube.find(VOLUME_CLAIM, key.namespace, _first_claim(key))
    if volume is None:
        return False
    owner = {"apiVersion": "v1", "kind": VOLUME_CLAIM.kind, "name": name_of(volume), "uid": volume["metadata"]["uid"]}
    record = await context.kube.find(SECRET, key.namespace, RECORD)
    if record is None:
        metadata = {"name": RECORD, "namespace": key.namespace, "labels": MANAGED_LABELS, "ownerReferences": [owner]}
        await context.kube.create({"apiVersion": "v1", "kind": "Secret", "type": RECORD_TYPE, "metadata": metadata})
    elif record.get("type") == RECORD_TYPE and owner not in _owners(record):
        owners = [*_owners(record), owner]
        patch = {"metadata": {"ownerReferences": owners, "resourceVersion": record["metadata"]["resourceVersion"]}}
        await context.kube.patch(SECRET, key.namespace, RECORD, patch)
    return True


async def unused_volumes(context: ReconcileContext, kind: Kind, key: Key, running: Iterable[Key]) -> list[str]:
    """Return the names of up to `MAX_REPORTED` volume claims that deleted services of this kind have left behind.

    `running` are services that are known to exist, so their claims need no check. Raises `KubeError`.
    """
    names = ServiceNames(*key)
    record = await context.kube.find(SECRET, key.namespace, RECORD)
    unused = []
    recorded = {owner["name"] for owner in _owners(record) if owner["name"].endswith(f"-{names.role}-0")}
    used = {_first_claim(other) for other in running if other.namespace == key.namespace}
    for name in sorted(recorded - used):
        volume = await context.kube.find(VOLUME_CLAIM, key.namespace, name)
        # The StatefulSet controller copies its selector to the claims.
        labels = volume["metadata"].get("labels", {}) if volume and not is_terminating(volume) else {}
        if INSTANCE in labels and await context.kube.find(kind, key.namespace, labels[INSTANCE]) is None:
            unused.append(name)
        if len(unused) == MAX_REPORTED:
            break
    return unused


def with_unused_volumes(service: Body, status: Body, volumes: Sequence[str], now: datetime) -> Body:
    """Add the UnusedVolume condition to a new service's status if deleted services have left `volumes` behind.

    The Degraded condition is not used for this, because the service itself is healthy.
    """
    if not (volumes and is_new(service, now)):
        return status
    kind = service["kind"]
    message = (
        f"this {kind} does not serve the data that a deleted {kind} left on {join_names(volumes)}; if it was renamed, "
        "restore its former name; if the data is not needed, delete the PersistentVolumeClaims"
    )
    added = build_status(service, {"UnusedVolume": ConditionState(TRUE, "VolumeLeftBehind", message)}, now)
    return status | {"conditions": status["conditions"] + added["conditions"]}


def _first_claim(key: Key) -> str:
    return claim(ServiceNames(*key).main, 0)


def _owners(record: Body | None) -> list[Body]:
    return list(record["metadata"].get("ownerReferences", ())) if record else []
