"""Peers that require a login: success, reported failures, password changes, and isolation from other peers."""

import pytest

from forebay.pb.outfeed.v1 import outfeed_pb2 as pb
from integration.outfeed_service.waiting import has_spilled, ids
from support.common.eventually import eventually
from support.outfeed.articles import without_path
from support.outfeed.corpus import synthetic

pytestmark = pytest.mark.slow
AUTH = {"username": "feeder", "passwordFrom": {"secretRef": {"name": "east", "key": "value"}}}


@pytest.fixture
async def east(outfeed, peer):
    """A peer that requires a login. The outfeed is not started."""
    peer.login = (b"feeder", b"right")
    outfeed.peer("east", peer.port, auth=AUTH, tls={"mode": "none"})
    return peer


async def is_refused(outfeed, name):
    return (await outfeed.peers())[name].error_reason == "AUTH_FAILED"


def violated_fields(response):
    return [(each.name, violation.field) for each in response.values() for violation in each.violations]


async def test_a_peer_is_fed_after_the_login(outfeed, east):
    outfeed.secrets["east"] = "right"
    await outfeed.start()
    articles = list(synthetic(50, 500))
    await outfeed.offer(articles)
    assert (await outfeed.drained("east")).accepted == 50
    assert set(east.articles) == set(ids(articles))


async def test_password_is_withheld_from_a_peer_without_tls_until_the_peerfeed_allows_plain_text(outfeed, east):
    outfeed.secrets["east"] = "right"
    del outfeed.children["east"]["tls"]
    await outfeed.start()
    await outfeed.offer(synthetic(5, 500))

    async def has_declined():
        return (await outfeed.peers())["east"].error_reason == "TLS_FAILED"

    await eventually(has_declined)
    assert b"AUTHINFO" not in east.commands
    outfeed.children["east"]["tls"] = {"mode": "none"}
    await outfeed.applied()
    assert (await outfeed.drained("east")).accepted == 5


async def test_failed_login_is_reported_and_a_corrected_password_is_used(outfeed, east):
    outfeed.secrets["east"] = "wr0ng"
    await outfeed.start()
    await outfeed.offer(synthetic(50, 500))
    await eventually(lambda: is_refused(outfeed, "east"))
    await eventually(lambda: has_spilled(outfeed, "east", 50))

    async def is_tried_again():
        status = (await outfeed.peers())["east"]
        return status.state in (pb.PEER_STATE_BACKING_OFF, pb.PEER_STATE_CONNECTING) and status

    # The peer is in neither state between the end of the backoff and the next poll (once per second).
    status = await eventually(is_tried_again)
    assert "rejected the user name or password: AUTHINFO PASS was answered: 481 no" in status.last_error
    outfeed.secrets["east"] = "right"
    assert not violated_fields(await outfeed.apply())
    assert (await outfeed.drained("east")).accepted == 50
    assert (await outfeed.peers())["east"].error_reason == ""
    assert "wr0ng" not in outfeed.log_text()


async def test_status_reports_that_a_peer_requires_a_login_when_auth_is_not_set(outfeed, east):
    outfeed.peer("east", east.port)
    await outfeed.start()
    await eventually(lambda: is_refused(outfeed, "east"))
    assert "the peer requires a login, see spec.auth" in (await outfeed.peers())["east"].last_error


async def test_rotated_password_applies_to_the_next_connection_without_a_reconnect(outfeed, east):
    outfeed.secrets["east"] = "right"
    await outfeed.start()
    await outfeed.connected("east")
    east.login = (b"feeder", b"newer")
    outfeed.secrets["east"] = "newer"
    await outfeed.apply()
    await outfeed.offer(synthetic(50, 500))
    assert (await outfeed.drained("east")).accepted == 50
    assert east.opened == 1
    east.cut()
    await outfeed.offer(synthetic(50, 500, start=50))
    assert (await outfeed.drained("east")).accepted == 100
    assert east.opened == 2
    assert not (await outfeed.peers())["east"].error_reason


async def test_deleted_password_secret_is_reported_and_all_peers_are_still_fed(outfeed, east, recording_peer):
    west = await recording_peer()
    outfeed.peer("west", west.port)
    outfeed.secrets["east"] = "right"
    await outfeed.start()
    for name in ("east", "west"):
        await outfeed.connected(name)
    del outfeed.secrets["east"]
    outfeed.peer("west", west.port, groups=["*"])
    assert violated_fields(await outfeed.apply()) == [("east", "spec.auth.passwordFrom.secretRef")]
    await outfeed.offer(synthetic(50, 500))
    for name in ("east", "west"):
        assert (await outfeed.drained(name)).accepted == 50
    assert (east.opened, west.opened) == (1, 1)


async def test_a_peer_whose_password_is_missing_at_the_start_keeps_its_backlog(outfeed, east):
    outfeed.secrets["east"] = "wrong"
    await outfeed.start()
    await outfeed.offer(synthetic(50, 500))
    await eventually(lambda: has_spilled(outfeed, "east", 50))
    await outfeed.stop()
    del outfeed.secrets["east"]
    await outfeed.start()
    assert (await outfeed.counters("east")).queued == 50
    outfeed.secrets["east"] = "right"
    assert not violated_fields(await outfeed.apply())
    assert (await outfeed.drained("east")).accepted == 50


async def test_innd_is_fed_after_the_login(outfeed, make_inn):
    inn = make_inn()
    await inn.start()
    await inn.stop()
    inn.configure(password="right")
    await inn.start()
    outfeed.peer("inn", inn.port, auth=AUTH, tls={"mode": "none"})
    outfeed.secrets["east"] = "wrong"
    await outfeed.start()
    articles = list(synthetic(50, 500))
    await outfeed.offer(articles)
    await eventually(lambda: is_refused(outfeed, "inn"))
    outfeed.secrets["east"] = "right"
    await outfeed.apply()
    assert (await outfeed.drained("inn")).accepted == 50
    stored = inn.stored()
    assert {name: without_path(wire) for name, wire in stored.items()} == {
        article.message_id: without_path(article.wire) for article in articles
    }
