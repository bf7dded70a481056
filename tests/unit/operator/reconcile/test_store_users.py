"""StoreUsers and StoreExchanges reach the pods of their Store, and so does every revocation."""

import asyncio
import random
from base64 import b64encode

import pytest

from forebay.api.password_file import parse_password_file
from forebay_operator.configuration import secret_texts
from forebay_operator.kube.kinds import SECRET, STORE, STORE_EXCHANGE, STORE_USER
from forebay_operator.reconcile.secrets import secret_cache
from forebay_operator.reconcile.secrets.user_secrets import MAX_AGE
from support.kube.operator_harness import resource, secret, store, storequeue


def user(name):
    source = {"secretRef": {"name": name, "key": "password"}}
    return resource("StoreUser", name, storeRef={"name": "shop"}, passwordFrom=source)


def password(name, text):
    return secret(name) | {"data": {"password": b64encode(text.encode()).decode()}}


def passwords(harness):
    secrets = harness.service("shop", "store").document.secrets
    return {name.removeprefix("news/"): keys["password"].reveal() for name, keys in secrets.items()}


async def poll(harness):
    await harness.reconciler.secret_polls.poll_all()
    await harness.settle()


@pytest.fixture
async def deployed(harness):
    """Provide a running Store with three kinds of children that share a name."""
    exchange = resource("StoreExchange", "app", storeRef={"name": "shop"})
    harness.apply(store(), storequeue("app"), exchange, user("app"), password("app", "one"))
    await harness.settle()
    return harness


@pytest.fixture
async def unwatched(deployed):
    """Provide the same Store under an operator that may not watch Secrets."""
    deployed.watches_secrets = False
    deployed.restart()
    await deployed.settle()
    return deployed


async def test_user_and_exchange_become_ready(deployed):
    assert deployed.ready(STORE_USER, "app") == deployed.ready(STORE_EXCHANGE, "app") == ("True", "Applied")
    assert passwords(deployed) == {"app": "one"}


async def test_deleted_user_leaves_the_pod_with_its_password(deployed):
    deployed.delete(STORE_USER, "app")
    await deployed.settle()
    assert not deployed.service("shop", "store").children("StoreUser")
    assert not passwords(deployed)


async def test_finalizer_does_not_keep_a_deleted_user(deployed):
    body = deployed.kube.get(STORE_USER, "app")
    deployed.apply(body | {"metadata": body["metadata"] | {"deletionTimestamp": "2026-11-27T00:00:00Z"}})
    await deployed.settle()
    assert not deployed.service("shop", "store").children("StoreUser")


async def test_deleted_and_recreated_secret_each_reach_the_pod_without_a_poll(deployed):
    deployed.delete(SECRET, "app")
    await deployed.settle()
    assert not passwords(deployed)
    deployed.apply(password("app", "two"))
    await deployed.settle()
    assert passwords(deployed) == {"app": "two"}


@pytest.mark.slow
@pytest.mark.parametrize("paused", ["true", None])
async def test_requests_of_an_idle_operator_do_not_grow_with_the_users(deployed, paused):
    async def idle_requests():
        deployed.annotate(STORE, "shop", **{"forebay.dev/paused": paused})
        await deployed.verify()
        deployed.kube.requests.clear()
        deployed.clock.advance(3600)
        await poll(deployed)
        await deployed.verify()
        return deployed.kube.requests["get", "secrets"]

    few = await idle_requests()
    deployed.annotate(STORE, "shop", **{"forebay.dev/paused": None})
    generated = resource("StoreUser", "generated", storeRef={"name": "shop"})
    deployed.apply(user("web"), password("web", "one"), user("without-secret"), generated)
    await deployed.settle()
    assert await idle_requests() == few


async def test_deleted_and_recreated_secret_each_reach_the_pod_with_the_next_poll(unwatched):
    unwatched.delete(SECRET, "app")
    await poll(unwatched)
    assert not passwords(unwatched)
    assert unwatched.ready(STORE_USER, "app") == ("False", "SecretMissing")
    assert unwatched.ready(STORE, "shop") == ("True", "Applied")
    unwatched.apply(password("app", "two"))
    await poll(unwatched)
    assert passwords(unwatched) == {"app": "two"}


@pytest.mark.slow
async def test_one_poll_reads_all_secrets(unwatched, monkeypatch):
    monkeypatch.setattr(secret_cache, "CHECK_BATCH", 1)
    unwatched.apply(user("web"), password("web", "one"))
    await unwatched.settle()
    unwatched.apply(password("app", "two"), password("web", "two"))
    await poll(unwatched)
    assert passwords(unwatched) == {"app": "two", "web": "two"}


