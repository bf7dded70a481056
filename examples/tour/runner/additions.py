"""Finds what the user has added to the tour's namespace, so that the cleanup does not delete it."""

from pathlib import Path

import record
import yaml
from shell import get

from cluster import PART_OF_FOREBAY, names

WORKLOADS_AND_DATA = "all,pvc,secrets,configmaps"
EXPECTED = {f"ConfigMap/{record.NAME}", "ConfigMap/kube-root-ca.crt"}


def of_forebay(namespace: str) -> set[str]:
    """Return the Forebay resources that are not the tour's, and the volumes that such resources have left."""
    files = Path("examples/tour").rglob("*.yaml")
    examples = [each for file in files for each in yaml.safe_load_all(file.read_bytes())]
    resources = names(get("forebay", "-n", namespace)) - names(examples)
    owners = ",".join(sorted({each["metadata"]["name"] for each in examples}))
    volumes = get("pvc", "-n", namespace, "-l", f"{PART_OF_FOREBAY},app.kubernetes.io/instance notin ({owners})")
    return resources | names(volumes)


def is_empty(namespace: str, *, has_crds: bool) -> bool:
    """Return whether a namespace has no workloads, data or Forebay resources at all."""
    found = get(WORKLOADS_AND_DATA, "-n", namespace)
    found += get("forebay", "-n", namespace) if has_crds else []
    return names(found) <= EXPECTED


def of_other_programs(namespace: str) -> set[str]:
    """Return the workloads and data that are not Forebay's. An object with an owner is judged by that owner."""
    found = get(WORKLOADS_AND_DATA, "-n", namespace, "-l", PART_OF_FOREBAY.replace("=", "!="))
    return names([each for each in found if not each["metadata"].get("ownerReferences")]) - EXPECTED
