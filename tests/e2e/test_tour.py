"""`make tour`, which runs docs/tour.md. Before `make tour-clean`, the installation has pod failures and a reinstall.

The tests run in order, on one installation.
"""

import json
import os
import subprocess
from collections.abc import Iterator
from email.utils import formatdate
from pathlib import Path

import grpc
import pytest

from e2e.cluster import Body, Cluster, until
from e2e.namespace import KINDS, ClusterNamespace, condition
from e2e.plugin import PLUGIN, plugin
from e2e.release import OPERATOR, Release
from e2e.tour import OPTIONS, checked_section, make, tour_release
from forebay.api.quantities import parse_size
from forebay.client import Outcome
from support.common.direct import blocking_channel
from support.common.environment import CHECKOUT
from support.common.eventually import eventually
from support.common.tour import assert_memory_was_freed
from support.kube.operator_namespace import resource
from support.spark.spark_operator import SparkOperator

NAMESPACE = "forebay-e2e-tour"
TAKEN = {str(Outcome.OUTCOME_ACCEPTED), str(Outcome.OUTCOME_DUPLICATE)}
"""A duplicate is one whose first confirmation got lost."""


@pytest.fixture(scope="module")
def release(cluster: Cluster) -> Iterator[Release]:
    with tour_release(cluster, NAMESPACE) as release:
        yield release


@pytest.fixture(scope="module")
def namespace(release: Release, cluster: Cluster, tmp_path_factory: pytest.TempPathFactory) -> ClusterNamespace:
    return ClusterNamespace(cluster, NAMESPACE, tmp_path_factory.mktemp("tour"))


@pytest.fixture(scope="module")
def printed(namespace: ClusterNamespace) -> str:
    """The output of the only run of `make tour`."""
    with SparkOperator(namespace.cluster, NAMESPACE):
        return make(namespace, "tour", OPTIONS)


@pytest.fixture(scope="module")
def tour(namespace: ClusterNamespace, printed: str) -> ClusterNamespace:
    """The namespace after the tour."""
    return namespace


async def all_arrive(tour: ClusterNamespace, outcomes: dict[str, str]) -> None:
    """Assert that all confirmed articles reach `east`: `news` has none queued and `east` knows every message-id."""
    assert set(outcomes.values()) <= TAKEN

    async def drained() -> bool:
        async with tour.outfeed("news") as client:
            (east,) = await client.peers("east")
        return not east.queue_length and not east.backlog.entries and not any(c.in_flight for c in east.connections)

    await eventually(drained, within=240, every=1)
    async with tour.outfeed("east") as client:
        verdicts = [verdict async for verdict in client.offer([stub(message_id) for message_id in outcomes])]
    assert {verdict.outcome for verdict in verdicts} == {Outcome.OUTCOME_DUPLICATE}


def stub(message_id: str) -> bytes:
    """Build a minimal article. Only the message-id matters for duplicate detection."""
    head = "Path: e2e!not\r\nFrom: a@b.example\r\nNewsgroups: misc.test\r\nSubject: stub\r\n"
    return f"{head}Message-ID: {message_id}\r\nDate: {formatdate()}\r\n\r\nHello.\r\n".encode()


def identities(tour: ClusterNamespace) -> dict[str, str]:
    """The uids of resources, claims and all pods but the operator's."""
    bodies = tour.cluster.items(f"{KINDS},statefulsets,pvc", NAMESPACE)
    bodies += tour.cluster.items("pods", NAMESPACE, OPERATOR.replace("=", "!="))
    return {f"{body['kind']}/{body['metadata']['name']}": body["metadata"]["uid"] for body in bodies}


def services(namespace: ClusterNamespace) -> dict[str, Body]:
    """The services that the Spill knows, by uid."""
    return {service["uid"]: service for service in namespace.get("spill", "backlogs")["status"]["services"]}


def test_all_pods_start(printed: str):
    checked_section(printed, "Create the five services")


