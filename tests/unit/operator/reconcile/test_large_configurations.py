"""A Store's configuration spans several Secrets, from which a pod can start after every single write."""

import random
from base64 import b64encode

import pytest

from forebay.api.password_file import parse_password_file
from forebay.hosting.pod import read_document
from forebay.runtime.config import parts
from forebay_operator.configuration import encoding, placement
from forebay_operator.kube.kinds import SECRET, STATEFUL_SET, STORE, STORE_QUEUE, STORE_USER
from forebay_operator.reconcile.secret_store import secret_bytes
from support.common.eventually import eventually
from support.kube.operator_harness import OperatorHarness, resource, secret, store, storequeue

CONFIG = "shop-store-config"
PAUSED = {"forebay.dev/paused": "true"}


def password_file(name, devices):
    salts = (b64encode(random.Random(each).randbytes(63)).decode() for each in devices)
    text = "".join(f"{device}:$6${salt}${'A' * 24}\n" for device, salt in zip(devices, salts, strict=True))
    return secret(name) | {"data": {"passwords": b64encode(text.encode()).decode()}}


def numbered(prefix, count):
    return [f"{prefix}{number}" for number in range(count)]


def fleet(name):
    source = {"secretRef": {"name": name, "key": "passwords"}}
    return resource("StoreUser", name, storeRef={"name": "shop"}, devices={"passwordsFrom": [source]})


class LargeHarness(OperatorHarness):
    @property
    def pod(self):
        return self.service("shop", "store")

    async def applied(self, *bodies):
        self.apply(*bodies)
        await self.verify()

    def config_secrets(self):
        return {key[2]: body for key, body in self.kube.objects.items() if key[2].startswith(CONFIG)}

    def mounted(self):
        """Return the configuration that a pod would start from now."""
        self.mounts += 1
        for name, body in self.config_secrets().items():
            directory = self.directory / str(self.mounts) / ("config" if name == CONFIG else "config-parts")
            directory.mkdir(parents=True, exist_ok=True)
            for key, data in secret_bytes(body).items():
                (directory / key).write_bytes(data)
        return read_document(self.directory / str(self.mounts) / "config")

    def devices(self, user):
        document = self.pod.document
        [spec] = (each["spec"] for each in document.manifests if each["metadata"]["name"] == user)
        references = [each["secretRef"] for each in spec["devices"]["passwordsFrom"]]
        texts = (document.secrets[f"news/{each['name']}"][each["key"]].reveal() for each in references)
        return [name for text in texts for name in parse_password_file(text).hashes]


