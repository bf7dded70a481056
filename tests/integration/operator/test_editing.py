"""Edits of one resource reach the running service, and leave all others as they are."""

import pytest
import pytest_asyncio

from forebay.client import ConfigClient, PeerState
from forebay.common.errors import PermissionDeniedError
from forebay.runtime import ConfigDocument
from support.common.eventually import eventually
from support.kube.operator_namespace import OperatorNamespace, outfeed_with_spill, peerfeed, secret
from support.kube.service_calls import offer_one

pytestmark = [pytest.mark.slow, pytest.mark.asyncio(loop_scope="module")]


@pytest_asyncio.fixture(scope="module", loop_scope="module")
async def deployed(shared_cluster):
    """Deploy a running Outfeed."""
    await shared_cluster.apply(*outfeed_with_spill())
    await shared_cluster.until_ready()
    return shared_cluster


@pytest_asyncio.fixture(loop_scope="module")
async def undisturbed(deployed, gated_peer):
    """Provide a peer, and assert afterward that neither its connections nor the pods were replaced."""
    peer = await gated_peer()
    pods = await deployed.pods()
    await deployed.apply(peerfeed("steady", peer.address, peer.port, connections={"max": 1}))
    await deployed.until_ready(("Peerfeed", "steady"))
    await offer_one(deployed)
    before = await eventually(lambda: connections(deployed, "steady"))
    yield peer
    assert await connections(deployed, "steady") == before
    assert await deployed.pods() == pods
    await removed(deployed, "steady")


async def offer_wanted(cluster: OperatorNamespace, peer) -> bytes:
    """Offer an article, and wait until a peer has it; its message-id."""
    message_id = await offer_one(cluster)
    await eventually(lambda: message_id in peer.articles, within=60)
    return message_id


async def peers(cluster: OperatorNamespace):
    async with cluster.outfeed("hub") as client:
        return {peer.name: peer for peer in await client.peers()}


async def connections(cluster: OperatorNamespace, name: str):
    """Number and age of a peer's connections."""
    found = (await peers(cluster)).get(name)
    return [(each.id, each.connected_since.ToNanoseconds()) for each in found.connections] if found else []


async def removed(cluster: OperatorNamespace, name: str):
    await cluster.client.delete("Peerfeed", cluster.namespace, name)

    async def gone():
        return name not in await peers(cluster)

    await eventually(gone)


async def has_window(cluster: OperatorNamespace, name: str, window: int):
    return (await peers(cluster))[name].window == window


async def test_peerfeed_edit_applies_live_without_reconnecting_other_peers(deployed, undisturbed, gated_peer):
    peer = await gated_peer()
    await deployed.apply(peerfeed("edited", peer.address, peer.port))
    await deployed.until_ready(("Peerfeed", "edited"))
    await deployed.edit("Peerfeed", "edited", groups=["alt.nothing"])
    await deployed.until_ready(("Peerfeed", "edited"))
    wanted = await offer_wanted(deployed, undisturbed)
    assert wanted not in peer.articles
    await removed(deployed, "edited")


async def test_adding_a_peer_does_not_reconnect_other_peers(deployed, undisturbed, gated_peer):
    peer = await gated_peer()
    await deployed.apply(peerfeed("added", peer.address, peer.port))
    await deployed.until_ready(("Peerfeed", "added"))
    await offer_wanted(deployed, peer)
    await removed(deployed, "added")


async def test_peerfeed_with_a_missing_secret_reports_why_while_others_keep_feeding(deployed, undisturbed):
    await deployed.apply(
        peerfeed("wrong", auth={"username": "us", "passwordFrom": {"secretRef": {"name": "no", "key": "p"}}})
    )
    found = await eventually(lambda: deployed.is_ready("Peerfeed", "wrong", "False"), within=60)
    assert found["reason"]
    assert "no" in found["message"]
    await offer_wanted(deployed, undisturbed)
    await deployed.is_ready("Outfeed", "hub")
    await removed(deployed, "wrong")


