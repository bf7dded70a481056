"""The quick start, from its installation through pod failures to its removal."""

import json
import os
import subprocess
from pathlib import Path

import grpc
import pytest

from e2e.cluster import Body, Cluster, until
from e2e.namespace import ClusterNamespace
from e2e.plugin import PLUGIN, plugin
from e2e.release import Release
from forebay.client import Outcome
from support.common.direct import blocking_channel
from support.common.eventually import eventually
from support.kube.operator_namespace import QUICKSTART
from support.outfeed.examples import DIRECTORY, example_articles

NAMESPACE = "forebay-e2e-news"
NAMESPACES = [NAMESPACE]
TAKEN = {str(Outcome.OUTCOME_ACCEPTED), str(Outcome.OUTCOME_DUPLICATE)}
"""A duplicate is one whose first confirmation got lost."""


@pytest.fixture(scope="module")
def quickstart(release: Release, cluster: Cluster, tmp_path_factory: pytest.TempPathFactory) -> ClusterNamespace:
    namespace = ClusterNamespace(cluster, NAMESPACE, tmp_path_factory.mktemp("news"))
    namespace.apply_directory(QUICKSTART)
    namespace.until_ready()
    return namespace


async def all_arrive(quickstart: ClusterNamespace, outcomes: dict[str, str]) -> None:
    """Assert that all confirmed articles reach `east`: `hub` has none queued and `east` knows every message-id."""
    assert set(outcomes.values()) <= TAKEN

    async def drained() -> bool:
        async with quickstart.outfeed("hub") as client:
            (east,) = await client.peers("east")
        return not east.queue_length and not east.backlog.entries and not any(c.in_flight for c in east.connections)

    await eventually(drained, within=240, every=1)
    async with quickstart.outfeed("east") as client:
        verdicts = [verdict async for verdict in client.offer([stub(message_id) for message_id in outcomes])]
    assert {verdict.outcome for verdict in verdicts} == {Outcome.OUTCOME_DUPLICATE}


def stub(message_id: str) -> bytes:
    """Build a minimal article. Only the message-id matters for duplicate detection."""
    head = "Path: e2e!not\r\nFrom: a@b.example\r\nNewsgroups: misc.test\r\nSubject: stub\r\n"
    return f"{head}Message-ID: {message_id}\r\nDate: Fri, 27 Nov 2026 12:00:00 +0000\r\n\r\nHello.\r\n".encode()


def identities(quickstart: ClusterNamespace) -> dict[str, str]:
    """The uids of resources, pods and claims."""
    kinds = "spills,outfeeds,peerfeeds,statefulsets,pods,pvc"
    bodies = quickstart.cluster.items(kinds, quickstart.namespace)
    return {f"{body['kind']}/{body['metadata']['name']}": body["metadata"]["uid"] for body in bodies}


def services(namespace: ClusterNamespace) -> dict[str, Body]:
    """The services that the Spill knows, by uid."""
    return {service["uid"]: service for service in namespace.get("spill", "main")["status"]["services"]}


async def offer_all(quickstart: ClusterNamespace, outfeed: str) -> set[int]:
    """Offer the example articles and return the distinct outcomes."""
    articles = [article.content for article in example_articles()]
    async with quickstart.outfeed(outfeed) as client:
        return {verdict.outcome async for verdict in client.offer(articles)}


def test_helm_test_passes(release: Release, quickstart: ClusterNamespace):
    release.helm("test", release.name, "--timeout", "180s")


def test_resources_report_observed_generation_and_condition_reasons(quickstart: ClusterNamespace):
    for kind, name in (("spill", "main"), ("outfeed", "hub"), ("peerfeed", "east")):
        body = quickstart.get(kind, name)
        assert body["status"]["observedGeneration"] == body["metadata"]["generation"]
        assert all(condition["reason"] for condition in body["status"]["conditions"])


def test_articles_offered_from_another_pod_through_the_service_are_accepted(quickstart: ClusterNamespace):
    with quickstart.feeding("hub", "west-outfeed-0", 20) as feeding:
        outcomes = feeding.finish()
    assert len(outcomes) == 20
    assert set(outcomes.values()) == {str(Outcome.OUTCOME_ACCEPTED)}


async def test_all_offered_articles_reach_the_downstream_outfeed(quickstart: ClusterNamespace):
    assert await offer_all(quickstart, "hub") <= {Outcome.OUTCOME_ACCEPTED, Outcome.OUTCOME_DUPLICATE}

    async def everywhere() -> bool:
        async with quickstart.outfeed("hub") as client:
            (east,) = await client.peers("east")
        return not east.queue_length and not east.backlog.entries and east.counters.accepted >= len(example_articles())

    await eventually(everywhere, within=120, every=0.5)
    assert await offer_all(quickstart, "east") == {Outcome.OUTCOME_DUPLICATE}


def test_client_without_tls_cannot_connect(quickstart: ClusterNamespace):
    with quickstart.cluster.forwarded("service/hub-outfeed", quickstart.namespace, 7119) as port:
        channel = blocking_channel(f"127.0.0.1:{port}")
        with pytest.raises(grpc.FutureTimeoutError):
            grpc.channel_ready_future(channel).result(timeout=5)
        channel.close()