@pytest.mark.slow
async def test_slow_poll_neither_delays_nor_undoes_a_change(unwatched, monkeypatch):
    version_of = unwatched.world.secrets.version_of
    has_read = asyncio.Event()
    may_answer = asyncio.Event()

    async def slow_version_of(namespace, name, **options):
        monkeypatch.undo()
        found = await version_of(namespace, name, **options)
        has_read.set()
        await may_answer.wait()
        return found

    monkeypatch.setattr(unwatched.world.secrets, "version_of", slow_version_of)
    slow = asyncio.create_task(poll(unwatched))
    await has_read.wait()
    unwatched.apply(password("app", "two"))
    await unwatched.verify()
    assert passwords(unwatched) == {"app": "two"}
    may_answer.set()
    await slow
    assert passwords(unwatched) == {"app": "two"}


@pytest.mark.slow
async def test_poll_reads_the_secrets_of_a_paused_store(unwatched):
    unwatched.annotate(STORE, "shop", **{"forebay.dev/paused": "true"})
    await unwatched.settle()
    unwatched.apply(password("app", "two"))
    await poll(unwatched)
    assert [
        each.reveal() for keys in unwatched.service("shop", "store").document.secrets.values() for each in keys.values()
    ] == ["two"]


async def test_children_of_a_deleted_store_report_parent_missing(deployed):
    deployed.delete(STORE, "shop")
    await deployed.settle()
    assert deployed.ready(STORE_USER, "app") == deployed.ready(STORE_EXCHANGE, "app") == ("False", "ParentMissing")


def connection(harness, name):
    return secret_texts(harness.kube.get(SECRET, name))


async def test_user_secret_has_an_encoded_uri_for_each_listener(deployed):
    app = user("app")
    app["spec"]["permissions"] = [{"virtualHost": "a/b"}]
    deployed.apply(store(listeners={"amqp": {}, "mqtts": {}}), app, password("app", "p@ss/\n"))
    await poll(deployed)
    assert {key: text for key, text in connection(deployed, "app-storeuser").items() if key.endswith("_URI")} == {
        "FOREBAY_URI": "grpcs://shop-store.news.svc:7672",
        "AMQP_URI": "amqp://app:p%40ss%2F@shop-store.news.svc:5672/a%2Fb",
        "MQTTS_URI": "mqtts://a%2Fb%3Aapp:p%40ss%2F@shop-store.news.svc:8883",
    }


@pytest.mark.quick("hosts0-a/b")
@pytest.mark.parametrize(("hosts", "named"), [(["a/b"], "a/b"), (["/"], "/"), (["a/b", "/"], "/")])
async def test_user_secret_names_the_only_virtual_host_of_its_user(deployed, hosts, named):
    app = user("app")
    app["spec"]["permissions"] = [{"virtualHost": host} for host in hosts]
    deployed.apply(store(), app, password("app", "secret"))
    await poll(deployed)
    variables = connection(deployed, "app-storeuser")
    assert variables["FOREBAY_DEFAULT_VIRTUAL_HOST"] == named
    assert "FOREBAY_VIRTUAL_HOST" not in variables, "it would change the output of `forebay store`"
    variables |= connection(deployed, "shop-store-client-kubectl")  # a later entry of envFrom
    assert variables["FOREBAY_DEFAULT_VIRTUAL_HOST"] == "/"


async def test_client_secret_has_the_address_and_the_certificate_as_variables(deployed):
    found = connection(deployed, "shop-store-client-kubectl")
    assert (found["FOREBAY_ADDRESS"], found["FOREBAY_TLS_KEY"]) == ("shop-store.news.svc:7672", found["tls.key"])


async def test_generated_password_outlives_a_renewal_but_not_its_secret(deployed):
    def configured():
        return deployed.service("shop", "store").document.secrets["news/web-storeuser"]["FOREBAY_PASSWORD"].reveal()

    deployed.apply(resource("StoreUser", "web", storeRef={"name": "shop"}))
    await deployed.settle()
    first = connection(deployed, "web-storeuser")
    deployed.clock.advance(61 * 86_400)
    deployed.restart()
    await deployed.settle()
    assert connection(deployed, "web-storeuser")["tls.crt"] != first["tls.crt"]
    assert configured() == first["FOREBAY_PASSWORD"]
    deployed.delete(SECRET, "web-storeuser")
    await deployed.verify()
    assert configured() == connection(deployed, "web-storeuser")["FOREBAY_PASSWORD"] != first["FOREBAY_PASSWORD"]


