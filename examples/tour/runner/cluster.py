"""Reads what the cluster is, and what it has. Nothing here changes it."""

import json
import os
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any
from urllib.parse import urlsplit

from shell import TourError, get, output

PART_OF_FOREBAY = "app.kubernetes.io/part-of=forebay"
THIS_MACHINE = {"localhost", "127.0.0.1", "::1", "0.0.0.0", "host.docker.internal"}  # noqa: S104 k3d uses it


@dataclass(frozen=True)
class Context:
    """A kubectl context. Only a local cluster has a `tool`, which knows it by the name `cluster`."""

    name: str
    server: str
    definition: dict[str, Any]
    """The part of the kubeconfig that leads to the server. It has no credentials."""
    tool: str = ""
    cluster: str = ""


def current_context() -> Context:
    try:
        config = json.loads(output("kubectl", "config", "view", "--minify", "--flatten", "-o", "json"))
    except TourError as error:
        raise TourError(f"kubectl has no cluster; start one, as with `kind create cluster`: {error}") from error
    name = config["current-context"]
    [entry] = config["clusters"]
    server = entry["cluster"]["server"]
    definition = {key: config[key] for key in ("current-context", "contexts", "clusters")}
    if "minikube.sigs.k8s.io" in json.dumps(entry["cluster"].get("extensions")):
        return Context(name, server, definition, "minikube", entry["name"])
    # The address alone proves nothing: it may be a tunnel to production.
    tool, _, cluster = entry["name"].partition("-")
    if tool in ("kind", "k3d") and urlsplit(server).hostname in THIS_MACHINE:
        return Context(name, server, definition, tool, cluster)
    return Context(name, server, definition)


@contextmanager
def pinned(context: Context) -> Iterator[None]:
    """Keep all later commands on this cluster, even if the user switches the context or replaces the kubeconfig."""
    # HELM_KUBECONTEXT and the like would send Helm to another cluster than kubectl.
    for name in list(os.environ):
        if name.startswith("HELM_KUBE"):
            del os.environ[name]
    with TemporaryDirectory() as directory:
        first = Path(directory, "config")
        first.write_text(json.dumps({"apiVersion": "v1", "kind": "Config", **context.definition}))
        others = os.environ.get("KUBECONFIG") or Path.home() / ".kube" / "config"
        os.environ["KUBECONFIG"] = f"{first}{os.pathsep}{others}"
        yield


@contextmanager
def fresh_discovery() -> Iterator[None]:
    """Give kubectl an empty cache. With one from before the CRDs were installed, `kubectl get forebay` fails."""
    usual = os.environ.get("KUBECACHEDIR", "")
    with TemporaryDirectory() as directory:
        os.environ["KUBECACHEDIR"] = directory
        try:
            yield
        finally:
            os.environ["KUBECACHEDIR"] = usual


def crds() -> list[dict[str, Any]]:
    return get("crds", "-l", PART_OF_FOREBAY)


def operator_settings() -> list[dict[str, Any]]:
    """Return the ConfigMap with the settings of each Forebay operator."""
    found = get("configmaps", "-A", "-l", "app.kubernetes.io/name=forebay-operator")
    return [each for each in found if "settings.yaml" in each.get("data", {})]


def names(objects: list[dict[str, Any]]) -> set[str]:
    return {f"{each['kind']}/{each['metadata']['name']}" for each in objects}


def platforms() -> list[str]:
    """Return the platforms of the nodes that accept any pod."""
    nodes = [node for node in get("nodes") if not node["spec"].get("taints")]
    systems = [node["status"]["nodeInfo"] for node in nodes]
    return sorted({f"linux/{system['architecture']}" for system in systems})


def has_spark_operator(namespace: str) -> bool:
    """Return whether a running Kubeflow Spark operator watches the namespace."""
    for deployment in get("deployments", "-A", "-l", "app.kubernetes.io/name=spark-operator"):
        arguments = deployment["spec"]["template"]["spec"]["containers"][0].get("args", [])
        is_running = deployment["status"].get("readyReplicas")
        if is_running and "controller" in arguments and watches(arguments, namespace):
            return True
    return False


def watches(arguments: list[str], namespace: str) -> bool:
    options = dict(argument.split("=", 1) for argument in arguments if "=" in argument)
    listed = options.get("--namespaces", "").strip('"')
    if namespace in listed.split(","):
        return True
    if selector := options.get("--namespace-selector", "").strip('"'):
        return f"Namespace/{namespace}" in names(get("namespaces", "-l", selector))
    return not listed
