from forebay_operator.kube.kinds import (
    OUTFEED,
    PEERFEED,
    SECRET,
    SERVICE,
    SPILL,
)
from support.kube.operator_harness import auth, outfeed, peerfeed, secret, spill, stored


async def test_paused_outfeed_is_not_reconciled(running):
    running.annotate(OUTFEED, "hub", **{"forebay.dev/paused": "true"})
    await running.settle()
    running.kube.writes.clear()
    running.apply(peerfeed("third"))
    running.delete(SERVICE, "hub-outfeed")
    await running.settle()
    assert running.condition(OUTFEED, "hub", "Paused")[0] == "True"
    assert running.service().peers() == {"east", "west"}
    assert [write for write in running.kube.writes if "by hand" not in write] == []


async def test_resumed_outfeed_applies_changes_from_the_pause(running):
    running.annotate(OUTFEED, "hub", **{"forebay.dev/paused": "true"})
    running.apply(peerfeed("third"))
    await running.settle()
    body = running.kube.get(OUTFEED, "hub")
    del body["metadata"]["annotations"]
    running.deliver_event(body)
    await running.settle()
    assert running.condition(OUTFEED, "hub", "Paused") == ("", "")
    assert running.service().peers() == {"east", "west", "third"}


async def test_edits_to_a_paused_peerfeed_are_not_applied(running):
    running.annotate(PEERFEED, "east", **{"forebay.dev/paused": "true"})
    running.apply(peerfeed("east", window=7))
    await running.settle()
    manifest = next(each for each in running.service().document.manifests if each["metadata"]["name"] == "east")
    assert "window" not in manifest["spec"]
    assert running.condition(PEERFEED, "east", "Paused")[0] == "True"


async def test_paused_peerfeed_stays_configured_when_the_config_secret_is_lost(running):
    running.annotate(PEERFEED, "east", **{"forebay.dev/paused": "true"})
    await running.settle()
    running.kube.remove(SECRET.kind, "news", "hub-outfeed-config")
    await running.verify()
    assert stored(running)[1] == {"east", "west"}
    assert running.service().peers() == {"east", "west"}


async def test_peerfeed_created_paused_is_not_added_to_the_config(running):
    third = peerfeed("third")
    third["metadata"]["annotations"] = {"forebay.dev/paused": "true"}
    running.apply(third)
    await running.settle()
    await running.verify()
    assert running.service().peers() == {"east", "west"}


async def test_paused_peerfeed_keeps_its_previous_password_secret(running):
    running.kube.put(secret("login", password=""))
    running.apply(peerfeed("east", auth=auth("login")))
    await running.settle()
    running.annotate(PEERFEED, "east", **{"forebay.dev/paused": "true"})
    running.apply(peerfeed("east", auth=auth("other")))
    await running.settle()
    assert "news/login" in running.service().document.secrets
    assert running.condition(PEERFEED, "east", "Ready")[1] != "SecretMissing"


async def test_edits_to_a_paused_spill_do_not_reach_its_services(running):
    running.annotate(SPILL, "main", **{"forebay.dev/paused": "true"})
    running.apply(spill(url="redis://other.example:6379/0"))
    await running.settle()
    manifest = next(each for each in running.service().document.manifests if each["kind"] == "Spill")
    assert manifest["spec"]["url"] == "redis://redis.example:6379/0"


async def test_paused_outfeed_loses_a_removed_client_and_gains_none(running):
    running.apply(outfeed(clients=["kept", "gone"]))
    await running.settle()
    running.annotate(OUTFEED, "hub", **{"forebay.dev/paused": "true"})
    running.apply(outfeed(clients=["kept", "new"]))
    await running.settle()
    [spec] = (each["spec"] for each in running.service().document.manifests if each["kind"] == "Outfeed")
    assert (spec["clients"], running.service().peers()) == (["kept"], {"east", "west"})
