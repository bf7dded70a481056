"""The tour, in a namespace that denies ingress by default, with the NetworkPolicies enforced.

The tests run in order, on one installation.
"""

from collections.abc import Iterator
from pathlib import Path

import pytest
import yaml

from e2e.cluster import Body, Cluster, until
from e2e.helper_pod import helper_pod
from e2e.namespace import ClusterNamespace, condition
from e2e.policy_enforcer import delivered_from, enforced_policies
from e2e.release import Release
from e2e.tour import OPTIONS, checked_section, make, tour_release
from support.common.environment import CHECKOUT
from support.spark.spark_operator import SparkOperator

pytestmark = pytest.mark.extended

NAMESPACE, FOREIGN = "forebay-e2e-locked", "forebay-e2e-locked-foreign"
PROBER = Path(__file__).with_name("port_prober.py")
STRANGER = "stranger"
FROM_FOREIGN = [{"namespaceSelector": {"matchLabels": {"kubernetes.io/metadata.name": FOREIGN}}}]
EXECUTORS = {"matchLabels": {"app.kubernetes.io/component": "executor"}}


@pytest.fixture(scope="module")
def release(cluster: Cluster) -> Iterator[Release]:
    with (
        enforced_policies(cluster),
        tour_release(cluster, NAMESPACE, FOREIGN) as release,
        SparkOperator(cluster, NAMESPACE),
    ):
        yield release


@pytest.fixture(scope="module")
def namespace(release: Release, cluster: Cluster, tmp_path_factory: pytest.TempPathFactory) -> ClusterNamespace:
    namespace = ClusterNamespace(cluster, NAMESPACE, tmp_path_factory.mktemp("tour"))
    namespace.apply(policy("default-deny", policyTypes=["Ingress"]))
    return namespace


@pytest.fixture(scope="module")
def printed(namespace: ClusterNamespace) -> str:
    return make(namespace, "tour", OPTIONS)


@pytest.fixture(scope="module")
def tour(namespace: ClusterNamespace, printed: str) -> ClusterNamespace:
    return namespace


@pytest.fixture(scope="module")
def foreign(release: Release, tour: ClusterNamespace) -> ClusterNamespace:
    """Another namespace with one pod. It has the labels of the operator, which must not be enough."""
    [operator] = release.operators()
    pod = helper_pod(release, STRANGER)
    pod["metadata"]["labels"] = operator["metadata"]["labels"]
    foreign = ClusterNamespace(tour.cluster, FOREIGN, tour.directory)
    foreign.apply(pod)
    until(lambda: foreign.pod_ready(STRANGER))
    return foreign


def policy(name: str, **spec: object) -> Body:
    body = {"apiVersion": "networking.k8s.io/v1", "kind": "NetworkPolicy", "metadata": {"name": name}}
    return body | {"spec": {"podSelector": {}, **spec}}


def ports(tour: ClusterNamespace, labels: str = "", name: str = "") -> set[str]:
    """Return the ports that the running pods declare, as PROTOCOL/IP/PORT."""
    return {
        f"{port['protocol'].lower()}/{pod['status']['podIP']}/{port['containerPort']}"
        for pod in tour.cluster.items("pods", NAMESPACE, labels)
        if pod["status"]["phase"] == "Running"
        for container in pod["spec"]["containers"]
        for port in container.get("ports", ())
        if name in ("", port["name"])
    }


def reached(foreign: ClusterNamespace, targets: set[str]) -> set[str]:
    """Return those of the ports that the foreign pod reaches."""
    assert targets
    with delivered_from(foreign.get("pod", STRANGER)["status"]["podIP"]) as delivered:
        foreign.cluster("exec", "-n", FOREIGN, STRANGER, "--", "python3", "-c", PROBER.read_text(), *targets)
    return delivered


def upgrade(release: Release, values: Body) -> None:
    options = "--reuse-values", "--values", "-", "--wait", "--disable-openapi-validation"
    release.helm("upgrade", release.helm_name, CHECKOUT / "charts" / "forebay", *options, stdin=yaml.safe_dump(values))


@pytest.mark.parametrize(
    "heading",
    [
        "Create the five services",
        "Call each service",
        "See the backlog in Redis",
        "Compact the backlog with Spark",
        "Deliver the backlog",
    ],
)
def test_tour_prints_what_the_page_shows(printed: str, heading: str):
    checked_section(printed, heading)


def test_every_service_answers_the_operator(tour: ClusterNamespace):
    tour.until_ready()


def test_spill_has_only_its_tls_port(tour: ClusterNamespace):
    assert [each["port"] for each in tour.get("service", "backlogs-valkey")["spec"]["ports"]] == [6380]
    assert ports(tour, "app.kubernetes.io/name=valkey") == ports(tour, name="tls") != set()


def test_helm_test_passes(release: Release, tour: ClusterNamespace):
    release.helm("test", release.helm_name, "--timeout", "180s")


def test_foreign_pod_reaches_no_port_until_a_policy_admits_it(tour: ClusterNamespace, foreign: ClusterNamespace):
    targets = ports(tour)
    assert {target.partition("/")[0] for target in targets} == {"tcp", "udp"}
    assert reached(foreign, targets) == set()
    tour.apply(policy("welcome", ingress=[{"from": FROM_FOREIGN}]))
    until(lambda: reached(foreign, targets) == targets)
    tour.delete("networkpolicy/welcome")
    until(lambda: not reached(foreign, targets))


def test_run_whose_executors_are_cut_off_says_so_and_recovers(
    release: Release, tour: ClusterNamespace, foreign: ClusterNamespace
):
    only_dns = [{"ports": [{"port": 53, "protocol": "UDP"}]}]
    tour.apply(policy("cut-off", podSelector=EXECUTORS, policyTypes=["Egress"], egress=only_dns))
    compaction = yaml.safe_load((CHECKOUT / "examples/tour/spark/compaction.yaml").read_text())
    compaction["metadata"]["name"] = "again"
    del compaction["spec"]["threshold"]
    # Without a backlog, the job has no task, and would not wait for long.
    compaction["spec"]["sparkConf"] = {"spark.scheduler.maxRegisteredResourcesWaitingTime": "20m"}
    tour.apply(compaction)
    until(lambda: condition(tour.get("compaction", "again"), "Degraded").get("reason") == "ExecutorsNotRegistered", 480)
    run = tour.get("compaction", "again")["status"]["lastRun"]
    assert run["state"] == "Running"

    tour.delete("networkpolicy/default-deny")  # so that only the run's own policy protects it
    assert reached(foreign, ports(tour, f"forebay.dev/run={run['name']}")) == set()

    upgrade(release, {"networkPolicy": {"egress": {"enabled": True}}})
    until(lambda: tour.get("compaction", "again")["status"]["lastRun"]["state"] == "Succeeded", 480)
    assert tour.get("compaction", "again")["status"]["lastRun"]["name"] == run["name"]
    tour.delete("compaction/again")


def test_value_for_metrics_opens_only_the_health_ports(
    release: Release, tour: ClusterNamespace, foreign: ClusterNamespace
):
    upgrade(release, {"networkPolicy": {"metrics": FROM_FOREIGN}})
    until(lambda: reached(foreign, ports(tour)) == ports(tour, name="health"))


def test_cleanup_removes_the_tour(tour: ClusterNamespace, release: Release):
    release.assert_no_logged_errors()
    make(tour, "tour-clean")
    assert not tour.cluster.exists("namespace", NAMESPACE)
