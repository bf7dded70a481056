"""The chart on a real cluster: any that KUBECONFIG names, if it is near.

    export KUBECONFIG=... FOREBAY_IMAGE=localhost/forebay:test
    pytest tests/e2e

That image and FOREBAY_SPARK_IMAGE have to be on the nodes, or where they can pull them. Each test file has its own
namespaces and its own release, so that a failure affects no other. They share only the CRDs, which stay installed.
"""

import os
from collections.abc import Iterator
from pathlib import Path

import pytest

from e2e.cluster import Cluster, GuardError
from e2e.namespace import KINDS
from e2e.release import Release, active, installed
from support.common.prerequisites import missing
from support.kube.access import KubectlError, program
from support.kube.apiserver import install_crds
from support.spark.spark_operator import install_spark_crd

TEST_TIMEOUT_SECONDS = 1200
"""The timeout of each test, in seconds."""


def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    """Raise the timeout, because pods are slow to start and stop."""
    for item in items:
        if item.path.is_relative_to(Path(__file__).parent):
            item.add_marker(pytest.mark.timeout(TEST_TIMEOUT_SECONDS))


@pytest.fixture(scope="session")
def cluster() -> Iterator[Cluster]:
    """Provide kubectl for the cluster, after checking that it is safe to modify."""
    kubeconfig = os.environ.get("KUBECONFIG", "")
    if not kubeconfig:
        missing("needs a cluster: set KUBECONFIG")
    for name in ("kubectl", "helm"):
        if not program(name):
            missing(f"needs {name}")
    cluster = Cluster(Path(kubeconfig))
    try:
        cluster.guard()
        install_crds(cluster.kubeconfig)
        install_spark_crd(cluster)
        yield cluster
    except GuardError as error:
        pytest.exit(str(error), returncode=2)
    finally:
        cluster.api.close()


@pytest.fixture(scope="module")
def release(cluster: Cluster, request: pytest.FixtureRequest) -> Iterator[Release]:
    """The chart, installed for the `NAMESPACES` of the test file."""
    with installed(cluster, request.module.NAMESPACES) as release:
        yield release


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport():
    """Attach cluster diagnostics to the report of a failed test."""
    report = yield
    if report.failed:
        for release in active:
            for name in (release.name, *release.namespaces):
                report.sections.append((name, collect_diagnostics(release.cluster, name)))
    return report


def collect_diagnostics(cluster: Cluster, namespace: str) -> str:
    """Events, descriptions and logs."""
    texts = []
    for command in (
        ("get", "events", "--sort-by=.lastTimestamp"),
        ("get", f"{KINDS},all,pvc", "-o", "wide"),
        ("describe", f"{KINDS},pods,jobs"),
        ("logs", "-l", "app.kubernetes.io/part-of=forebay", "--tail=100", "--prefix"),
    ):
        try:
            texts.append(f"== kubectl {' '.join(command)}\n{cluster(*command, '-n', namespace)}")
        except KubectlError as error:
            texts.append(str(error))
    return "\n".join(texts)