def test_each_service_answers_a_call(printed: str):
    checked_section(printed, "Call each service")


def test_spark_application_frees_nine_tenths_of_the_memory_of_the_backlog(tour: ClusterNamespace, printed: str):
    before = checked_section(printed, "See the backlog in Redis")
    after = checked_section(printed, "Compact the backlog with Spark")
    assert_memory_was_freed(before + after)
    compaction = tour.get("compaction", "merge")
    run = compaction["status"]["lastRun"]
    assert (run["trigger"], run["figures"]["ownersFailed"]) == ("Threshold", 0)
    assert condition(compaction, "Degraded")["status"] == "False"


def test_whole_backlog_is_delivered(printed: str):
    checked_section(printed, "Deliver the backlog")


def test_services_and_spark_fit_a_node_of_4_gib(tour: ClusterNamespace):
    """Kubernetes and its own pods need the rest. Spark deletes the executor, which is as large as the driver."""
    pods = tour.cluster.items("pods", NAMESPACE)
    [driver] = [pod for pod in pods if pod["metadata"]["name"].endswith("-driver")]
    containers = [container for pod in (*pods, driver) for container in pod["spec"]["containers"]]
    requests = [container["resources"].get("requests", {}).get("memory", "0Mi") for container in containers]
    assert sum(map(parse_size, requests)) <= parse_size("3400MiB")


def test_helm_test_passes(release: Release, tour: ClusterNamespace):
    release.helm("test", release.helm_name, "--timeout", "180s")


def test_resources_report_observed_generation_and_condition_reasons(tour: ClusterNamespace):
    for body in tour.cluster.items(KINDS, NAMESPACE):
        assert body["status"]["observedGeneration"] == body["metadata"]["generation"]
        assert all(each["reason"] for each in body["status"]["conditions"])
    for kind, name in (("announcer", "tracker"), ("conduitnode", "plant")):
        assert condition(tour.get(kind, name), "Ready")["reason"] == "Applied"


def test_client_without_tls_cannot_connect(tour: ClusterNamespace):
    with tour.cluster.forwarded("service/news-outfeed", tour.namespace, 7119) as port:
        channel = blocking_channel(f"127.0.0.1:{port}")
        with pytest.raises(grpc.FutureTimeoutError):
            grpc.channel_ready_future(channel).result(timeout=5)
        channel.close()


def test_pods_run_under_the_restricted_pod_security_standard(tour: ClusterNamespace, cluster: Cluster):
    """The namespace label makes admission reject pods that do not comply."""
    labels = cluster.json("get", "namespace", tour.namespace)["metadata"]["labels"]
    assert labels["pod-security.kubernetes.io/enforce"] == "restricted"
    until(lambda: all(tour.pod_ready(name) for name in ("news-outfeed-0", "backlogs-valkey-0")))


async def test_status_command_lists_the_resources_and_pods(tour: ClusterNamespace):
    found = (await plugin(tour, "status")).json()
    assert found["problems"] == []
    titles = {f"{each['kind']}/{each['name']}": each for each in found["resources"]}
    assert {
        "Spill/backlogs",
        "Outfeed/news",
        "Store/shop",
        "Announcer/tracker",
        "Router/office",
        "ConduitNode/plant",
    } <= titles.keys()
    assert {child["name"] for child in titles["Outfeed/news"]["children"]} == {"east"}
    assert [pod["name"] for pod in titles["Outfeed/news"]["pods"]] == ["news-outfeed-0"]


async def test_explain_command_returns_a_result_for_each_peer(tour: ClusterNamespace):
    article = tour.directory / "new.article"
    article.write_bytes(stub("<new@e2e.example>"))
    [peer] = (await plugin(tour, "explain", "news", article)).json()["peers"]
    assert peer["peer"] == "east"