def test_pods_run_under_the_restricted_pod_security_standard(quickstart: ClusterNamespace, cluster: Cluster):
    """The namespace label makes admission reject pods that do not comply."""
    labels = cluster.json("get", "namespace", quickstart.namespace)["metadata"]["labels"]
    assert labels["pod-security.kubernetes.io/enforce"] == "restricted"
    until(lambda: all(quickstart.pod_ready(name) for name in ("hub-outfeed-0", "main-valkey-0")))


async def test_status_command_lists_the_quickstart_resources_and_pods(quickstart: ClusterNamespace):
    found = (await plugin(quickstart, "status")).json()
    assert found["problems"] == []
    titles = {f"{each['kind']}/{each['name']}": each for each in found["resources"]}
    assert {"Spill/main", "Outfeed/hub", "Outfeed/east", "Outfeed/west"} <= titles.keys()
    assert {child["name"] for child in titles["Outfeed/hub"]["children"]} == {"east", "west"}
    assert [pod["name"] for pod in titles["Outfeed/hub"]["pods"]] == ["hub-outfeed-0"]


async def test_peers_command_lists_the_peers_of_the_outfeed(quickstart: ClusterNamespace):
    assert {peer["name"] for peer in (await plugin(quickstart, "peers", "hub")).json()} == {"east", "west"}


async def test_explain_command_returns_a_result_for_each_peer(quickstart: ClusterNamespace):
    article = next(DIRECTORY.glob("*.article"))
    assert {peer["peer"] for peer in (await plugin(quickstart, "explain", "hub", article)).json()["peers"]} == {
        "east",
        "west",
    }


async def test_kubectl_client_certificate_is_issued_and_authorized(quickstart: ClusterNamespace):
    [own] = [client for client in (await plugin(quickstart, "clients", "hub")).json() if client["client"] == "kubectl"]
    assert own["principals"] == [f"kubectl.{quickstart.namespace}.client.forebay"]
    assert (await plugin(quickstart, "access", "hub", "--check", "kubectl", "ListPeers")).json()["allowed"]


def test_top_command_reconnects_after_the_pod_is_replaced(quickstart: ClusterNamespace, tmp_path: Path):
    command = [PLUGIN, "top", "hub", "-n", NAMESPACE, "-o", "json"]
    environment = {
        "PATH": os.environ["PATH"],
        "KUBECONFIG": quickstart.cluster.kubeconfig,
        "HOME": quickstart.directory,
        "TMPDIR": tmp_path,
    }
    with subprocess.Popen(command, env=environment, stdout=subprocess.PIPE, text=True) as process:
        try:
            assert json.loads(process.stdout.readline())["peers"]
            quickstart.replace_pod("hub-outfeed-0")
            since = quickstart.get("pod", "hub-outfeed-0")["metadata"]["creationTimestamp"]
            assert any(json.loads(line)["time"] > since for line in process.stdout)
        finally:
            process.terminate()
    assert not [*tmp_path.iterdir()]


@pytest.mark.parametrize("force", [True, False], ids=["killed", "deleted"])
async def test_no_confirmed_article_is_lost_when_pods_are_deleted_during_a_feed(
    quickstart: ClusterNamespace, force: bool
):
    with quickstart.feeding("hub", "west-outfeed-0") as feeding:
        feeding.until(50)
        for pod in ("east-outfeed-0", "main-valkey-0", "hub-outfeed-0"):
            quickstart.replace_pod(pod, force=force)
            feeding.until(len(feeding.outcomes) + 50)
        outcomes = feeding.finish()
    quickstart.until_ready()
    await all_arrive(quickstart, outcomes)


def test_resources_survive_operator_uninstall_and_are_adopted_on_reinstall(
    quickstart: ClusterNamespace, release: Release
):
    before = identities(quickstart)
    release.uninstall()
    assert identities(quickstart) == before
    quickstart.edit("peerfeed", "west", window=321)
    release.install()
    quickstart.until_ready()
    assert identities(quickstart) == before


def test_a_deleted_outfeed_is_purged_on_request_and_leaves_its_volume(quickstart: ClusterNamespace, cluster: Cluster):
    uid = quickstart.get("outfeed", "hub")["metadata"]["uid"]
    cluster("delete", "outfeed", "hub", "-n", NAMESPACE)
    until(lambda: "detachedAt" in services(quickstart)[uid])
    assert not cluster.items("jobs", NAMESPACE)

    cluster("annotate", "spill", "main", f"forebay.dev/purge={uid}", "-n", NAMESPACE)
    until(lambda: uid not in services(quickstart), within=240)

    [job] = cluster.items("jobs", NAMESPACE)
    assert job["status"]["succeeded"] == 1
    assert cluster.exists("pvc", "data-hub-outfeed-0", "-n", NAMESPACE)


def test_without_the_operator_resources_can_be_deleted(quickstart: ClusterNamespace, release: Release):
    release.uninstall()
    quickstart.cluster("delete", "spills,outfeeds,peerfeeds", "--all", "-n", NAMESPACE)
    until(lambda: not quickstart.cluster.items("statefulsets", NAMESPACE))
