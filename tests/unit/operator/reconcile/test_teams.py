"""Resources of other namespaces enter a Store only within its grants, and a revocation loses no queue."""

import pytest

from forebay.api import read_objects
from forebay.pb.store.v1.store_pb2 import QueueStatus
from forebay_operator.conditions.common import find_condition
from forebay_operator.configuration import encoding
from forebay_operator.errors import ForbiddenError
from forebay_operator.kube.kinds import SECRET, STORE
from support.kube.operator_harness import OperatorHarness, resource, secret, store, storequeue
from support.kube.teams import GRANT, child

JOBS = "red.jobs.red.forebay-team"
PASSWORD = {"secretRef": {"name": "login", "key": "password"}}
MISSING_TLS = {"secretRef": {"name": "absent"}}


class TeamHarness(OperatorHarness):
    async def applied(self, *bodies):
        self.apply(*bodies)
        await self.settle()

    def specs(self, kind):
        manifests = self.service("shop", "store").document.manifests
        assert not [each.violations for each in read_objects(manifests) if each.violations]
        return {each["metadata"]["name"]: each["spec"] for each in manifests if each["kind"] == kind}

    def reason(self, kind, name, namespace="red"):
        return find_condition(self.kube.objects[kind, namespace, name]["status"]["conditions"], "Ready").reason


@pytest.fixture
async def env():
    harness = TeamHarness(namespaces=["news", "red", "blue"])
    settings = {"ttl": "1h", "deadLetter": {"address": "red.dead"}, "exchangeBindings": [{"exchange": "events"}]}
    await harness.applied(store(grants=[GRANT]), child("StoreQueue", "red.jobs", **settings), child("StoreUser", "app"))
    return harness


async def test_granted_resources_are_applied_under_unique_names(env):
    await env.applied(child("StoreUser", "app", "news"))
    assert {env.reason("StoreQueue", "red.jobs"), env.reason("StoreUser", "app")} == {"Applied"}
    assert env.specs("StoreQueue")[JOBS]["queueName"] == "red.jobs"
    assert {spec.get("username", name) for name, spec in env.specs("StoreUser").items()} == {"app", "red.app"}


@pytest.mark.parametrize(("name", "namespace"), [("shop", "news"), ("absent", "news"), ("shop", "unmanaged")])
async def test_namespace_without_a_grant_gets_nothing(env, name, namespace):
    await env.applied(child("StoreUser", "app", "blue", storeRef={"name": name, "namespace": namespace}))
    assert env.reason("StoreUser", "app", "blue") == "NotGranted"
    assert len(env.specs("StoreUser")) == 1
    assert not await env.kube.list_all(SECRET, "blue")


async def test_store_of_the_same_name_does_not_take_a_queue_that_refers_elsewhere(env):
    await env.applied(child("StoreQueue", "away", "news", storeRef={"name": "shop", "namespace": "blue"}))
    assert list(env.specs("StoreQueue")) == [JOBS]


async def test_password_comes_only_from_the_namespace_of_its_user(env):
    own = secret("login", password=1)
    await env.applied(
        own, child("StoreUser", "own", "news", passwordFrom=PASSWORD), child("StoreUser", "app", passwordFrom=PASSWORD)
    )
    assert (env.reason("StoreUser", "app"), list(env.specs("StoreUser"))) == ("SecretMissing", ["own"])
    env.apply(own | {"metadata": {"name": "login", "namespace": "red"}, "data": {"password": "cmVk"}})
    await env.verify()
    secrets = env.service("shop", "store").document.secrets
    values = {name: value.reveal() for name, keys in secrets.items() for value in keys.values()}
    assert values == {"news/login": "pass", "news/app.red.forebay-team": "red"}


async def test_edit_beyond_the_grant_keeps_the_previous_queue(env):
    before = env.specs("StoreQueue")
    await env.applied(child("StoreQueue", "red.jobs", bindings=["#"]))
    assert (env.reason("StoreQueue", "red.jobs"), env.specs("StoreQueue")) == ("NotGranted", before)


@pytest.mark.slow
@pytest.mark.parametrize("grants", [[], [GRANT | {"read": []}]], ids=["removed", "narrowed"])
async def test_revocation_suspends_the_queue_until_the_grant_returns(env, grants):
    before = env.specs("StoreQueue"), env.specs("StoreUser")
    await env.applied(store(grants=grants))
    env.restart()
    await env.settle()
    kept = {"storeRef": {"name": "shop"}, "queueName": "red.jobs", "deadLetter": {"exchange": "amq.suspended"}}
    assert (env.specs("StoreQueue"), len(env.specs("StoreUser"))) == ({JOBS: kept}, len(grants))
    assert env.condition(STORE, "shop", "Degraded") == ("True", "GrantRevoked")
    assert "StoreQueue red/red.jobs;" in str(env.kube.get(STORE, "shop")["status"])
    await env.applied(store(grants=[GRANT]))
    assert (env.specs("StoreQueue"), env.specs("StoreUser")) == before


