"""User and password of Redis change while articles flow; nothing is lost, and nothing is restarted."""

import pytest

from integration.outfeed_service.waiting import has_spilled, ids, is_healthy
from support.common.eventually import eventually
from support.outfeed.corpus import synthetic

pytestmark = pytest.mark.slow

SOURCE = {"urlFrom": {"secretRef": {"name": "redis", "key": "value"}}}


async def set_password(redis, password):
    """Set the password of the user `feeder`. Existing connections stay open."""
    await redis.command("ACL", "SETUSER", "feeder", "on", "resetpass", f">{password}", "~*", "+@all")


def url(redis, password):
    return redis.url.replace("//", f"//feeder:{password}@")


@pytest.fixture
async def spilling(outfeed, redis, peer):
    """A running outfeed that authenticates to Redis, with 100 articles spilled for a peer that is down."""
    await set_password(redis, "old")
    outfeed.spill, outfeed.secrets["redis"] = SOURCE, url(redis, "old")
    await peer.stop()
    outfeed.peer("east", peer.port)
    await outfeed.start()
    await eventually(lambda: is_healthy(outfeed))
    await outfeed.offer(synthetic(100, 500))
    await eventually(lambda: has_spilled(outfeed, "east", 100))
    return outfeed


def violated_fields(response):
    return [(each.kind, violation.field) for each in response.values() for violation in each.violations]


async def test_a_rotated_password_is_used_with_the_next_connection_and_nothing_is_lost(spilling, redis, peer):
    await set_password(redis, "new")
    spilling.secrets["redis"] = url(redis, "new")
    assert not violated_fields(await spilling.apply())
    assert await is_healthy(spilling)
    offered = await spilling.offer(synthetic(100, 500, start=100))
    await eventually(lambda: has_spilled(spilling, "east", 200))
    await redis.command("CLIENT", "KILL", "USER", "feeder")
    await spilling.offer(synthetic(100, 500, start=200), into=offered)
    await eventually(lambda: has_spilled(spilling, "east", 300))
    await peer.start()
    assert (await spilling.drained("east")).accepted == 300
    assert set(ids(synthetic(300, 500))) == set(peer.articles)
    assert not peer.repeats


async def test_outfeed_recovers_when_a_rotated_redis_password_is_applied_late(spilling, redis, peer):
    await set_password(redis, "new")
    await redis.command("CLIENT", "KILL", "USER", "feeder")

    async def is_locked_out():
        problem = (await spilling.problems()).get("SpillUnavailable", "")
        return "Redis rejects this user or its password" in problem

    await eventually(is_locked_out)
    await spilling.offer(synthetic(100, 500, start=100))
    spilling.secrets["redis"] = url(redis, "new")
    await spilling.apply()
    await eventually(lambda: has_spilled(spilling, "east", 200))
    await peer.start()
    assert (await spilling.drained("east")).accepted == 200
    assert not peer.repeats
    text = spilling.log_text()
    assert "old@" not in text
    assert "new@" not in text


async def test_password_rotation_with_a_redis_restart_loses_no_article(spilling, redis, peer):
    await redis.stop()
    await redis.start()
    await set_password(redis, "new")
    spilling.secrets["redis"] = url(redis, "new")
    await spilling.apply()
    await eventually(lambda: is_healthy(spilling))
    await peer.start()
    assert (await spilling.drained("east")).accepted == 100
    assert set(ids(synthetic(100, 500))) == set(peer.articles)


async def test_change_of_redis_server_is_rejected_and_the_old_one_stays_in_use(spilling, redis, peer):
    spilling.secrets["redis"] = "redis://feeder:old@127.0.0.1:1"
    assert violated_fields(await spilling.apply()) == [("Spill", "spec")]
    assert await is_healthy(spilling)
    await peer.start()
    assert (await spilling.drained("east")).accepted == 100


async def test_deleted_redis_url_secret_is_reported_and_feeding_continues(spilling, redis, peer, recording_peer):
    del spilling.secrets["redis"]
    west = await recording_peer()
    spilling.peer("west", west.port)
    assert violated_fields(await spilling.apply()) == [("Spill", "spec.urlFrom.secretRef")]
    await eventually(lambda: is_healthy(spilling))
    await spilling.connected("west")
    await peer.start()
    assert (await spilling.drained("east")).accepted == 100