async def test_peerfeed_becomes_ready_once_its_missing_secret_is_created(deployed, undisturbed, gated_peer):
    peer = await gated_peer({"us": "first"})
    auth = {"username": "us", "passwordFrom": {"secretRef": {"name": "late", "key": "password"}}}
    await deployed.apply(peerfeed("late", peer.address, peer.port, tls={"mode": "none"}, auth=auth))
    await eventually(lambda: deployed.is_ready("Peerfeed", "late", "False"), within=60)
    await deployed.apply(secret("late", password="first"))
    await deployed.until_ready(("Peerfeed", "late"))
    await offer_wanted(deployed, peer)
    await removed(deployed, "late")


async def test_a_rotated_password_is_used_at_the_next_connection(deployed, undisturbed, gated_peer):
    peer = await gated_peer({"us": "old"})
    auth = {"username": "us", "passwordFrom": {"secretRef": {"name": "login", "key": "password"}}}
    reconnect = {"initial": "200ms", "maximum": "1s"}
    await deployed.apply(secret("login", password="old"))
    await deployed.apply(
        peerfeed("locked", peer.address, peer.port, tls={"mode": "none"}, auth=auth, reconnect=reconnect)
    )
    await deployed.until_ready(("Peerfeed", "locked"))
    await offer_wanted(deployed, peer)
    peer.passwords["us"] = "new"
    await deployed.apply(secret("login", password="new"))
    await peer.drop()
    await offer_wanted(deployed, peer)
    assert peer.logins[0] == ("us", "old")
    assert peer.logins[-1] == ("us", "new")
    await removed(deployed, "locked")


async def test_rejected_password_sets_the_auth_failed_condition(deployed, undisturbed, gated_peer):
    peer = await gated_peer({"us": "right"})
    auth = {"username": "us", "passwordFrom": {"secretRef": {"name": "bad", "key": "password"}}}
    await deployed.apply(secret("bad", password="wrong"))
    await deployed.apply(peerfeed("refused", peer.address, peer.port, tls={"mode": "none"}, auth=auth))
    await deployed.until_ready(("Peerfeed", "refused"))
    await offer_one(deployed)

    async def failed():
        return (await deployed.condition("Peerfeed", "refused", "AuthFailed"))["status"] == "True"

    await eventually(failed, within=120)
    await removed(deployed, "refused")


async def test_paused_peer_receives_queued_articles_after_resuming(deployed, undisturbed, gated_peer):
    peer = await gated_peer()
    await deployed.apply(peerfeed("halted", peer.address, peer.port, pause=True))
    await deployed.until_ready(("Peerfeed", "halted"))
    message_id = await offer_wanted(deployed, undisturbed)
    assert (await peers(deployed))["halted"].state == PeerState.PEER_STATE_PAUSED
    await deployed.edit("Peerfeed", "halted", pause=False)
    await eventually(lambda: message_id in peer.articles, within=60)
    await removed(deployed, "halted")


async def test_service_ignores_a_configuration_with_an_older_revision(deployed, undisturbed):
    """This happens when a replaced operator keeps running briefly."""
    async with deployed.configuration("hub") as client:
        before = await client.status()
        answer = await client.apply(ConfigDocument(before.revision - 1))
        assert answer.ignored
        after = await client.status()
    # The rest of a status has measurements, such as the memory of Redis, that change at any time.
    assert after.revision == before.revision
    assert after.resources == before.resources
    assert after.results_token == before.results_token
    assert after.parts == before.parts
    assert after.ready


async def test_only_the_operator_may_apply_a_configuration(deployed):
    async with deployed.channel("hub", await deployed.client_certificate("hub")) as channel:
        with pytest.raises(PermissionDeniedError):
            await ConfigClient(channel).apply(ConfigDocument(1_000_000))
