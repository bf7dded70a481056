"""Notes in the cluster what the tour creates, so that the cleanup removes nothing else."""

import json

from shell import get, output

NAME = "forebay-tour"
CREATED_BY = "app.kubernetes.io/created-by"


def write(namespace: str, *, creates_crds: bool) -> None:
    """Create the record, and the namespace if it is missing."""
    if not get("namespace", namespace):
        create("Namespace", {"name": namespace, "labels": {CREATED_BY: NAME}})
    create("ConfigMap", {"name": NAME, "namespace": namespace}, data={"createsCrds": json.dumps(creates_crds)})


def create(kind: str, metadata: dict[str, object], **fields: object) -> None:
    body = {"apiVersion": "v1", "kind": kind, "metadata": metadata, **fields}
    output("kubectl", "create", "-f", "-", stdin=json.dumps(body))


def exists(namespace: str) -> bool:
    return bool(get("configmap", NAME, "-n", namespace))


def created_crds(namespace: str) -> bool:
    [record] = get("configmap", NAME, "-n", namespace)
    return record["data"]["createsCrds"] == "true"


def created_namespace(namespace: str) -> bool:
    return any(each["metadata"].get("labels", {}).get(CREATED_BY) == NAME for each in get("namespace", namespace))


def delete(namespace: str) -> None:
    output("kubectl", "delete", "configmap", NAME, "-n", namespace)
