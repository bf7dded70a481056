"""The chart on a real cluster: any that KUBECONFIG names, if it is near.

    export KUBECONFIG=... FOREBAY_IMAGE=localhost/forebay:test
    pytest tests/e2e

That image and FOREBAY_SPARK_IMAGE have to be on the nodes, or where they can pull them. One release is installed for
all tests; its definitions of resources are cluster-wide, so what an earlier run left is removed first.
"""

import os
from collections.abc import Iterator
from pathlib import Path

import pytest

from e2e.cluster import Cluster, GuardError
from e2e.namespace import KINDS, ClusterNamespace
from e2e.release import Release
from support.common.prerequisites import missing
from support.kube.access import KubectlError, program
from support.kube.operator_namespace import QUICKSTART
from support.spark.spark_operator import spark_applications

RELEASE, NEWS, SCRATCH = "forebay-e2e", "forebay-e2e-news", "forebay-e2e-scratch"
RESTORED = "forebay-e2e-restored"
UPGRADED = "forebay-e2e-upgraded"
BUSY = "forebay-e2e-busy"
BROKER = "forebay-e2e-broker"
"""Each of these three has a release of its own, so that an upgrade restarts no other test's pods."""
TEST_TIMEOUT_SECONDS = 1200
"""The timeout of each test, in seconds."""
CLUSTER = pytest.StashKey[Cluster]()


def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    """Raise the timeout, because pods are slow to start and stop."""
    for item in items:
        if item.path.is_relative_to(Path(__file__).parent):
            item.add_marker(pytest.mark.timeout(TEST_TIMEOUT_SECONDS))


@pytest.fixture(scope="session")
def cluster(pytestconfig: pytest.Config) -> Iterator[Cluster]:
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
        pytestconfig.stash[CLUSTER] = cluster
        yield cluster
    except GuardError as error:
        pytest.exit(str(error), returncode=2)
    finally:
        cluster.api.close()


@pytest.fixture(scope="session")
def release(cluster: Cluster) -> Iterator[Release]:
    """The installed chart, which runs resources of three namespaces."""
    image = os.environ.get("FOREBAY_IMAGE", "localhost/forebay:test")
    release = Release(cluster, RELEASE, [NEWS, SCRATCH, RESTORED], image)
    repository, _, tag = os.environ.get("FOREBAY_SPARK_IMAGE", "localhost/forebay-spark:test").rpartition(":")
    release.values["spark"] = {"image": {"repository": repository, "tag": tag}}
    release.remove()
    release.create_namespaces()
    release.install()
    yield release
    release.remove()


@pytest.fixture(scope="session")
def quickstart(release: Release, cluster: Cluster, tmp_path_factory: pytest.TempPathFactory) -> ClusterNamespace:
    """The quick start, Ready."""
    namespace = ClusterNamespace(cluster, NEWS, tmp_path_factory.mktemp("news"))
    namespace.apply_directory(QUICKSTART)
    namespace.until_ready()
    return namespace


@pytest.fixture(scope="session")
def spark_kind(release: Release, cluster: Cluster) -> Iterator[None]:
    """SparkApplications, until no test looks at the operator's log any more."""
    with spark_applications(cluster):
        yield


@pytest.fixture
def scratch(release: Release, cluster: Cluster, tmp_path: Path) -> Iterator[ClusterNamespace]:
    """Provide a namespace whose resources are deleted after the test."""
    yield ClusterNamespace(cluster, SCRATCH, tmp_path)
    if cluster.exists("namespace", SCRATCH):
        cluster("delete", f"{KINDS},jobs,pvc", "--all", "-n", SCRATCH, "--wait=false")


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport(item, call):
    """Attach cluster diagnostics to the report of a failed test."""
    report = yield
    cluster = item.config.stash.get(CLUSTER, None)
    if report.failed and cluster:
        report.sections += [
            (name, collect_diagnostics(cluster, name))
            for name in (RELEASE, NEWS, SCRATCH, RESTORED, UPGRADED, BUSY, BROKER)
        ]
    return report


@pytest.fixture(autouse=True)
def no_operator_errors(release: Release) -> Iterator[None]:
    """After any test: the operator had no unexpected error."""
    yield
    assert not release.logged_errors()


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
