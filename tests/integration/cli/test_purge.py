"""`forebay spill purge` on a real Valkey."""

import asyncio

import pytest

from forebay.spill import Kind
from integration.cli.command import forebay
from integration.spill.conftest import connect
from support.common.eventually import eventually
from support.peers.valkey import run_valkey

pytestmark = pytest.mark.slow

# `--wait` limits both connecting and waiting for leases; only the second may run out.
LONG_CONNECT_TIMEOUT = """
from forebay.cli.spill import purge as purging

connected = purging._connected
purging._connected = lambda spill, wait: connected(spill, 60)
"""


@pytest.fixture
async def valkey():
    async with run_valkey() as server:
        yield server


async def fill_spools(spill, *owners, count=10):
    """Append entries for each owner, and return the spools with their leases still held."""
    spools = [spill.spool(owner) for owner in owners]
    for spool in spools:
        await spool.load()
        await (await spool.append(Kind.BACKLOG, [b"entry"] * count)).wait()
    return spools


async def test_purge_deletes_all_entries_of_a_stopped_service_and_is_idempotent(valkey):
    async with connect(valkey.url) as spill:
        for spool in await fill_spools(spill, "a", "b"):
            await spool.release()
    unconfirmed = await forebay("spill", "purge", "outfeed", "uid", "--url", valkey.url)
    assert "To delete 2 backlogs of the outfeed uid, add --yes." in unconfirmed.err
    result = await forebay("spill", "purge", "outfeed", "uid", "--yes", "--url", valkey.url)
    assert (result.status, result.out) == (0, "2 owners with 20 entries deleted\n")
    assert await valkey.command("DBSIZE") == 0
    again = await forebay("spill", "purge", "outfeed", "uid", "--yes", "--url", valkey.url, "--output", "json")
    assert (again.status, again.json()) == (0, {"owners": 0, "entries": 0, "bytes": 0})


async def test_purge_reads_the_url_from_a_file_and_never_prints_the_password(valkey, tmp_path):
    await valkey.command("ACL", "SETUSER", "feeder", "on", ">hush", "~*", "+@all")
    file = tmp_path / "url"
    file.write_text(valkey.url.replace("//", "//feeder:hush@") + "\n")
    done = await forebay("spill", "purge", "outfeed", "uid", "--yes", "--url-file", file)
    assert (done.status, done.out) == (0, "there is nothing to delete\n")
    file.write_text(valkey.url.replace("//", "//feeder:other@"))
    refused = await forebay("spill", "purge", "outfeed", "uid", "--yes", "--url-file", file)
    assert refused.status == 1
    assert "Redis rejects this user or its password" in refused.err
    assert "other" not in refused.out + refused.err


async def test_purge_refuses_to_delete_the_entries_of_a_running_service(valkey):
    async with connect(valkey.url) as spill:
        await fill_spools(spill, "a")
        arguments = ("spill", "purge", "outfeed", "uid", "--yes", "--url", valkey.url, "--wait", "0.5")
        result = await forebay(*arguments, within=120, patch=LONG_CONNECT_TIMEOUT)
        assert result.status == 1
        assert "the service is still running: stop it first" in result.err
        assert await valkey.command("XLEN", "forebay:{outfeed/uid/a}:B:1") == 10


async def test_purge_exits_with_status_3_when_redis_is_unavailable():
    result = await forebay("spill", "purge", "outfeed", "uid", "--yes", "--url", "redis://127.0.0.1:1", "--wait", "0.5")
    assert result.status == 3
    assert "Redis did not become available within 0.5 s" in result.err


@pytest.mark.parametrize("fault", ["outage", "lost lease"])
async def test_interrupted_purge_exits_with_status_3_and_can_be_repeated(valkey, fault):
    arguments = ("spill", "purge", "outfeed", "uid", "--yes", "--url", valkey.url, "--wait", "100")
    meta = "forebay:{outfeed/uid/a}:meta"

    async def purge_holds_the_first_lease():
        return int(await valkey.command("HGET", meta, "leases")) == 2

    async with connect(valkey.url, lease_ttl=600) as spill:
        first, second = await fill_spools(spill, "a", "b")
        await first.release()
        purging = asyncio.create_task(forebay(*arguments, within=120))
        await eventually(purge_holds_the_first_lease, within=120)
        if fault == "outage":
            await valkey.kill()
        else:
            await valkey.command("HSET", meta, "lease", "another holder")
            await second.release()
        result = await purging
    assert result.status == 3
    assert ("a lease was lost" in result.err) == (fault == "lost lease")
    assert "Run the command again" in result.err
    await valkey.kill()
    await valkey.start()
    assert (await forebay(*arguments, within=120)).status == 0
    assert await valkey.command("DBSIZE") == 0


@pytest.mark.parametrize("options", [(), ("--url", "redis://r.example", "--url-file", "url")])
async def test_purge_requires_exactly_one_of_url_and_url_file(options):
    result = await forebay("spill", "purge", "outfeed", "uid", "--yes", *options)
    assert result.status == 2
    assert "exactly one of --url and --url-file" in result.err
