"""The Kubernetes lease, with a fake API server that enforces resourceVersion. Operator tests use a real one."""

from random import Random

import pytest

from forebay.common.errors import LeaseError, SettingsError
from forebay.runtime import KubeApi, KubeLease, Lease, in_cluster
from forebay.runtime.leases.kube_lease import NOTE
from support.common.fake_clock import FakeClock
from support.kube.fake_lease_api import TOKEN, FakeLeaseApi

pytestmark = pytest.mark.slow


@pytest.fixture
async def server():
    server = FakeLeaseApi()
    await server.start()
    yield server
    await server.stop()


@pytest.fixture
def account(tmp_path):
    (tmp_path / "token").write_text(TOKEN + "\n")
    (tmp_path / "namespace").write_text("news")
    return tmp_path


@pytest.fixture
async def api(server, account):
    async with KubeApi(f"http://127.0.0.1:{server.port}", account) as api:
        yield api


@pytest.fixture
def clock():
    return FakeClock()


@pytest.fixture
def lease(api, clock):
    """Return a factory of clients for the same Lease, one per simulated pod."""
    return lambda: KubeLease(api, api.namespace, "store-a", clock)


def spec(server):
    return server.objects["store-a"]["spec"]


async def test_a_lease_is_created_by_its_first_holder(server, lease):
    assert await lease().take("pod-1", 15) == 1
    assert spec(server)["holderIdentity"] == "pod-1"
    assert spec(server)["leaseDurationSeconds"] == 15
    assert spec(server)["acquireTime"] == "2023-11-14T22:13:20.000000Z"
    assert await lease().holder() == "pod-1"


async def test_lease_is_taken_over_only_after_being_unchanged_for_its_duration(server, lease, clock):
    mine, other = lease(), lease()
    await mine.take("pod-1", 15)
    assert await other.take("pod-2", 15) is None
    clock.advance(14)
    await mine.renew("pod-1", 15)
    assert await other.take("pod-2", 15) is None
    clock.advance(15)
    assert await other.take("pod-2", 15) is None
    clock.advance(0.1)
    assert await other.take("pod-2", 15) == 2
    assert not await mine.renew("pod-1", 15)


async def test_lease_expiry_ignores_stored_timestamps_and_the_wall_clock(server, lease, clock):
    await lease().take("pod-1", 15)
    server.edit("store-a", renewTime="1999-01-01T00:00:00.000000Z")
    assert await lease().take("pod-2", 15) is None
    clock.set_wall(4e9)
    assert await lease().take("pod-2", 15) is None


async def test_a_released_lease_is_free_at_once(server, lease):
    mine = lease()
    await mine.take("pod-1", 15)
    await mine.release("pod-1")
    assert await mine.holder() == ""
    assert await lease().take("pod-2", 15) == 2


async def test_releasing_a_lease_held_by_another_pod_does_nothing(server, lease):
    await lease().take("pod-1", 15)
    await lease().release("pod-2")
    assert await lease().holder() == "pod-1"


async def test_only_one_of_two_pods_racing_to_take_a_lease_succeeds(server, lease):
    await lease().take("pod-0", 15)
    await lease().release("pod-0")
    server.before_put = lambda: server.edit("store-a", holderIdentity="pod-2", leaseTransitions=2)
    assert await lease().take("pod-1", 15) is None
    assert await lease().holder() == "pod-2"


async def test_only_one_of_two_pods_racing_to_create_a_lease_succeeds(server, lease):
    server.before_post = lambda: server.create("store-a", "pod-2")
    assert await lease().take("pod-1", 15) is None
    assert await lease().holder() == "pod-2"


async def test_lease_renewal_preserves_concurrent_annotation_changes(server, lease):
    mine = lease()
    await mine.take("pod-1", 15)

    def annotate():
        server.objects["store-a"]["metadata"]["annotations"] = {"forebay.dev/mirrors": "2"}
        server.edit("store-a")

    server.before_put = annotate
    assert await mine.renew("pod-1", 15)
    assert server.objects["store-a"]["metadata"]["annotations"] == {"forebay.dev/mirrors": "2"}


async def test_renewing_a_deleted_lease_fails(server, lease):
    mine = lease()
    await mine.take("pod-1", 15)
    server.objects.clear()
    assert not await mine.renew("pod-1", 15)


async def test_lease_without_holder_or_transition_count_can_be_taken(server, lease):
    await lease().take("pod-1", 15)
    server.edit("store-a", holderIdentity=None)
    del server.objects["store-a"]["spec"]["leaseTransitions"]
    assert await lease().take("pod-2", 15) == 1


async def test_lease_duration_is_rounded_up_to_whole_seconds(server, lease):
    await lease().take("pod-1", 1.5)
    assert spec(server)["leaseDurationSeconds"] == 2


async def test_api_server_failure_raises_a_lease_error(server, lease):
    server.broken = True
    with pytest.raises(LeaseError, match=r"Kubernetes API, GET .*store-a"):
        await lease().take("pod-1", 15)


async def test_forbidden_error_names_the_missing_rbac_permission(server, lease):
    server.forbidden = True
    with pytest.raises(
        LeaseError, match="returned 403 leases is forbidden; the service account needs permission to get"
    ):
        await lease().take("pod-1", 15)


async def test_renewed_service_account_token_is_used_immediately(server, lease, account):
    (account / "token").write_text("expired")
    with pytest.raises(LeaseError, match="returned 401"):
        await lease().holder()
    (account / "token").write_text(TOKEN)
    assert await lease().holder() == ""


async def test_unreachable_api_server_raises_a_lease_error(server, account, clock):
    await server.runner.cleanup()
    async with KubeApi(f"http://127.0.0.1:{server.port}", account) as api:
        with pytest.raises(LeaseError, match="Connect"):
            await KubeLease(api, "news", "store-a", clock).holder()


async def test_lease_holder_notices_when_another_pod_takes_over(server, lease, clock):
    mine = Lease(lease(), "pod-1", clock, Random(1))
    assert await mine.acquire() == 1
    assert mine.held
    server.edit("store-a", holderIdentity="pod-2")
    await clock.run(2)
    await mine.lost.wait()
    assert not mine.held
    await mine.release()
    assert await lease().holder() == "pod-2"


def test_error_outside_a_cluster_suggests_a_lock_file(monkeypatch):
    monkeypatch.delenv("KUBERNETES_SERVICE_HOST", raising=False)
    with pytest.raises(SettingsError, match="use a lock file"):
        in_cluster()


async def test_candidate_waits_its_extra_delay_before_taking_an_expired_lease(lease, clock):
    mine, other = lease(), lease()
    await mine.take("pod-1", 15)
    assert await other.take("pod-2", 15, 2) is None
    clock.advance(16)
    assert await other.take("pod-2", 15, 2) is None
    clock.advance(2)
    assert await other.take("pod-2", 15, 2) == 2


async def test_candidate_waits_its_extra_delay_before_taking_a_released_lease(lease, clock):
    mine, other = lease(), lease()
    await mine.take("pod-1", 15)
    await mine.release("pod-1")
    assert await other.take("pod-2", 15, 2) is None
    clock.advance(2)
    assert await other.take("pod-2", 15, 2) == 2


async def test_lease_note_survives_renewals_and_holder_changes(server, lease):
    mine, other = lease(), lease()
    await mine.take("pod-1", 15)
    server.objects["store-a"]["metadata"]["annotations"] = {NOTE: "a,b"}
    assert await mine.renew("pod-1", 15)
    await mine.release("pod-1")
    await other.take("pod-2", 15)
    assert server.objects["store-a"]["metadata"]["annotations"][NOTE] == "a,b"