@pytest.fixture
async def env(monkeypatch, tmp_path):
    """Provide a small Store with two fleets, and limits at a hundredth of their size."""
    for module, name in (
        (parts, "PIECE_BYTES"),
        (encoding, "MAX_DOCUMENT_BYTES"),
        (encoding, "MAX_PARTS_BYTES"),
        (encoding, "SMALL_SECRET_LENGTH"),
        (encoding, "LONG_VALUE"),
        (placement, "MAX_DOCUMENT_BYTES"),
        (placement, "BESIDE_INDEX_BYTES"),
    ):
        monkeypatch.setattr(module, name, getattr(module, name) // 100)
    harness = LargeHarness()
    harness.directory = tmp_path
    harness.mounts = 0
    harness.apply(store(), storequeue("orders"), fleet("ovens"), fleet("meters"))
    await harness.applied(password_file("ovens", ["kept", "stolen"]), password_file("meters", ["m0"]))
    return harness


async def test_growth_beyond_one_secret_restarts_no_pod_and_is_reversible(env):
    template = env.kube.get(STATEFUL_SET, "shop-store")["spec"]["template"]
    await env.applied(password_file("meters", numbered("m", 500)))
    assert (len(env.devices("meters")), env.mounted()) == (500, env.pod.document)
    assert env.kube.get(STATEFUL_SET, "shop-store")["spec"]["template"] == template
    [sources] = (each["projected"]["sources"] for each in template["spec"]["volumes"] if "projected" in each)
    assert (
        {CONFIG, f"{CONFIG}-2"} < env.config_secrets().keys() <= {CONFIG, *(each["secret"]["name"] for each in sources)}
    )
    await env.applied(password_file("meters", ["m0"]))
    assert [set(body["data"]) for body in env.config_secrets().values()] == [{"revision", "document"}]


@pytest.mark.slow
async def test_pod_can_start_after_each_write_although_everything_is_replaced_at_the_limit(env):
    def check(body, deleted=False):
        if body["metadata"]["name"].startswith(CONFIG):
            env.mounted()
        env.deliver_event(body, deleted)

    env.kube.watch = check
    for prefix in "abc":
        await env.applied(password_file("meters", numbered(prefix, 1800)))
        assert env.devices("meters")[-1] == f"{prefix}1799"
    assert env.mounts > 30


@pytest.mark.slow
@pytest.mark.parametrize("restarts", [False, True])
async def test_one_more_queue_is_one_write_and_one_part(env, restarts):
    await env.applied(password_file("meters", numbered("m", 500)))
    env.kube.writes.clear()
    if restarts:
        env.restart()
    await env.applied(storequeue("refunds"))
    assert len([each for each in env.kube.writes if CONFIG in each]) == 1
    assert "refunds" in env.pod.children("StoreQueue")
    assert env.pod.received_bytes < 1000


@pytest.mark.parametrize("restarts", [False, True])
async def test_deleted_piece_is_written_again(env, restarts):
    await env.applied(password_file("meters", numbered("m", 500)))
    env.delete(SECRET, f"{CONFIG}-1")
    if restarts:
        env.restart()
    await env.applied()
    assert env.mounted() == env.pod.document


async def test_fleet_that_does_not_fit_fails_alone_and_still_loses_devices(env):
    await env.applied(password_file("meters", ["m0", "sold"]))
    await env.applied(password_file("meters", numbered("m", 2500)), password_file("ovens", ["kept"]), storequeue("new"))
    assert (env.devices("ovens"), env.devices("meters")) == (["kept"], ["m0"])
    assert env.ready(STORE_USER, "meters") == ("False", "ConfigurationTooLarge")
    assert env.ready(STORE_QUEUE, "new")[0] == env.ready(STORE, "shop")[0] == "True"
    assert env.condition(STORE, "shop", "Degraded") == ("True", "ConfigurationTooLarge")


async def test_paused_store_loses_devices_and_gains_none(env):
    env.annotate(STORE, "shop", **PAUSED)
    env.delete(SECRET, "meters")
    await env.applied(password_file("ovens", ["kept", "new"]))
    assert (env.devices("ovens"), "news/meters" in env.pod.document.secrets) == (["kept"], False)
    env.kube.writes.clear()
    await env.verify()
    assert not env.kube.writes


async def test_secrets_of_new_users_are_written_concurrently(env, monkeypatch):
    async def find(kind, namespace, name):
        if name in ("u0-storeuser", "u1-storeuser"):
            reading.add(name)
            await eventually(lambda: len(reading) == 2)
        return await original(kind, namespace, name)

    reading = set()
    original = env.kube.find
    monkeypatch.setattr(env.kube, "find", find)
    env.apply(*(resource("StoreUser", name, storeRef={"name": "shop"}) for name in numbered("u", 2)))
    await env.settle()
    assert env.pod.children("StoreUser") >= {"u0", "u1"}


@pytest.mark.slow
async def test_new_pieces_are_added_to_a_secret_without_reading_it(env, monkeypatch):
    await env.applied(password_file("meters", numbered("m", 500)))
    read = []
    original = env.kube.find
    monkeypatch.setattr(env.kube, "find", lambda *target: read.append(target[2]) or original(*target))
    await env.applied(password_file("ovens", numbered("o", 30)))
    assert env.mounted() == env.pod.document
    assert not [name for name in read if name.startswith(f"{CONFIG}-")]


def test_new_pieces_are_not_scattered_over_the_gaps_of_full_secrets():
    full = encoding.MAX_DOCUMENT_BYTES - 50_000
    wanted = {"a": full, "b": full, "c": 40_000, "d": 40_000}
    assert placement.place(wanted, ["a", "b"], [{"a": full}, {"b": full}, {}]) == ([], {2: ["c", "d"]})