async def test_deleted_queue_leaves_the_store_also_without_a_grant(env):
    await env.applied(store(grants=[]))
    env.kube.remove("StoreQueue", "red", "red.jobs")
    await env.settle()
    assert not env.specs("StoreQueue")


async def test_inaccessible_namespace_keeps_its_queues_and_loses_its_users(env):
    before, list_all = env.specs("StoreQueue"), env.kube.list_all

    async def forbidding(kind, namespace, *selectors):
        if namespace == "red":
            raise ForbiddenError("list", 403, "no Role")
        return await list_all(kind, namespace, *selectors)

    env.kube.list_all = forbidding
    await env.verify()
    assert (env.specs("StoreQueue"), env.specs("StoreUser")) == (before, {})
    await env.verify()
    assert env.condition(STORE, "shop", "Degraded") == ("True", "NamespaceNotAllowed")


async def test_refused_secret_affects_only_its_user(env):
    env.kube.fail("create", SECRET, ForbiddenError, 403)
    await env.applied(child("StoreUser", "web"))
    assert (env.reason("StoreUser", "web"), env.ready(STORE, "shop")) == ("SecretNotWritten", ("True", "Applied"))
    await env.verify()
    assert env.reason("StoreUser", "web") == "Applied"


async def test_name_stays_with_its_team_unless_the_owner_takes_it(env):
    await env.applied(store(grants=[GRANT, GRANT | {"namespace": "blue"}]), child("StoreQueue", "red.jobs", "blue"))
    assert (env.reason("StoreQueue", "red.jobs", "blue"), list(env.specs("StoreQueue"))) == ("NameTaken", [JOBS])
    await env.applied(storequeue("red.jobs"))
    assert (env.reason("StoreQueue", "red.jobs"), list(env.specs("StoreQueue"))) == ("NameTaken", ["red.jobs"])


@pytest.mark.parametrize(("limit", "bindings"), [(1, 1), (3, 1000)], ids=["count", "size"])
async def test_limit_refuses_only_additional_resources(env, limit, bindings):
    more = child("StoreQueue", "red.more", bindings=[f"red.{number}" for number in range(bindings)])
    await env.applied(store(grants=[GRANT | {"maxResources": limit}]), more)
    assert env.reason("StoreQueue", "red.more") == "NotGranted"
    assert env.reason("StoreQueue", "red.jobs") == env.reason("StoreUser", "app") == "Applied"


@pytest.mark.slow
@pytest.mark.parametrize("kind", ["StoreQueue", "StoreExchange"])
async def test_suspension_stays_reported_although_the_remainder_is_granted(env, kind):
    env.kube.remove("StoreQueue", "red", "red.jobs")
    await env.applied(child(kind, "red.feed", exchangeBindings=[{"exchange": "events"}]))
    await env.applied(store(grants=[GRANT | {"read": []}]))
    await env.verify()
    assert env.condition(STORE, "shop", "Degraded") == ("True", "GrantRevoked")
    await env.applied(child(kind, "red.feed", exchangeBindings=[]))
    assert len(env.specs(kind)) == 1
    assert env.condition(STORE, "shop", "Degraded")[0] == "False"


@pytest.mark.quick("False")
@pytest.mark.parametrize("restarts", [False, True])
async def test_missing_tls_secret_does_not_delay_a_revocation(env, restarts):
    await env.applied(child("StoreUser", "own", "news"), child("StoreUser", "gone", "news"))
    before = env.service("shop", "store").document
    await env.applied(store(grants=[GRANT], tls=MISSING_TLS))
    assert env.service("shop", "store").document is before
    if restarts:
        env.pods.trusted.clear()
        env.restart()
    env.kube.remove("StoreUser", "news", "gone")
    await env.applied(store(grants=[], tls=MISSING_TLS))
    assert (env.ready(STORE, "shop"), list(env.specs("StoreUser"))) == (("False", "SecretMissing"), ["own"])
    assert list(env.service("shop", "store").document.secrets) == ["news/own-storeuser"]
    assert "exchangeBindings" not in env.specs("StoreQueue")[JOBS]


