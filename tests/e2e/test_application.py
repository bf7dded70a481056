"""The Go examples in a namespace of their own use all five services, while both namespaces deny traffic by default."""

from collections.abc import Iterator
from pathlib import Path

import pytest
import yaml

from e2e.cluster import Cluster, until
from e2e.fault_injection import partitioned
from e2e.go_application import KINDS, Application, deployment, load_image, secret_name
from e2e.namespace import ClusterNamespace
from e2e.policy_enforcer import enforced_policies
from e2e.release import OPERATOR, Release, in_new_namespaces
from support.common.client_examples import PROGRAMS, has_failed_on_all_connections, results
from support.kube.access import as_stream

pytestmark = pytest.mark.long("outages in real time, on a cluster")

PLATFORM, SHOP = "forebay-e2e-platform", "forebay-e2e-shop"
MANIFESTS = Path(__file__).with_name("application.yaml")
FROM_SHOP = [{"namespaceSelector": {"matchLabels": {"kubernetes.io/metadata.name": SHOP}}}]
REFUSAL_SECONDS = 45
"""Enough for a busy machine, but less than the minute after which a kubelet refreshes a mounted configuration."""


@pytest.fixture
def release(cluster: Cluster, tmp_path: Path) -> Iterator[Release]:
    with enforced_policies(cluster), in_new_namespaces(Release(cluster, [PLATFORM, SHOP])) as release:
        release.install(wait=False, networkPolicy={"clients": FROM_SHOP, "egress": {"enabled": True}})
        load_image(tmp_path)
        yield release


def test_application_outlasts_a_renewal_rollouts_and_a_cut_until_its_name_is_removed(
    release: Release, cluster: Cluster, tmp_path: Path
):
    platform = ClusterNamespace(cluster, PLATFORM, tmp_path)
    shop = ClusterNamespace(cluster, SHOP, tmp_path)
    manifests = [*yaml.safe_load_all(MANIFESTS.read_text()), deployment(SHOP, PLATFORM)]
    cluster("apply", "-f", "-", stdin=as_stream(manifests))
    application = Application(shop)
    platform.until_ready()
    application.until_working()

    renew_certificates(release, shop)
    application.until_working()

    # The new pods have never trusted the old certificates.
    roll_out_services(platform)
    application.until_working()

    with partitioned(application.uid, command=b"--loop"):
        application.until_each(has_failed_on_all_connections)
    application.until_working()
    assert_no_message_is_missing(application)

    for kind in KINDS.values():
        platform.edit(kind, "main", clients=None, clientNamespaces=None)
    until(lambda: application.exits().keys() == set(PROGRAMS), REFUSAL_SECONDS)
    for program, log in application.exits().items():
        assert "PermissionDenied" in log, program
    until(lambda: not cluster.items("secrets", SHOP))


def renew_certificates(release: Release, shop: ClusterNamespace) -> None:
    """Replace the CA as the manual describes, so that the old certificates stop working."""

    def certificates() -> set[str]:
        return {shop.get("secret", secret_name(program, PLATFORM))["data"]["tls.crt"] for program in PROGRAMS}

    kubectl = release.cluster
    old = certificates()
    release.assert_no_logged_errors()
    kubectl("scale", "deployment", "-l", OPERATOR, "--replicas=0", "-n", release.name)
    until(lambda: not release.operators())
    kubectl("delete", "secret", f"forebay-ca-{PLATFORM}", "-n", release.name)
    kubectl("scale", "deployment", "-l", OPERATOR, "--replicas=1", "-n", release.name)
    until(lambda: old.isdisjoint(certificates()))
    # A change of a pod makes the kubelet refresh its Secrets now, and not in a minute.
    for namespace in PLATFORM, SHOP:
        kubectl("annotate", "pods", "--all", "example.com/renewed=true", "-n", namespace)


def roll_out_services(platform: ClusterNamespace) -> None:
    def service_pods() -> dict[str, str]:
        return {name: uid for name, uid in platform.pods().items() if name.startswith("main-")}

    old = set(service_pods().values())
    assert len(old) == len(KINDS)
    for kind in KINDS.values():
        platform.edit(kind, "main", pod={"annotations": {"example.com/rollout": "1"}})
    until(lambda: old.isdisjoint(service_pods().values()))
    until(lambda: sum(map(platform.pod_ready, service_pods())) == len(old))
    platform.until_ready()


def assert_no_message_is_missing(application: Application) -> None:
    """conduit is exempt: samples on their way to a subscriber that is not durable end with its connection."""

    def is_complete() -> bool:
        outputs = application.outputs()
        for program in "store", "router", "outfeed":
            numbers = set(results(outputs[program]))
            assert numbers == set(range(1, max(numbers) + 1)), program
        return True

    until(is_complete)