async def test_kubectl_client_certificate_is_issued_and_authorized(tour: ClusterNamespace):
    [own] = [client for client in (await plugin(tour, "clients", "news")).json() if client["client"] == "kubectl"]
    assert own["principals"] == [f"kubectl.{tour.namespace}.client.forebay"]
    assert (await plugin(tour, "access", "news", "--check", "kubectl", "ListPeers")).json()["allowed"]


def test_top_command_reconnects_after_the_pod_is_replaced(tour: ClusterNamespace, tmp_path: Path):
    command = [PLUGIN, "top", "news", "-n", NAMESPACE, "-o", "json"]
    environment = {
        "PATH": os.environ["PATH"],
        "KUBECONFIG": tour.cluster.kubeconfig,
        "HOME": tour.directory,
        "TMPDIR": tmp_path,
    }
    with subprocess.Popen(command, env=environment, stdout=subprocess.PIPE, text=True) as process:
        try:
            assert json.loads(process.stdout.readline())["peers"]
            tour.replace_pod("news-outfeed-0")
            since = tour.get("pod", "news-outfeed-0")["metadata"]["creationTimestamp"]
            assert any(sample["peers"] and sample["time"] > since for sample in map(json.loads, process.stdout))
        finally:
            process.terminate()
    assert not [*tmp_path.iterdir()]


@pytest.fixture
def east_remembers_articles(tour: ClusterNamespace) -> Iterator[None]:
    """Give `east` a peer that wants nothing, because an Outfeed without any peer keeps no history."""
    wants_nothing = {"hosts": ["127.0.0.1"], "groups": ["unused"], "connections": {"initial": 0}}
    tour.apply(resource("Peerfeed", "idle", outfeedRef={"name": "east"}, **wants_nothing))
    tour.until_ready()
    yield
    tour.delete("peerfeed/idle")


@pytest.mark.usefixtures("east_remembers_articles")
@pytest.mark.parametrize("force", [True, False], ids=["killed", "deleted"])
async def test_no_confirmed_article_is_lost_when_pods_are_deleted_during_a_feed(tour: ClusterNamespace, force: bool):
    with tour.feeding("news", "office-router-0") as feeding:
        feeding.until(50)
        for pod in ("east-outfeed-0", "backlogs-valkey-0", "news-outfeed-0"):
            tour.replace_pod(pod, force=force)
            feeding.until(len(feeding.outcomes) + 50)
        outcomes = feeding.finish()
    tour.until_ready()
    await all_arrive(tour, outcomes)


def test_resources_survive_operator_uninstall_and_are_adopted_on_reinstall(tour: ClusterNamespace, release: Release):
    before = identities(tour)
    values = release.helm("get", "values", release.helm_name, "-o", "json")
    release.uninstall()
    assert identities(tour) == before
    tour.edit("peerfeed", "east", window=321)
    release.helm("install", release.helm_name, CHECKOUT / "charts" / "forebay", "--values", "-", "--wait", stdin=values)
    tour.until_ready()
    assert identities(tour) == before


def test_a_deleted_outfeed_is_purged_on_request_and_leaves_its_volume(tour: ClusterNamespace, cluster: Cluster):
    uid = tour.get("outfeed", "news")["metadata"]["uid"]
    cluster("delete", "outfeed", "news", "-n", NAMESPACE)
    until(lambda: "detachedAt" in services(tour)[uid])
    assert not cluster.items("jobs", NAMESPACE)

    cluster("annotate", "spill", "backlogs", f"forebay.dev/purge={uid}", "-n", NAMESPACE)
    until(lambda: uid not in services(tour), within=240)

    [job] = cluster.items("jobs", NAMESPACE)
    assert job["status"]["succeeded"] == 1
    assert cluster.exists("pvc", "data-news-outfeed-0", "-n", NAMESPACE)


def test_cleanup_deletes_all_resources_without_the_operator(tour: ClusterNamespace, release: Release):
    release.assert_no_logged_errors()
    make(tour, "tour-clean")
    assert not tour.cluster.exists("namespace", NAMESPACE)
