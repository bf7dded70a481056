"""`forebay up` from start to delivery."""

import re
import signal
from pathlib import Path

import pytest

from integration.cli.command import ARTICLES, forebay, quickstart, started
from support.common.eventually import eventually

pytestmark = pytest.mark.slow

COUNT = len(list(ARTICLES.glob("*.article")))
# Starts the deadline once east has every article, however long the services take to get there.
LATE_DEADLINE = f"""
import asyncio, types
from forebay.cli.hosting import run as running

feed = running.feed

async def feed_with_late_deadline(group, identity, feeding, *rest):
    async def wait(tasks, **options):
        while not any(task.done() for task in tasks):
            if feeding.offered.is_set() and feeding.peers[0].counters.accepted == {COUNT}:
                break
            await asyncio.sleep(0.02)
        return await asyncio.wait(tasks, **options)

    running.asyncio = types.SimpleNamespace(**vars(asyncio) | dict(wait=wait))
    return await feed(group, identity, feeding, *rest)

running.feed = feed_with_late_deadline
"""


@pytest.fixture
def files(tmp_path):
    quickstart(tmp_path / "files")
    return tmp_path / "files"


def up(files, *options, offer=ARTICLES):
    return ("up", "-f", files, "--data", files.parent / "data", "--offer", offer, "--until-delivered", *options)


def is_waiting_for_west(running):
    return any(re.match(r"west: \d+ articles wait", line) for line in running.out)


async def test_every_article_reaches_every_peer_including_one_that_starts_late(files):
    result = await forebay(*up(files, "--start-later", "west=2"))
    assert result.status == 0, result.err
    assert f"articles {COUNT} of {COUNT}: accepted {COUNT}" in result.out
    assert f"west: done, accepted {COUNT - 1} of {COUNT - 1}" in result.out
    assert re.search(r"Outfeed hub +started +127.0.0.1:\d+ ", result.out)
    assert len(result.out.splitlines()) < 30
    assert "Delivery complete: every article reached every subscribed peer." in result.out
    again = await forebay(*up(files, "-o", "json"))
    assert again.status == 0, again.err
    assert again.json()["articles"]["duplicate"] == COUNT


async def test_failed_compaction_is_reported_and_does_not_prevent_delivery(files):
    result = await forebay(*up(files, "--start-later", "west=0", "--compact"), JAVA_HOME="/nonexistent")
    assert result.status == 0, result.err
    assert "Delivery complete: every article reached every subscribed peer." in result.out
    assert re.search(r"^Not compacted: \S", result.out, re.MULTILINE)


async def test_articles_undelivered_to_an_absent_peer_are_reported_at_the_deadline(files):
    options = ("--start-later", "west=1000", "--deadline", "0.5", "-o", "json")
    result = await forebay(*up(files, *options), within=120, patch=LATE_DEADLINE)
    assert result.status == 1
    assert "not all articles were delivered to their peers: the deadline of 0.5 s passed" in result.err
    east, west = result.json()["peers"]
    assert east["offered"] == east["accepted"] == COUNT
    assert west["offered"] == west["queued"] > 50
    (problem,) = result.json()["problems"]
    assert problem.startswith(f"west: {west['queued']} of {west['offered']} articles did not reach it")
    assert "Traceback" not in result.err


async def test_rejected_article_is_reported_with_its_file_name(files):
    directory = files.parent / "articles"
    directory.mkdir()
    (directory / "1.article").write_bytes(next(ARTICLES.glob("001*")).read_bytes())
    (directory / "2.article").write_bytes(b"Subject: nothing else\r\n\r\nbody\r\n")
    result = await forebay(*up(files, offer=directory))
    assert result.status == 1
    assert re.search(r"Missing:\n  \S+/2\.article was rejected: \S", result.out)


async def test_sigterm_before_delivery_completes_reports_the_undelivered_articles(files):
    async with started(*up(files, "--start-later", "west=1000")) as running:
        await eventually(lambda: is_waiting_for_west(running))
        assert await running.ended() == 1
    assert f"west: {COUNT - 1} articles wait in its backlog\n" in running.out
    assert any("did not reach it" in line for line in running.out)


async def test_up_succeeds_after_sigkill_and_stops_the_orphaned_valkey(files):
    lock = files.parent / "data" / "valkey" / "default.main" / "lock"
    async with started(*up(files, "--start-later", "west=1000")) as running:
        await eventually(lambda: is_waiting_for_west(running))
        orphan_pid = int(lock.read_text().split()[0])
        assert await running.ended(signal.SIGKILL) == -signal.SIGKILL
    assert state_of(orphan_pid) not in ("", "Z")
    result = await forebay(*up(files))
    assert result.status == 0, result.err
    # Its new parent may not have reaped it yet.
    assert state_of(orphan_pid) in ("", "Z")


def state_of(process):
    """Return the Linux state letter of a process, or an empty string if it does not exist."""
    try:
        return Path(f"/proc/{process}/stat").read_text().rpartition(")")[2].split()[0]
    except FileNotFoundError, ProcessLookupError:
        return ""