async def test_unrelated_secret_is_neither_overwritten_nor_used(deployed):
    deployed.apply(secret("web-storeuser", FOREBAY_PASSWORD=1), resource("StoreUser", "web", storeRef={"name": "shop"}))
    await deployed.settle()
    assert deployed.ready(STORE_USER, "web") == ("False", "NameTaken")
    assert (passwords(deployed), list(connection(deployed, "web-storeuser"))) == ({"app": "one"}, ["FOREBAY_PASSWORD"])


@pytest.mark.slow
async def test_mqtt_certificate_and_device_authority_reach_the_pod(deployed):
    devices = {"caFrom": {"secretRef": {"name": "fleet", "key": "ca"}}}
    deployed.apply(secret("fleet", ca=1), secret("public", **dict.fromkeys(("tls.crt", "tls.key", "ca.crt"))))
    deployed.apply(store(listeners={"mqtts": {"tls": {"secretRef": {"name": "public"}}}}))
    deployed.apply(resource("StoreUser", "fleet", storeRef={"name": "shop"}, devices=devices))
    await deployed.settle()
    assert set(deployed.service("shop", "store").document.secrets) == {"news/app", "news/fleet", "news/public"}


async def test_removing_password_from_replaces_the_password(deployed):
    del deployed.kube.get(STORE_USER, "app")["spec"]["passwordFrom"]
    await deployed.verify()
    [keys] = deployed.service("shop", "store").document.secrets.values()
    assert keys["FOREBAY_PASSWORD"].reveal() == connection(deployed, "app-storeuser")["FOREBAY_PASSWORD"] != "one"


async def test_tls_secret_needs_no_authority(harness):
    certificate = secret("public") | {"data": dict.fromkeys(("tls.crt", "tls.key"), "UEVN")}
    harness.apply(store(listeners={"wss": {"tls": {"secretRef": {"name": "public"}}}}), certificate)
    await harness.settle()
    assert harness.ready(STORE, "shop")[0] == "True"
    assert harness.service("shop", "store").document.secrets["news/public"].keys() == {"tls.crt", "tls.key"}


@pytest.mark.slow
@pytest.mark.parametrize(("devices", "salt_bytes"), [(18_000, 12), (7_000, 64)])
async def test_documented_number_of_devices_fits_in_the_configuration(deployed, devices, salt_bytes):
    def noise(size):
        return b64encode(generator.randbytes(size)).decode()

    generator = random.Random(1)
    lines = [f"oven-{each}:$7$101${noise(salt_bytes)}${noise(64)}\n" for each in range(devices)]
    files = {f"part-{at}": "".join(lines[at::3]) for at in range(3)}
    sources = [{"secretRef": {"name": name, "key": "password"}} for name in files]
    fleet = resource("StoreUser", "fleet", storeRef={"name": "shop"}, devices={"passwordsFrom": sources})
    deployed.apply(fleet, *(password(name, text) for name, text in files.items()))
    await deployed.settle()
    assert sum(len(parse_password_file(passwords(deployed)[name]).hashes) for name in files) == devices


async def test_verification_reads_an_unchanged_secret_only_for_its_renewal(deployed, monkeypatch):
    async def find(namespace, name):
        names.append(name)
        return await original(namespace, name)

    names = []
    original = deployed.world.secrets.find
    monkeypatch.setattr(deployed.world.secrets, "find", find)
    await deployed.verify()
    assert "app-storeuser" not in names
    deployed.clock.advance(MAX_AGE.total_seconds())
    await deployed.verify()
    assert "app-storeuser" in names


async def test_verification_restores_a_secret_that_earlier_ones_skipped(deployed):
    await deployed.verify()
    deployed.delete(SECRET, "app-storeuser")
    await deployed.verify()
    assert secret_texts(deployed.kube.get(SECRET, "app-storeuser"))["FOREBAY_PASSWORD"] == "one"


@pytest.mark.slow
async def test_verification_restores_a_secret_without_the_watch(unwatched):
    await unwatched.verify()
    unwatched.delete(SECRET, "app-storeuser")
    await unwatched.verify()
    assert secret_texts(unwatched.kube.get(SECRET, "app-storeuser"))["FOREBAY_PASSWORD"] == "one"
