"""The manual's worker, applied by a namespace administrator, and a team that sends it jobs from another namespace."""

from base64 import b64decode
from collections.abc import Iterator
from pathlib import Path

import pytest

from e2e.cluster import Cluster, until
from e2e.namespace import ClusterNamespace, condition
from e2e.release import Release
from forebay.client import Store
from forebay.common.errors import PermissionDeniedError
from support.common.certificate_authority import mount
from support.common.environment import CHECKOUT
from support.kube.operator_namespace import resource

pytestmark = pytest.mark.long("repeats on a cluster what integration tests cover")

OWNER = "forebay-e2e-owner"
TEAM = "forebay-e2e-team"
NAMESPACES = [OWNER, TEAM]
PAGE = CHECKOUT / "docs" / "operations" / "teams.md"
GRANT = {"namespace": TEAM, "names": ["shop.*"], "write": ["jobs"]}


@pytest.fixture
def owner(release: Release, cluster: Cluster, tmp_path: Path) -> Iterator[ClusterNamespace]:
    release.install(userRoles=True)
    manifests = (
        PAGE.read_text().split("```")[1].removeprefix("yaml").replace("registry.example.com/worker", release.image)
    )
    cluster("create", "rolebinding", "owner", "--clusterrole=admin", "--user=owner", "-n", OWNER)
    until(lambda: cluster("auth", "can-i", "create", "stores.forebay.dev", "--as=owner", "-n", OWNER))
    cluster("apply", "--as=owner", "-n", OWNER, "-f", "-", stdin=manifests)
    yield ClusterNamespace(cluster, OWNER, tmp_path)
    release.uninstall()  # Its ClusterRoles would outlast the namespaces.


@pytest.fixture
def team(owner: ClusterNamespace, cluster: Cluster, tmp_path: Path) -> ClusterNamespace:
    namespace, store = ClusterNamespace(cluster, TEAM, tmp_path), {"name": "tasks", "namespace": OWNER}
    user = resource("StoreUser", "web", storeRef=store, permissions=[{"write": ".*", "read": ".*"}])
    namespace.apply(user, resource("StoreQueue", "shop.orders", storeRef=store))
    return namespace


async def test_worker_processes_the_jobs_of_a_team_while_it_has_a_grant(
    owner: ClusterNamespace, team: ClusterNamespace
):
    def set_grants(grants: list[object], reason: str) -> None:
        owner.edit("store", "tasks", grants=grants)
        resources = ("storeuser", "web"), ("storequeue", "shop.orders")
        until(lambda: all(condition(team.get(*each), "Ready").get("reason") == reason for each in resources))

    set_grants([GRANT], "Applied")
    owner.until_ready()
    files = {key: b64decode(value) for key, value in team.get("secret", "web-storeuser")["data"].items()}
    with owner.cluster.forwarded("service/tasks-store", OWNER, "grpc") as port:
        async with Store.connect(f"localhost:{port}", mount(team.directory / "web", files)) as store:
            await store.publish("jobs", b"invoice")
            await store.publish("shop.orders", b"kept")
            until(lambda: "done: invoice" in owner.cluster("logs", "deployment/worker", "-n", OWNER))
            owner.cluster("annotate", "store/tasks", "forebay.dev/paused=true", "-n", OWNER)
            set_grants([], "NotGranted")
            with pytest.raises(PermissionDeniedError):
                await store.get("shop.orders")
            owner.delete("secret/tasks-store-config")
            owner.cluster("annotate", "store/tasks", "forebay.dev/paused-", "-n", OWNER)
            until(lambda: "GrantRevoked" in str(condition(owner.get("store", "tasks"), "Degraded")))
            set_grants([GRANT], "Applied")
            assert [each.message.body for each in await store.get("shop.orders")] == [b"kept"]