async def test_narrowed_grant_of_a_blocked_store_reaches_a_pod_that_returns(env):
    await env.applied(child("StoreUser", "app", permissions=[{"read": ".*"}]))
    env.service("shop", "store").reachable = False
    await env.applied(store(grants=[GRANT | {"read": []}], tls=MISSING_TLS))
    env.service("shop", "store").reachable = True
    await env.verify()
    [user] = env.specs("StoreUser").values()
    assert "events" not in user["permissions"][0]["read"]


@pytest.mark.slow
async def test_full_configuration_drops_a_user_whose_grant_is_narrowed(env, monkeypatch):
    await env.applied(child("StoreUser", "web", permissions=[{"read": ".*"}]))
    monkeypatch.setattr(encoding, "INFLATED_LIMIT", 1)
    await env.applied(store(grants=[GRANT | {"read": []}]))
    assert list(env.specs("StoreUser")) == ["app.red.forebay-team"]


def paused(body):
    return body | {"metadata": body["metadata"] | {"annotations": {"forebay.dev/paused": "true"}}}


@pytest.mark.quick("paused", "invalid")
@pytest.mark.parametrize(
    "held",
    [paused(store(mirrors=2, grants=[])), store(mirrors=-1, grants=[]), store(grants=[GRANT | {"names": ["no name"]}])],
    ids=["paused", "invalid", "invalid grant"],
)
async def test_paused_or_invalid_store_applies_a_revocation_and_nothing_else(env, held):
    before = {"shop": env.specs("Store")["shop"] | {"grants": []}}
    env.pods.trusted.clear()
    env.restart()
    await env.applied(held, storequeue("new"))
    assert (env.specs("StoreUser"), env.reason("StoreUser", "app")) == ({}, "NotGranted")
    assert (env.specs("Store"), list(env.specs("StoreQueue"))) == (before, [JOBS])
    assert "exchangeBindings" not in env.specs("StoreQueue")[JOBS]


def team_passwords(env):
    [user] = env.specs("StoreUser").values()
    secrets = env.service("shop", "store").document.secrets
    references = [user[field]["secretRef"] for field in ("passwordFrom", "secondPasswordFrom") if field in user]
    return [secrets[f"news/{each['name']}"][each["key"]].reveal() for each in references]


def team_secret(encoded):
    return secret("login") | {"metadata": {"name": "login", "namespace": "red"}, "data": {"password": encoded}}


@pytest.mark.slow
async def test_second_password_comes_only_from_the_namespace_of_its_user(env):
    generated = team_passwords(env)
    await env.applied(secret("login", password=1), child("StoreUser", "app", secondPasswordFrom=PASSWORD))
    assert (env.reason("StoreUser", "app"), team_passwords(env)) == ("SecretMissing", generated)
    env.apply(team_secret("cmVk"))
    await env.verify()
    assert team_passwords(env) == [*generated, "red"]


async def test_paused_store_revokes_replaced_and_removed_passwords(env):
    generated = team_passwords(env)
    await env.applied(team_secret("cmVk"), child("StoreUser", "app", secondPasswordFrom=PASSWORD))
    await env.applied(paused(store(grants=[GRANT])), team_secret("bmV3"))
    await env.verify()
    assert team_passwords(env) == [*generated, "new"]
    del env.kube.objects["StoreUser", "red", "app"]["spec"]["secondPasswordFrom"]
    env.kube.remove("Secret", "red", "app-storeuser")
    await env.verify()
    assert team_passwords(env) == []


async def test_full_configuration_drops_a_user_whose_password_is_replaced(env, monkeypatch):
    await env.applied(team_secret("cmVk"), child("StoreUser", "web", passwordFrom=PASSWORD))
    monkeypatch.setattr(encoding, "INFLATED_LIMIT", 1)
    env.apply(team_secret("bmV3"))
    await env.verify()
    assert (list(env.specs("StoreUser")), list(env.specs("StoreQueue"))) == (["app.red.forebay-team"], [JOBS])


async def test_paused_store_narrows_its_access_rules_and_never_widens_them(env):
    await env.applied(store(grants=[GRANT], access=[{"principal": "admin"}, {"principal": "old"}]))
    for rules in (
        [{"principal": "admin"}],
        [{"principal": "*"}],
        [{"principal": ""}],
        [{"principal": "admin"}, {"principal": "new"}],
    ):
        await env.applied(paused(store(grants=[GRANT], access=rules)))
        assert [each["principal"] for each in env.specs("Store")["shop"]["access"]] == ["admin"]


async def test_paused_store_grants_a_user_nothing(env):
    await env.applied(child("StoreUser", "own", "news", permissions=[{"read": "^a$|^b$"}]))
    await env.applied(
        paused(store()), child("StoreUser", "own", "news", permissions=[{"read": "^b$|^c$", "write": "."}])
    )
    assert env.specs("StoreUser")["own"]["permissions"] == [{"read": "^b$"}]


