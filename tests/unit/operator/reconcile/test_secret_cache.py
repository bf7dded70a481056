import pytest

from forebay_operator.errors import UnavailableError
from forebay_operator.kube.kinds import SECRET
from forebay_operator.kube.secret_watch import SecretWatch
from forebay_operator.queue import Depth
from forebay_operator.reconcile.secret_store import SecretStore
from forebay_operator.reconcile.secrets.referenced_secrets import ReferencedSecrets
from forebay_operator.reconcile.secrets.secret_cache import SecretCache
from support.kube.fake_kube import FakeKube
from support.kube.operator_harness import HUB


@pytest.fixture
def kube():
    return FakeKube()


@pytest.fixture
def watch(kube):
    return SecretWatch(kube)


@pytest.fixture
def cache(kube, watch):
    return SecretCache(SecretStore(kube), watch, kube.now)


def user_secret(name, **data):
    return {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": name, "namespace": "news"}, "data": data}


async def test_user_secret_is_cached_after_the_first_read(kube, cache):
    kube.put(user_secret("login", password="cGFzcw=="))
    for _ in range(2):
        assert await cache.texts(HUB, ["news/login"], Depth.RECONCILE) == {"news/login": {"password": "pass"}}
    assert kube.requests["get", "secrets"] == 1


@pytest.mark.parametrize("report", ["event", "list"])
async def test_deletion_during_the_first_read_expires_its_result(kube, watch, cache, monkeypatch, report):
    async def find_and_delete(*arguments):
        monkeypatch.undo()
        found = await kube.find(*arguments)
        kube.remove("Secret", "news", "login")
        watch.take_list("news", [])
        assert cache.take_change("news", "news/login" if report == "event" else "") == [HUB]
        return found

    watch.take_list("news", [kube.put(user_secret("login", password="cGFzcw=="))])
    monkeypatch.setattr(kube, "find", find_and_delete)
    assert await cache.texts(HUB, ["news/login"], Depth.RECONCILE)
    assert not await cache.texts(HUB, ["news/login"], Depth.RECONCILE)


async def test_failed_read_leaves_a_secret_expired(kube, cache):
    kube.put(user_secret("login", password="cGFzcw=="))
    await cache.texts(HUB, ["news/login"], Depth.RECONCILE)
    kube.put(user_secret("login", password="bmV3"))
    cache.expire(HUB, ["news/login"])
    kube.fail("get", SECRET, UnavailableError, 503)
    with pytest.raises(UnavailableError):
        await cache.texts(HUB, ["news/login"], Depth.RECONCILE)
    assert await cache.texts(HUB, ["news/login"], Depth.RECONCILE) == {"news/login": {"password": "new"}}


async def test_missing_user_secret_is_not_cached(kube, cache):
    assert await cache.texts(HUB, ["news/login"], Depth.RECONCILE) == {}
    kube.put(user_secret("login", password="cGFzcw=="))
    assert "news/login" in await cache.texts(HUB, ["news/login"], Depth.RECONCILE)


async def test_verification_rereads_cached_user_secrets(kube, cache):
    kube.put(user_secret("login", password="cGFzcw=="))
    await cache.texts(HUB, ["news/login"], Depth.RECONCILE)
    kube.put(user_secret("login", password="bmV3"))
    assert await cache.texts(HUB, ["news/login"], Depth.VERIFY) == {"news/login": {"password": "new"}}
    kube.remove("Secret", "news", "login")
    assert await cache.texts(HUB, ["news/login"], Depth.VERIFY) == {}


async def test_large_secret_is_transferred_again_only_after_a_change(kube, cache):
    kube.put(user_secret("fleet", passwords="AAAA" * 10_000))
    for _ in range(2):
        await cache.texts(HUB, ["news/fleet"], Depth.VERIFY)
        await cache.check(HUB, pytest.fail)
        cache.expire(HUB, ["news/fleet"])
    await cache.texts(HUB, ["news/fleet"], Depth.VERIFY)
    assert kube.transfers["secrets"] == 1
    kube.put(user_secret("fleet", passwords="bmV3"))
    assert await cache.texts(HUB, ["news/fleet"], Depth.VERIFY) == {"news/fleet": {"passwords": "new"}}


async def test_cached_secrets_of_a_deleted_resource_are_evicted(kube, cache):
    kube.put(user_secret("login", password="cGFzcw=="))
    await cache.texts(HUB, ["news/login"], Depth.RECONCILE)
    cache.forget(HUB)
    kube.requests.clear()
    await cache.texts(HUB, ["news/login"], Depth.RECONCILE)
    assert kube.requests["get", "secrets"] == 1


async def test_cached_secret_is_evicted_when_no_longer_referenced(kube, cache):
    kube.put(user_secret("login", password="cGFzcw=="))
    await cache.texts(HUB, ["news/login"], Depth.RECONCILE)
    await cache.texts(HUB, [], Depth.RECONCILE)
    kube.requests.clear()
    await cache.texts(HUB, ["news/login"], Depth.RECONCILE)
    assert kube.requests["get", "secrets"] == 1


async def test_verification_leaves_polled_secrets_to_the_poll(kube, cache):
    kube.put(user_secret("login", password="cGFzcw=="))
    await cache.texts(HUB, ["news/login"], Depth.RECONCILE)
    await cache.check(HUB, pytest.fail)
    kube.requests.clear()
    await cache.texts(HUB, ["news/login"], Depth.VERIFY)
    assert not kube.requests


async def test_changed_spec_rereads_the_secrets_of_its_resource(kube, cache):
    async def password(host):
        auth = {"username": "hub", "passwordFrom": {"secretRef": {"name": "login", "key": "password"}}}
        peer = {
            "apiVersion": "forebay.dev/v1alpha1",
            "kind": "Peerfeed",
            "metadata": {"name": "east", "namespace": "news"},
            "spec": {"outfeedRef": {"name": "hub"}, "hosts": [host], "auth": auth},
        }
        return (await referenced.texts(HUB, [peer], Depth.RECONCILE))["news/login"]["password"]

    referenced = ReferencedSecrets(cache)
    kube.put(user_secret("login", password="cGFzcw=="))
    assert await password("old.example.org") == "pass"
    kube.put(user_secret("login", password="bmV3"))
    assert [await password("old.example.org"), await password("new.example.org")] == ["pass", "new"]
