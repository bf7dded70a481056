"""Runs `make tour` on the cluster, and checks what it prints."""

import shlex
import sys
from collections.abc import Iterator
from contextlib import contextmanager

from e2e.cluster import Cluster
from e2e.guide import run_script
from e2e.namespace import ClusterNamespace
from e2e.release import IMAGE, SPARK_IMAGE, Release, in_new_namespaces
from support.common.environment import CHECKOUT
from support.common.manual import assert_shown_output
from support.common.tour import VARYING

OPTIONS = f"--images {IMAGE} {SPARK_IMAGE} --engine SparkApplication"


@contextmanager
def tour_release(cluster: Cluster, namespace: str, *others: str) -> Iterator[Release]:
    """Yield the release that the page installs. Its namespace exists before the tour, to enforce pod security."""
    with in_new_namespaces(Release(cluster, [namespace, *others], namespace, "forebay")) as release:
        # With this label, the tour takes the namespace for its own.
        cluster("label", "namespace", namespace, "app.kubernetes.io/created-by=forebay-tour")
        try:
            yield release
        finally:
            # After a failure, its ClusterRoles and its admission policy would outlast the namespace.
            release.helm("uninstall", release.helm_name, "--ignore-not-found")


def make(namespace: ClusterNamespace, target: str, arguments: str = "") -> str:
    # Otherwise it would install a second virtual environment, unless the tests run in `.venv`.
    command = ["make", "-C", str(CHECKOUT), f"VENV={sys.prefix}", "--old-file=venv-commands"]
    command += [target, f"NAMESPACE={namespace.namespace}", f"ARGS=--yes {arguments}"]
    result = run_script(namespace, shlex.join(command))
    assert "Warning" not in result.stderr, result.stderr
    return result.stdout


def checked_section(printed: str, heading: str) -> str:
    """Assert that the tour printed what a section of the page shows, and return that part of the output."""
    output = printed.partition(f"\n## {heading}\n")[2].partition("\n## ")[0]
    assert_shown_output("tour", heading, output, VARYING)
    return output
