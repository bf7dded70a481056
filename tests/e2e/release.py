"""The chart as one release on the cluster."""

import json
import os
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path
from tempfile import TemporaryDirectory

from e2e.cluster import Body, Cluster, until
from support.kube.access import KubectlError
from support.kube.helm_chart import chart_of, chart_without_schemas, helm
from support.kube.operator_process import is_unexpected_error

OPERATOR = "app.kubernetes.io/name=forebay-operator"
IMAGE = os.environ.get("FOREBAY_IMAGE", "localhost/forebay:test")
SPARK_IMAGE = os.environ.get("FOREBAY_SPARK_IMAGE", "localhost/forebay-spark:test")
CPU_REQUEST = {"requests": {"cpu": "50m"}}
"""Small enough that the pods of several test files fit on two cores."""

active: list[Release] = []
"""The releases that this process is testing."""


class Release:
    """A Helm release in the namespace `name`, and by default named after it."""

    def __init__(self, cluster: Cluster, namespaces: Sequence[str], name: str = "", helm_name: str = "") -> None:
        """`namespaces` are those in which it runs resources. By default, the operator has a namespace of its own."""
        self.cluster = cluster
        self.name = name or f"{namespaces[0]}-system"
        self.helm_name = helm_name or self.name
        self.namespaces = list(namespaces)
        self.image = IMAGE

    def helm(self, *arguments: object, stdin: str = "") -> str:
        environment = {"PATH": os.environ["PATH"], "HOME": "/tmp", "KUBECONFIG": str(self.cluster.kubeconfig)}
        return helm(*arguments, "-n", self.name, stdin=stdin, environment=environment)

    def create_namespaces(self) -> None:
        """Create all namespaces, enforcing the restricted Pod Security Standard."""
        labels = {"pod-security.kubernetes.io/enforce": "restricted"}
        bodies = [
            {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name, "labels": labels}}
            for name in {self.name, *self.namespaces}
        ]
        self.cluster.apply(*bodies, namespace="default")

    def delete_namespaces(self, *, wait: bool) -> None:
        names = {self.name, *self.namespaces}
        self.cluster("delete", "namespace", *names, "--ignore-not-found", f"--wait={wait}", within=330)

    def install(self, commit: str = "", *, wait: bool = True, spark_image: str = "", **values: object) -> None:
        """Install or upgrade to the current version, or to that of a commit. By default, wait for the operator."""
        suffix = f"-{commit}" if commit else ""
        self.image = IMAGE + suffix
        values |= {
            "namespaces": self.namespaces,
            "crds": {"enabled": False},
            "image": image_values(self.image),
            "spark": {"image": image_values(spark_image or SPARK_IMAGE + suffix)},
            "service": {"resources": CPU_REQUEST},
        }
        # The validation takes seconds, and integration/chart has a stricter one.
        options = ["--values", "-", f"--wait={wait}", "--timeout=300s", "--disable-openapi-validation"]
        with TemporaryDirectory() as directory:
            chart = chart_of(commit, Path(directory)) if commit else chart_without_schemas()
            self.helm("upgrade", "--install", self.helm_name, chart, *options, stdin=json.dumps(values))

    def uninstall(self) -> None:
        self.assert_no_logged_errors()
        self.helm("uninstall", self.helm_name, "--wait", "--timeout", "120s")
        # Helm does not wait for the pod, which has lost its permissions.
        until(lambda: not self.operators())

    def operators(self) -> list[Body]:
        """Pods of the operator."""
        return self.cluster.items("pods", self.name, OPERATOR)

    def assert_no_logged_errors(self) -> None:
        """Assert that the operator's logs have no unexpected error."""
        found = []
        for body in self.operators():
            try:
                lines = self.cluster("logs", "-n", self.name, body["metadata"]["name"]).splitlines()
            except KubectlError:
                continue  # the pod is starting or gone
            found += filter(is_unexpected_error, lines)
        assert not found, found


def image_values(image: str) -> Body:
    repository, _, tag = image.rpartition(":")
    return {"repository": repository, "tag": tag, "pullPolicy": "IfNotPresent"}


@contextmanager
def installed(cluster: Cluster, namespaces: Sequence[str], commit: str = "") -> Iterator[Release]:
    """Run an operator for new namespaces. At the end, assert that it has logged no unexpected error."""
    with in_new_namespaces(Release(cluster, namespaces)) as release:
        release.install(commit)
        yield release


@contextmanager
def in_new_namespaces(release: Release) -> Iterator[Release]:
    """Like `installed`, but leave the installation to the caller."""
    release.delete_namespaces(wait=True)  # those of an interrupted run
    release.create_namespaces()
    active.append(release)
    try:
        yield release
        release.assert_no_logged_errors()
    finally:
        active.remove(release)
        release.delete_namespaces(wait=False)
