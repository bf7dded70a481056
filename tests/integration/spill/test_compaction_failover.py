"""A compaction follows a Sentinel failover, and reports only what the new master has."""

import asyncio
import socket
import subprocess
import sys

import pytest

from forebay.spill import Kind, SpillUnavailableError
from forebay.spill.compaction import Compactor
from forebay.spill.redis import blocking, blocking_sentinels
from integration.spill.conftest import connect
from support.common.eventually import eventually
from support.peers.valkey import run_valkey
from support.spill.compactable_spool import AFTER, BEFORE, fill, stored_entries
from support.spill.compacting import compact, stage
from support.spill.failover import run_replicated, run_sentinel, sentinel_url

pytestmark = pytest.mark.slow


async def fill_server(url):
    async with connect(url) as spill:
        spool = await fill(spill.spool("peer"))
        await spool.release()


async def wait_for_replica(redis):
    async def has_caught_up():
        written = (await redis.master.command("INFO", "replication"))["master_repl_offset"]
        return (await redis.replicas[0].command("INFO", "replication"))["master_repl_offset"] >= written

    await eventually(has_caught_up)


@pytest.fixture
async def redis():
    async with run_replicated() as redis:
        await fill_server(redis.url)
        await wait_for_replica(redis)
        yield redis


@pytest.fixture
def compactor(redis):
    with Compactor.connect(redis.url, "outfeed", "uid") as compactor:
        assert compactor.owners() == ["peer"]
        yield compactor


@pytest.mark.quick
async def test_job_does_not_believe_a_sentinel_that_has_missed_a_failover(valkey):
    await fill_server(valkey.url)
    async with run_valkey() as old, run_sentinel(old) as outdated, run_sentinel(valkey, epoch=1) as informed:
        with Compactor.connect(sentinel_url([outdated, informed]), "outfeed", "uid") as compactor:
            assert compactor.owners() == ["peer"]


async def test_commit_that_the_old_master_accepts_is_repeated_on_the_new_one(redis, compactor):
    staged = stage(compactor, "peer")
    await wait_for_replica(redis)
    await redis.fail_over()
    assert compactor.commit(*staged).done
    assert await stored_entries(redis.master.url) == AFTER


async def test_commit_is_refused_if_only_the_old_master_has_its_output(redis, compactor):
    plan = compactor.plan("peer")
    await redis.fail_over()
    outputs = compactor.stage(plan, Kind.BACKLOG, [(1, b"a")], 100)
    assert not compactor.commit(plan, outputs).done
    assert await stored_entries(redis.master.url) == BEFORE
    assert compact(compactor, "peer").done
    assert await stored_entries(redis.master.url) == AFTER


async def test_job_notices_a_failover_after_a_sentinel_has_answered_late(redis, compactor, monkeypatch):
    monkeypatch.setattr(blocking_sentinels, "ANSWER_SECONDS", 0)
    staged = stage(compactor, "peer")
    await wait_for_replica(redis)
    await redis.fail_over()
    assert compactor.commit(*staged).done
    assert await stored_entries(redis.master.url) == AFTER


async def test_job_continues_after_its_master_has_become_a_replica(redis, compactor):
    await redis.fail_over()
    await redis.rejoin()
    compactor.seal("peer")
    assert len(compactor.plan("peer").of(Kind.BACKLOG)) == 4


async def test_job_continues_while_no_sentinel_answers(redis, compactor):
    await redis.sentinels[0].kill()
    assert compact(compactor, "peer").done
    assert await stored_entries(redis.master.url) == AFTER


async def test_job_waits_for_a_failover_until_its_timeout(redis, monkeypatch):
    [replica] = redis.replicas
    # The replica refuses its promotion, so the failover lasts until the test completes it.
    await replica.command("ACL", "SETUSER", "default", "-slaveof", "-replicaof")
    await redis.begin_failover()
    with Compactor.connect(redis.url, "outfeed", "uid") as compactor:
        with monkeypatch.context() as patch:
            patch.setattr(blocking, "ANSWER_TIMEOUT", 0.2)
            with pytest.raises(SpillUnavailableError, match=r"are replacing the master .* within 0\.2 s"):
                compactor.owners()
            # The time is up for later commands too. Another wait would now raise TypeError.
            patch.setattr(blocking_sentinels, "POLL_SECONDS", None)
            with pytest.raises(SpillUnavailableError, match="are replacing the master"):
                compactor.owners()
        asking = asyncio.create_task(asyncio.to_thread(compactor.owners))
        await asyncio.sleep(0.3)
        assert not asking.done()
        await replica.command("ACL", "SETUSER", "default", "+@all")
        await replica.command("REPLICAOF", "NO", "ONE")
        assert await asking == ["peer"]


async def test_job_waits_for_a_silent_sentinel_only_once(valkey, monkeypatch):
    monkeypatch.setattr(blocking, "CONNECT_TIMEOUT", 1.5)
    monkeypatch.setattr(blocking_sentinels, "_silent_until", {})
    await fill_server(valkey.url)
    async with run_sentinel(valkey) as sentinel:
        with socket.create_server(("127.0.0.1", 0)) as silent:
            url = sentinel_url([sentinel]).replace("//", f"//127.0.0.1:{silent.getsockname()[1]},")
            for _ in range(2):
                with Compactor.connect(url, "outfeed", "uid") as compactor:
                    assert compact(compactor, "peer").done
            silent.setblocking(False)
            silent.accept()[0].close()
            with pytest.raises(BlockingIOError):
                silent.accept()


FORKING_PROGRAM = """
import os, sys
from forebay.spill.compaction import Compactor

def leave_open():
    with Compactor.connect(sys.argv[1], "outfeed", "uid") as compactor:
        yield compactor

suspended = leave_open()
compactor = next(suspended)
compactor.seal("peer")
if child := os.fork():
    assert os.waitpid(child, 0)[1] == 0
compactor.seal("peer")
"""


async def test_program_can_fork_with_a_compactor_and_exit_without_closing_it(redis):
    command = [sys.executable, "-c", FORKING_PROGRAM, redis.url]
    result = await asyncio.to_thread(subprocess.run, command, timeout=60, check=False)
    assert result.returncode == 0
