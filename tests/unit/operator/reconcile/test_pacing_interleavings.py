"""Random changes, faults and restarts between single reconciles of a Store whose bulk applies are divided."""

from base64 import b64encode
from random import Random

import pytest

from forebay.api.password_file import listed_names
from forebay.runtime.config import parts
from forebay_operator.configuration import encoding, placement
from forebay_operator.errors import ConflictError, KubeError, UnavailableError
from forebay_operator.kube.kinds import SECRET, STORE, STORE_QUEUE, STORE_USER
from forebay_operator.queue import Depth
from forebay_operator.reconcile.configuration import pacing
from forebay_operator.reconcile.configuration.grace import GRACE
from forebay_operator.reconcile.secret_store import secret_bytes
from forebay_operator.team_names import configured_name
from support.kube.fake_kube import key_of
from support.kube.operator_harness import SHOP, OperatorHarness, resource, secret, store

pytestmark = pytest.mark.slow

CONFIG = "shop-store-config"
KINDS = STORE_QUEUE.kind, STORE_USER.kind
STEPS = 40
REVOCATION_PASSES = 2
DEVICE_REVOCATION_PASSES = 2
"""Once the wait is over, one reconcile can find that a copy is outdated."""


class Scenario(OperatorHarness):
    def __init__(self, seed):
        super().__init__(namespaces=["news", "red"], watches_secrets=seed % 2 == 0)
        self.random = Random(seed)
        self.names = 0
        self.passwords = {}
        """By user."""
        self.revoked = {}
        """The number of successful reconciles since a password was revoked."""

    @property
    def pod(self):
        return self.service("shop", "store")

    def existing(self):
        return [body for key, body in self.kube.objects.items() if key[0] in KINDS]

    def configured(self):
        return {each["metadata"]["uid"] for each in self.pod.document.manifests if each["kind"] in KINDS}

    def deliver_event(self, body, deleted=False):
        super().deliver_event(body, deleted)
        if body["kind"] == SECRET.kind and body["metadata"]["name"].startswith(CONFIG):
            self.check_pieces()

    def check_pieces(self):
        """A pod can start after every single write."""
        secrets = (body for key, body in self.kube.objects.items() if key[2].startswith(CONFIG))
        data = {name: value for each in secrets for name, value in secret_bytes(each).items()}
        if parts.INDEX in data:
            parts.read_parts(data[parts.INDEX], data.get)

    def create(self, kind, namespace, name):
        spec = {"storeRef": {"name": "shop", "namespace": "news"}}
        if kind == STORE_USER.kind:
            self.set_password(namespace, name)
            spec["passwordFrom"] = {"secretRef": {"name": name, "key": "password"}}
        self.apply(resource(kind, name, namespace, **spec))

    def set_password(self, namespace, name):
        self.revoke(name)
        self.passwords[name] = self.random.randbytes(8).hex()
        data = {"password": b64encode(self.passwords[name].encode()).decode()}
        self.apply(secret(name) | {"metadata": {"name": name, "namespace": namespace}, "data": data})

    def revoke(self, name):
        if name in self.passwords:
            self.revoked[self.passwords.pop(name)] = 0

    def add_many(self):
        for _ in range(self.random.randint(1, 8)):
            self.names += 1
            self.create(self.random.choice(KINDS), self.random.choice(["news", "red"]), f"n{self.names}")

    async def change_one(self):
        if not self.existing():
            return
        body = self.random.choice(self.existing())
        kind, namespace, name = key_of(body)
        change = self.random.choice(["delete", "recreate", "relabel", "edit"])
        if change == "relabel":
            self.apply(body | {"metadata": body["metadata"] | {"labels": {"version": str(self.kube.version)}}})
        elif change == "edit" and kind == STORE_QUEUE.kind:
            self.apply(resource(kind, name, namespace, bindings=[f"a{self.kube.version}"]))
        elif change == "edit":
            self.set_password(namespace, name)
        else:
            self.kube.remove(kind, namespace, name)
            self.revoke(name)
        if change == "recreate":
            self.create(kind, namespace, name)
        await self.reconciler.secret_polls.poll_all()

    async def disturb(self):
        event = self.random.choice(["add", "add", "change", "change", "change", "fault", "pause", "other"])
        if event == "add":
            self.add_many()
        elif event == "change":
            await self.change_one()
        elif event == "fault":
            fault = self.random.choice([(ConflictError, 409), (UnavailableError, 503)])
            self.kube.fail(self.random.choice(["patch", "create"]), SECRET, *fault)
        elif event == "pause":
            self.annotate(STORE, "shop", **{"forebay.dev/paused": self.random.choice(["true", None, None])})
        elif self.random.random() < 0.3:
            self.restart()
        else:
            await self.reconciler.repair_index(everything=True)
            self.queue.put(SHOP, Depth.VERIFY)

    async def reconcile_once(self):
        if (wait := self.queue.wait()) is None:
            return
        before = self.configured()
        self.clock.advance(wait + 0.001)
        try:
            await self.reconcile(*self.queue.take())
        except KubeError:
            pass
        else:
            self.revoked = {password: passes + 1 for password, passes in self.revoked.items()}
        assert before & {each["metadata"]["uid"] for each in self.existing()} <= self.configured()
        overdue = {password for password, passes in self.revoked.items() if passes >= REVOCATION_PASSES}
        assert not overdue & self.accepted_passwords()

    def accepted_passwords(self):
        return {value.reveal() for keys in self.pod.document.secrets.values() for value in keys.values()}


