from base64 import b64encode
from datetime import UTC, datetime, timedelta

import pytest

from forebay_operator.certificates import Authority
from forebay_operator.errors import AuthorityError
from forebay_operator.kube.kinds import SECRET
from forebay_operator.queue import Depth
from forebay_operator.reconcile.secret_store import SecretStore, secret_bytes
from forebay_operator.reconcile.secrets.authority_store import AuthorityStore, authority_secret
from support.kube.fake_kube import FakeKube


class FakeWallClock:
    """A settable wall clock."""

    def __init__(self):
        self.now = datetime(2026, 11, 27, tzinfo=UTC)

    def __call__(self):
        return self.now


@pytest.fixture
def kube():
    return FakeKube()


@pytest.fixture
def time():
    return FakeWallClock()


@pytest.fixture
def authorities(kube, time):
    return AuthorityStore(SecretStore(kube), "system", time)


async def test_each_namespace_gets_its_own_ca(authorities, kube):
    namespace = await authorities.of("news", Depth.RECONCILE)
    test = await authorities.of("test", Depth.RECONCILE)
    assert namespace.bundle != test.bundle
    assert kube.get(SECRET, "forebay-ca-news", "system")
    assert kube.get(SECRET, "forebay-ca-test", "system")


async def test_ca_persists_across_operator_restarts(authorities, kube, time):
    first = await authorities.of("news", Depth.RECONCILE)
    again = await AuthorityStore(SecretStore(kube), "system", time).of("news", Depth.RECONCILE)
    assert again.bundle == first.bundle


async def test_ca_is_cached_after_the_first_read(authorities, kube):
    await authorities.of("news", Depth.RECONCILE)
    kube.requests.clear()
    await authorities.of("news", Depth.RECONCILE)
    assert not kube.requests


async def test_rotated_ca_bundle_is_persisted_before_it_is_used(authorities, kube, time):
    first = await authorities.of("news", Depth.RECONCILE)
    time.now += timedelta(days=7 * 365)
    second = await authorities.of("news", Depth.RECONCILE)
    assert len(second.bundle) > len(first.bundle)
    assert b64encode(second.bundle).decode() == kube.get(SECRET, "forebay-ca-news", "system")["data"]["ca.crt"]


async def test_corrupt_ca_secret_raises_an_error_after_restart(authorities, kube, time):
    await authorities.of("news", Depth.RECONCILE)
    kube.get(SECRET, "forebay-ca-news", "system")["data"]["tls.key"] = "AA=="
    with pytest.raises(AuthorityError, match="restore its Secret"):
        await AuthorityStore(SecretStore(kube), "system", time).of("news", Depth.RECONCILE)


async def test_corrupt_ca_secret_is_restored_from_the_cached_ca(authorities, kube):
    before = await authorities.of("news", Depth.RECONCILE)
    kube.get(SECRET, "forebay-ca-news", "system")["data"]["tls.key"] = "AA=="
    assert (await authorities.of("news", Depth.VERIFY)).bundle == before.bundle
    assert secret_bytes(kube.get(SECRET, "forebay-ca-news", "system")) == before.to_secret()


async def test_deleted_ca_secret_is_restored_from_the_cached_ca(authorities, kube):
    before = await authorities.of("news", Depth.RECONCILE)
    kube.remove("Secret", "system", "forebay-ca-news")
    assert (await authorities.of("news", Depth.VERIFY)).bundle == before.bundle
    assert secret_bytes(kube.get(SECRET, "forebay-ca-news", "system")) == before.to_secret()


async def test_foreign_keys_are_removed_from_the_ca_secret(authorities, kube):
    await authorities.of("news", Depth.RECONCILE)
    kube.get(SECRET, "forebay-ca-news", "system")["data"]["mine"] = "AA=="
    await authorities.of("news", Depth.VERIFY)
    assert "mine" not in kube.get(SECRET, "forebay-ca-news", "system")["data"]


async def test_verifying_an_intact_ca_secret_writes_nothing(authorities, kube):
    await authorities.of("news", Depth.RECONCILE)
    kube.writes.clear()
    await authorities.of("news", Depth.VERIFY)
    assert kube.writes == []


async def test_valid_replacement_ca_in_the_secret_is_adopted(authorities, kube, time):
    await authorities.of("news", Depth.RECONCILE)
    other = Authority.make("news", time.now)
    kube.put(authority_secret(other, "news", "system"))
    assert (await authorities.of("news", Depth.VERIFY)).bundle == other.bundle


async def test_not_yet_valid_ca_raises_an_error(authorities, kube, time):
    await authorities.of("news", Depth.RECONCILE)
    time.now -= timedelta(days=365)
    with pytest.raises(AuthorityError, match="not valid before 2026-11-26"):
        await authorities.of("news", Depth.VERIFY)


async def test_ca_secret_has_no_owner_references(authorities, kube):
    await authorities.of("news", Depth.RECONCILE)
    assert "ownerReferences" not in kube.get(SECRET, "forebay-ca-news", "system")["metadata"]
