"""The chart as one release on the cluster."""

import io
import json
import os
import subprocess
import tarfile
from collections.abc import Sequence
from pathlib import Path

from e2e.cluster import Body, Cluster, until
from support.common.environment import CHECKOUT
from support.kube.access import KubectlError
from support.kube.helm_chart import CHART, helm
from support.kube.operator_process import is_unexpected_error

GROUP = "forebay.dev"
OPERATOR = "app.kubernetes.io/name=forebay-operator"
FIRST_RELEASE = "84a5cdb"
SECOND_RELEASE = "f5426c90"
THIRD_RELEASE = "8fb472d3"
"""The commits of versions 0.1.0 to 0.3.0; tests/cluster/images.sh appends them to the tags of their images."""


def git(*arguments: str) -> bytes:
    return subprocess.run(["git", "-C", CHECKOUT, *arguments], check=False, capture_output=True).stdout


def chart_of(commit: str, directory: Path) -> Path:
    """The chart of a commit, extracted below `directory`."""
    with tarfile.open(fileobj=io.BytesIO(git("archive", commit, "charts/forebay"))) as archive:
        archive.extractall(directory, filter="data")
    return directory / "charts" / "forebay"


class Release:
    """A Helm release, named after its namespace."""

    def __init__(self, cluster: Cluster, name: str, namespaces: Sequence[str], image: str) -> None:
        """`namespaces` are those in which it runs resources."""
        self.cluster = cluster
        self.name = name
        self.namespaces = list(namespaces)
        repository, _, tag = image.rpartition(":")
        image_values = {"repository": repository, "tag": tag, "pullPolicy": "IfNotPresent"}
        self.values: Body = {"namespaces": self.namespaces, "image": image_values}

    @property
    def spark_image(self) -> str:
        return "{repository}:{tag}".format(**self.values["spark"]["image"])

    def helm(self, *arguments: object, stdin: str = "") -> str:
        environment = {"PATH": os.environ["PATH"], "HOME": "/tmp", "KUBECONFIG": str(self.cluster.kubeconfig)}
        return helm(*arguments, "-n", self.name, stdin=stdin, environment=environment)

    def create_namespaces(self) -> None:
        """Create all namespaces, enforcing the restricted Pod Security Standard."""
        for name in (self.name, *self.namespaces):
            labels = {"pod-security.kubernetes.io/enforce": "restricted"}
            body = {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name, "labels": labels}}
            until(lambda body=body: self.cluster.apply(body, namespace="default"))

    def install(self, chart: Path = CHART, *, wait: bool = True) -> None:
        """Install or upgrade, and by default wait for the operator."""
        options = ["--values", "-", *(["--wait"] if wait else []), "--timeout", "120s"]
        self.helm("upgrade", "--install", self.name, chart, *options, stdin=json.dumps(self.values))

    def uninstall(self) -> None:
        self.helm("uninstall", self.name, "--wait", "--timeout", "120s")

    def remove(self) -> None:
        """Remove the release, its namespaces and the CRDs, including leftovers from an earlier run."""
        if self.name in self.helm("list", "--all", "--short").split():
            self.uninstall()
        for name in (*self.namespaces, self.name):
            self.cluster("delete", "namespace", name, "--ignore-not-found", "--timeout=120s")
        names = [name for name in self.cluster("get", "crds", "-o", "name").split() if name.endswith(GROUP)]
        if names:
            self.cluster("delete", *names, "--timeout=120s")

    def operators(self) -> list[Body]:
        """Pods of the operator."""
        return self.cluster.items("pods", self.name, OPERATOR)

    def logged_errors(self) -> list[str]:
        """Return the unexpected errors in the operator's logs."""
        found = []
        for body in self.operators():
            try:
                lines = self.cluster("logs", "-n", self.name, body["metadata"]["name"], within=30).splitlines()
            except KubectlError:
                continue  # the pod is starting or gone
            found += filter(is_unexpected_error, lines)
        return found

    def wait_for_operator(self) -> None:
        """Wait until the Deployment has all its replicas."""
        self.cluster("rollout", "status", f"deployment/{self.name}", "-n", self.name, "--timeout=120s")
