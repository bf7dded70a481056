"""The chart on a real cluster: any that KUBECONFIG names, if it is near.

    export KUBECONFIG=... FOREBAY_IMAGE=localhost/forebay:test
    pytest tests/e2e

That image and FOREBAY_SPARK_IMAGE have to be on the nodes, or where they can pull them. Each test file has its own
namespaces and its own release, so that files can run at the same time. They share only the CRDs, which stay installed.
"""

import fcntl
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
LONGEST_FILES = (
    "test_store_mirrors",
    "test_compaction",
    "test_store_upgrade",
    "test_continuous_archive",
    "test_telemetry",
    "test_quickstart",
    "test_scheduled_backup",
    "test_upgrade",
)
"""They start first, so that the workers finish together."""


def pytest_configure(config: pytest.Config) -> None:
    config.option.loadscopereorder = False  # xdist would order the files by their number of tests


def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    """Order the files, and raise the timeout, because pods are slow to start and stop."""
    ranks = {Path(__file__).with_stem(name): rank for rank, name in enumerate(LONGEST_FILES)}
    items.sort(key=lambda item: ranks.get(item.path, len(ranks)))
    for item in items:
        if item.path.is_relative_to(Path(__file__).parent):
            item.add_marker(pytest.mark.timeout(TEST_TIMEOUT_SECONDS))


@pytest.fixture(scope="session")
def cluster(tmp_path_factory: pytest.TempPathFactory, testrun_uid: str) -> Iterator[Cluster]:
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
        install_crds_once(cluster, tmp_path_factory.getbasetemp().parent / f"crds-{testrun_uid}")
        yield cluster
    except GuardError as error:
        pytest.exit(str(error), returncode=2)
    finally:
        cluster.api.close()


def install_crds_once(cluster: Cluster, marker: Path) -> None:
    """Install the CRDs in the first worker, while the others wait."""
    with marker.open("a") as file:
        fcntl.flock(file, fcntl.LOCK_EX)
        if not marker.read_text():
            install_crds(cluster.kubeconfig)
            install_spark_crd(cluster)
            file.write("installed")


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