@pytest.mark.parametrize("seed", [0, *(pytest.param(seed, marks=pytest.mark.slow) for seed in range(1, 6))])
async def test_nothing_configured_drops_out_and_everything_gets_its_turn(monkeypatch, seed):
    monkeypatch.setattr(pacing, "NEW_QUEUES_PER_PASS", 1)
    monkeypatch.setattr(pacing, "NEW_USERS_PER_PASS", 1)
    monkeypatch.setattr(encoding, "SMALL_RESOURCES", 5)
    monkeypatch.setattr(placement, "BESIDE_INDEX_BYTES", 600)
    monkeypatch.setattr(placement, "MAX_DOCUMENT_BYTES", 4000)
    env = Scenario(seed)
    env.apply(store(grants=[{"namespace": "red", "names": ["*"]}]))
    await env.settle()
    for _ in range(STEPS):
        await env.disturb()
        if env.random.random() < 0.8:
            await env.reconcile_once()
    env.annotate(STORE, "shop", **{"forebay.dev/paused": None})
    for _ in range(STEPS * 3):
        await env.reconcile_once()
    assert env.queue.wait() is None
    assert env.configured() == {each["metadata"]["uid"] for each in env.existing()}
    assert env.accepted_passwords() == set(env.passwords.values())
    assert [configured_name(each) for each in env.existing() if "status" not in each] == []


class FleetScenario(Scenario):
    """Each apply moves or removes a device, among new fleets and with an arbitrary order of its objects."""

    def __init__(self, seed):
        super().__init__(seed)
        self.files = {}
        """The devices of each fleet."""

    def logins(self):
        return {name for text in self.accepted_passwords() for name in listed_names(text)}

    def listed(self):
        return set().union(*self.files.values())

    def file(self, name):
        text = "".join(f"{device}:hash\n" for device in sorted(self.files[name]))
        return secret(name) | {"data": {"passwords": b64encode(text.encode()).decode()}}

    def new_fleet(self):
        self.names += 1
        name = f"fleet{self.names}"
        self.files[name] = {f"{name}-{number}" for number in range(3)}
        devices = {"passwordsFrom": [{"secretRef": {"name": name, "key": "passwords"}}]}
        return resource(STORE_USER.kind, name, storeRef={"name": "shop"}, devices=devices)

    def next_apply(self):
        users = [self.new_fleet() for _ in range(self.random.randint(0, 3))]
        changed = {each["metadata"]["name"] for each in users}
        if known := sorted(self.listed() & self.logins()):
            device = self.random.choice(known)
            source = next(name for name, devices in self.files.items() if device in devices)
            self.files[source].remove(device)
            changed.add(source)
            if self.random.random() < 0.7:
                target = self.random.choice(sorted(self.files))
                self.files[target].add(device)
                changed.add(target)
        bodies = users + [self.file(name) for name in sorted(changed)]
        self.random.shuffle(bodies)
        return bodies

    async def reconcile_keeping(self, names):
        await self.reconciler.reconcile(SHOP, Depth.RECONCILE)
        assert names <= self.logins()


@pytest.mark.parametrize("seed", [0, *(pytest.param(seed, marks=pytest.mark.slow) for seed in range(1, 4))])
async def test_moved_devices_keep_their_access_and_removed_ones_lose_it(monkeypatch, seed):
    monkeypatch.setattr(pacing, "NEW_PASSWORD_FILES_PER_PASS", 1)
    env = FleetScenario(seed)
    env.apply(store())
    await env.settle()
    for _ in range(12):
        bodies = env.next_apply()
        kept = env.listed() & env.logins()
        for body in bodies:
            env.apply(body)
            if env.random.random() < 0.5:
                await env.reconciler.secret_polls.poll_all()
            if env.random.random() < 0.05:
                env.restart()
            if env.random.random() < 0.4:
                await env.reconcile_keeping(kept)
        await env.reconciler.secret_polls.poll_all()
        await env.reconcile_keeping(kept)
        env.clock.advance(GRACE.total_seconds())
        for _ in range(DEVICE_REVOCATION_PASSES):
            await env.reconcile_keeping(kept)
            if env.reconciler.stores.states[SHOP].grace.since is None and env.logins() <= env.listed():
                break
        assert env.logins() <= env.listed()
    await env.settle()
    assert env.logins() == env.listed()
