"""Finds what the tour needs and lacks, and installations that it would disturb. Each check yields its complaints."""

import json
import re
import shlex
import shutil
import string
from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import Any

import yaml
from shell import TourError, get, output

from cluster import PART_OF_FOREBAY, Context, crds, names, operator_settings, platforms

# A node of 4 GiB keeps a part for itself.
MEMORY = 3.5 * 2**30
UNITS = {"m": 1e-3, "": 1, "k": 1e3, "M": 1e6, "G": 1e9, "Ki": 2**10, "Mi": 2**20, "Gi": 2**30, "Ti": 2**40}
DEFAULT_CLASS = "storageclass.kubernetes.io/is-default-class"
CHECKSUM = "forebay.dev/checksum"


def require(*checks: Iterable[str]) -> None:
    """Raise one error with the complaints of all checks."""
    if complaints := [complaint for check in checks for complaint in check]:
        raise TourError("nothing was changed, because:" + "".join(f"\n- {each}" for each in complaints))


def programs(*needed: str) -> Iterator[str]:
    for name in needed:
        if not shutil.which(name):
            yield f"{name} is not on the PATH; install it"


def builder(command: str) -> Iterator[str]:
    if not command:
        yield "no container builder is on the PATH; install docker, podman or buildah"
        return
    try:
        output(*shlex.split(command), "info")
    except (TourError, OSError) as error:
        yield f"the container builder does not work; start it, or choose another with BUILDER=podman: {error}"


def loader(context: Context) -> Iterator[str]:
    if context.tool:
        yield from programs(context.tool)
    else:
        yield (
            f"the context {context.name} is not a local cluster of kind, minikube or k3d; "
            "name a registry that its nodes can pull from: make tour REGISTRY=registry.example.com/team"
        )


def one_platform() -> Iterator[str]:
    if len(found := platforms()) > 1:
        yield (
            f"the tour builds for one platform, but the nodes have {' and '.join(found)}; "
            "name images that have them all: make tour ARGS='--images IMAGE SPARK_IMAGE'"
        )


def versions() -> Iterator[str]:
    helm = output("helm", "version", "--short").strip()
    if numbers(helm) < [3, 17]:
        yield f"Helm is {helm}; install 3.17 or later"
    kubernetes = json.loads(output("kubectl", "version", "-o", "json"))["serverVersion"]["gitVersion"]
    if numbers(kubernetes) < [1, 30]:
        yield f"Kubernetes is {kubernetes}; use a cluster with 1.30 or later"


def numbers(version: str) -> list[int]:
    return [int(number) for number in re.findall(r"\d+", version)]


def chart_values(path: Path | None) -> dict[str, Any]:
    """Return the Helm values in a file. Raises `TourError` unless the chart accepts them."""
    if path is None:
        return {}
    output("helm", "template", "charts/forebay", "--kube-version=1.30", "--set=crds.enabled=false", f"--values={path}")
    return yaml.safe_load(path.read_bytes()) or {}


def storage_classes(values: dict[str, Any]) -> Iterator[str]:
    classes = [each["metadata"] for each in get("storageclasses")]
    has_default = any(each.get("annotations", {}).get(DEFAULT_CLASS) == "true" for each in classes)
    chosen = {f"{part}.storageClass": (values.get(part) or {}).get("storageClass") for part in ("service", "valkey")}
    if not has_default and (unset := [value for value, name in chosen.items() if not name]):
        yield (
            f"the cluster has no default storage class; annotate one with {DEFAULT_CLASS}=true, "
            f"or set {' and '.join(unset)} in the file of VALUES"
        )
    for value, name in chosen.items():
        if name and name not in (each["name"] for each in classes):
            yield f"{value} is {name}, but the cluster has no such storage class"


def capacity() -> Iterator[str]:
    memory = sum(in_bytes(node["status"]["allocatable"]["memory"]) for node in get("nodes"))
    if memory < MEMORY:
        yield f"the nodes have {memory / 2**30:.1f} GiB of memory for pods; give the cluster 4 GiB"


def in_bytes(quantity: str) -> float:
    number = quantity.rstrip(string.ascii_letters)
    return float(number) * UNITS[quantity.removeprefix(number)]


def other_installations(namespace: str) -> Iterator[str]:
    for each in operator_settings():
        home = each["metadata"]["namespace"]
        settings = yaml.safe_load(each["data"]["settings.yaml"])
        if settings.get("clusterWide") or settings.get("allNamespaces"):
            yield f"the Forebay operator in {home} watches the whole cluster; use another cluster"
        elif namespace in (home, *settings["namespaces"]):
            yield f"the Forebay operator in {home} uses the namespace {namespace}; choose another with NAMESPACE=name"
    installed = {each["metadata"].get("annotations", {}).get(CHECKSUM) for each in crds()}
    if installed and installed != chart_checksums():
        yield "the cluster has the CRDs of another version of Forebay; upgrade them, or use another cluster"
    # The cleanup would delete these.
    found = get("forebay", "-n", namespace) if installed else []
    found += get("pvc,secrets", "-n", namespace, "-l", PART_OF_FOREBAY)
    found += get("secrets", "-n", namespace, "-l", "owner=helm,name=forebay")
    if found:
        yield f"the namespace {namespace} has {', '.join(sorted(names(found)))}; choose another with NAMESPACE=name"


def chart_checksums() -> set[str]:
    texts = [path.read_text(encoding="utf-8") for path in Path("charts/forebay/files/crds").glob("*.yaml")]
    return {checksum for text in texts for checksum in re.findall(rf"{CHECKSUM}: (\S+)", text)}