async def test_tags_need_a_whole_virtual_host(env):
    await env.applied(child("StoreUser", "app", tags=["monitoring"]))
    assert env.reason("StoreUser", "app") == "NotGranted"


async def test_paused_store_without_a_revocation_gets_no_writes(env):
    await env.applied(child("StoreUser", "own", "news", permissions=[{"read": ".*"}]))
    await env.applied(paused(store(grants=[GRANT])), paused(child("StoreUser", "own", "news", permissions=[])))
    env.kube.writes.clear()
    await env.verify()
    assert not env.kube.writes
    assert (len(env.specs("StoreUser")), env.specs("StoreUser")["own"]["permissions"]) == (2, [{"read": ".*"}])


async def test_paused_store_keeps_the_revocations_of_its_stored_authority(env):
    def fleet(*revoked):
        return child("StoreUser", "own", "news", devices={"caFrom": PASSWORD, "revoked": list(revoked)})

    await env.applied(secret("login", password=1), fleet("a"))
    await env.applied(paused(store()), fleet("b"))
    assert env.specs("StoreUser")["own"]["devices"]["revoked"] == ["a", "b"]


@pytest.mark.slow
async def test_blocked_store_restricts_its_own_users(env):
    fleet = {"caFrom": PASSWORD}
    await env.applied(
        secret("login", password=1), child("StoreUser", "own", "news", devices=fleet, permissions=[{"read": ".*"}])
    )
    narrow = {"devices": fleet | {"revoked": ["stolen"]}, "permissions": [{"read": "^a$"}], "loopbackOnly": True}
    pending = {"permissions": [*narrow["permissions"], {"virtualHost": "new"}]}
    await env.applied(
        store(tls=MISSING_TLS, virtualHosts=[{"name": "new"}]), child("StoreUser", "own", "news", **narrow | pending)
    )
    assert narrow.items() <= env.specs("StoreUser")["own"].items()


@pytest.mark.quick("store")
@pytest.mark.parametrize("lost", [(SECRET, "shop-store-config"), (STORE, "shop")], ids=["secret", "store"])
async def test_suspended_queue_outlives_the_configuration_and_no_other_enters(env, lost):
    uid = env.kube.objects["StoreQueue", "red", "red.jobs"]["metadata"]["uid"]
    env.service("shop", "store").queues = (QueueStatus(name="red.jobs", uid=uid),)
    await env.verify()
    await env.applied(
        store(grants=[]), child("StoreQueue", "red.late"), child("StoreQueue", "red.jobs", bindings=["#"])
    )
    before = env.specs("StoreQueue")
    env.delete(*lost)
    env.restart()
    await env.applied(store())
    await env.verify()
    assert (env.specs("StoreQueue"), list(before)) == (before, [JOBS])
    assert env.condition(STORE, "shop", "Degraded") == ("True", "GrantRevoked")


async def test_policy_covers_only_granted_names_and_drops_nothing_once_revoked(env):
    await env.applied(child("StorePolicy", "all", pattern="", ttl="1h", deadLetter={"address": "red.dead"}))
    (spec,) = env.specs("StorePolicy").values()
    assert (spec["policyName"], spec["pattern"], env.reason("StorePolicy", "all")) == ("red.all", r"^red\.", "Applied")
    await env.applied(store(grants=[]))
    (spec,) = env.specs("StorePolicy").values()
    assert (spec.get("ttl"), spec["deadLetter"]) == (None, {"exchange": "amq.suspended"})


async def test_statuses_show_the_effect_of_a_policy(env):
    settings = [{"name": "ttl", "value": "1s", "source": "policy red.all"}]
    queue = QueueStatus(
        name="red.jobs",
        uid=env.kube.objects["StoreQueue", "red", "red.jobs"]["metadata"]["uid"],
        policy="red.all",
        settings=settings,
    )
    env.service("shop", "store").queues = [queue]
    await env.applied(child("StorePolicy", "all", pattern="", ttl="1s"))
    assert env.kube.objects["StorePolicy", "red", "all"]["status"]["queues"] == 1
    assert env.kube.objects["StoreQueue", "red", "red.jobs"]["status"]["settings"] == settings


async def test_import_of_the_owner_is_applied_beside_the_resources_of_teams(env):
    await env.applied(resource("StoreImport", "queues", storeRef={"name": "shop"}, queues=[{"name": "jobs"}]))
    assert list(env.specs("StoreImport")) == ["queues"]
    assert env.reason("StoreImport", "queues", "news") == "Applied"
