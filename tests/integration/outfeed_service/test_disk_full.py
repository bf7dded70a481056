"""On a full disk, confirmed articles are still sent, and new ones are refused until space is available."""

import os
from contextlib import suppress

import grpc
import pytest

from forebay.common.errors import UnavailableError
from forebay.msgstore import reserve
from integration.outfeed_service.waiting import has_spilled, ids
from support.common.eventually import eventually
from support.common.prerequisites import missing
from support.outfeed.corpus import synthetic
from support.outfeed.server import OutfeedServer
from support.peers.process import run

pytestmark = pytest.mark.slow

SIZE = 96 << 20


@pytest.fixture
async def small_disk(tmp_path):
    """A file system of its own; tests fill it with a file."""
    if os.geteuid() != 0:
        missing("needs root, to mount a file system")
    directory = tmp_path / "disk"
    directory.mkdir()
    try:
        await run("mount", "-t", "tmpfs", "-o", f"size={SIZE}", "tmpfs", directory)
    except AssertionError as error:
        missing(f"needs the right to mount a file system: {error}")
    yield directory
    await run("umount", directory)


@pytest.fixture
async def small_outfeed(small_disk, redis, peer):
    """A running outfeed on the small disk, with 500 articles for a peer that is down."""
    outfeed = OutfeedServer(small_disk, redis.url)
    outfeed.peer("away", peer.port)
    await peer.stop()
    await outfeed.start()
    await outfeed.offer(synthetic(500, 2000))
    await eventually(lambda: has_spilled(outfeed, "away", 500))
    yield outfeed
    await outfeed.close()


def fill_disk(directory, name="ballast"):
    """Allocate all free space."""
    with (directory / name).open("wb") as file:
        size = 0
        for step in (1 << 20, 1 << 12):
            with suppress(OSError):
                while True:
                    os.posix_fallocate(file.fileno(), size, step)
                    size += step


RESTARTS = {"no restart": None, "clean restart": "stop", "dirty restart": "kill"}


@pytest.mark.parametrize("restart", RESTARTS.values(), ids=RESTARTS)
async def test_full_disk_refuses_new_articles_but_sending_continues(small_outfeed, small_disk, peer, restart):
    fill_disk(small_disk)
    refused = await small_outfeed.offer(synthetic(100, 2000, start=500))
    assert not refused.confirmed
    assert refused.failure.code() is grpc.StatusCode.RESOURCE_EXHAUSTED
    assert "DiskFull" in await small_outfeed.problems()
    if restart:
        await getattr(small_outfeed, restart)()
        await small_outfeed.start()
    await peer.start()
    counters = await small_outfeed.drained("away")
    assert counters.accepted == counters.offered == 500
    assert peer.articles.keys() == set(ids(synthetic(500, 2000)))
    (small_disk / "ballast").unlink()
    assert "DiskFull" not in await small_outfeed.problems()
    offered = await small_outfeed.offer(synthetic(100, 2000, start=500))
    assert len(offered.confirmed) == 100
    await small_outfeed.drained("away")
    assert peer.articles.keys() == set(ids(synthetic(600, 2000)))
    await small_outfeed.emptied()


async def test_sending_articles_frees_space_on_a_full_disk(small_outfeed, small_disk, peer):
    [bodies] = small_outfeed.data.glob("messages/persistent/*.messages")
    fill_disk(small_disk)
    await peer.start()
    await small_outfeed.drained("away")
    await eventually(lambda: not bodies.exists(), within=60)


async def test_adding_or_purging_a_peer_fails_on_a_full_disk_until_space_is_freed(
    small_outfeed, small_disk, peer, recording_peer
):
    fill_disk(small_disk)
    os.truncate(small_outfeed.data / reserve.NAME, 0)
    fill_disk(small_disk, "more ballast")
    second = await recording_peer()
    small_outfeed.peer("east", second.port)
    rejected = [each for each in (await small_outfeed.apply()).values() if each.violations]
    assert [(each.name, "disk" in each.violations[0].description) for each in rejected] == [("east", True)]
    port = small_outfeed.peer_options.pop("away")["port"]
    await small_outfeed.apply()
    with pytest.raises(UnavailableError, match="the disk is full"):
        await small_outfeed.purge_detached()
    (small_disk / "ballast").unlink()
    await small_outfeed.purge_detached()
    small_outfeed.peer("north", port)
    assert not [each for each in (await small_outfeed.apply()).values() if each.violations]
    await small_outfeed.emptied()
    await small_outfeed.offer(synthetic(10, 2000, start=500))
    assert (await small_outfeed.drained("east")).accepted == 10


@pytest.mark.parametrize("reason", ["limit-article-bytes", "disk-full"])
async def test_an_absent_peer_loses_its_oldest_articles_instead_of_stopping_the_feed(
    small_disk, redis, peer, recording_peer, reason
):
    absent = await recording_peer()
    await absent.stop()
    is_limited = reason == "limit-article-bytes"
    outfeed = OutfeedServer(small_disk, redis.url, {} if is_limited else {"storage": {"whenFull": "drop-oldest"}})
    outfeed.peer("healthy", peer.port)
    outfeed.peer("absent", absent.port, backlog={"maxArticleBytes": "10MB"} if is_limited else {})
    articles = list(synthetic(100, 900_000))
    await outfeed.start()
    try:
        await outfeed.connected("healthy")
        for first in range(0, len(articles), 5):

            async def is_accepted(some=articles[first : first + 5]):
                return not (await outfeed.offer(some)).failure

            await eventually(is_accepted, within=60, every=0.25)
            await outfeed.drained("healthy")
        assert (await outfeed.counters("healthy")).accepted == len(articles)
        await absent.start()
        counters = await outfeed.drained("absent")
        assert 10 <= counters.accepted < 70
        assert absent.articles.keys() == set(ids(articles[-counters.accepted :]))
        assert await outfeed.samples("forebay_outfeed_dropped_total", "reason", "absent") == {reason: counters.dropped}
        assert reason in (await outfeed.problems())["ArticlesDropped"]
    finally:
        await outfeed.close()


async def test_intake_resumes_after_the_articles_that_filled_the_disk_are_sent(small_outfeed, peer):
    offered = await small_outfeed.offer(synthetic(1000, 100_000))
    # gRPC sometimes reports its own send failure instead of the server's status.
    assert offered.failure.code() in (grpc.StatusCode.RESOURCE_EXHAUSTED, grpc.StatusCode.INTERNAL)
    assert 100 < len(offered.confirmed) < 1000
    await peer.start()
    await small_outfeed.drained("away")
    # Batches after the refused one may still have fit.
    assert peer.articles.keys() >= {*ids(synthetic(500, 2000)), *offered.confirmed}
    await small_outfeed.emptied()

    more = list(synthetic(200, 100_000, start=1000))

    async def accepts_all():
        return not (await small_outfeed.offer(more)).failure

    await eventually(accepts_all)
    await small_outfeed.drained("away")
    assert peer.articles.keys() >= set(ids(more))
