"""A cluster, Sentinels, TLS and an ACL user."""

import asyncio
import ipaddress
from collections.abc import AsyncIterator
from pathlib import Path

import pytest
from cryptography import x509

from forebay.spill import (
    Change,
    Kind,
    LeaseLostError,
    Spill,
    SpillCheckError,
    SpillSettingsError,
    SpillUnavailableError,
    StateEvent,
    TlsFiles,
)
from forebay.spill.keys import OwnerKeys, hash_slot, registry_key
from forebay.spill.redis_table import Row
from integration.spill.conftest import connect, contents, drain, loaded, try_load
from support.common.certificate_authority import CertificateAuthority
from support.common.eventually import eventually
from support.peers.valkey import (
    FAILURE_TIMEOUT_MS,
    Cluster,
    Valkey,
    run_cluster,
    run_sentinels,
    run_valkey,
    set_down_after,
    set_node_timeout,
)
from support.spill.acl import documented_user
from support.spill.timing import overridden
from support.spill.tls_proxy import tls_proxy

pytestmark = pytest.mark.slow

OWNERS = [f"peer {number}" for number in range(12)]


@pytest.fixture
async def cluster() -> AsyncIterator[Cluster]:
    async with run_cluster() as nodes:
        yield nodes


async def test_spools_are_distributed_over_all_cluster_masters(cluster: Cluster) -> None:
    async with connect(cluster.url) as spill:
        spools = [await loaded(spill, owner) for owner in OWNERS]
        handles = [await spool.append(Kind.BACKLOG, [spool.owner.encode() * 20, b"b"]) for spool in spools]
        await asyncio.gather(*(handle.wait() for handle in handles))
        assert await spill.owners() == sorted(OWNERS)
        for spool in spools:
            assert await drain(spool) == [spool.owner.encode() * 20, b"b"]
    assert all([await node.command("DBSIZE") for node in cluster.masters])


async def test_spool_reloads_from_the_new_node_after_slot_migration(cluster: Cluster) -> None:
    slot = OwnerKeys("outfeed", "uid", "peer").slot
    async with connect(cluster.url) as spill:
        spool = await loaded(spill)
        await spool.append(Kind.BACKLOG, [b"a"])
        source = await cluster.owner(slot)
        target = next(node for node in cluster.masters if node is not source)
        await cluster.move_slot(slot, target)
        with pytest.raises(LeaseLostError):
            await spool.append(Kind.BACKLOG, [b"b"])
        assert not (await spool.load()).fresh
        await (await spool.append(Kind.BACKLOG, [b"b"])).wait()
        assert await drain(spool) == [b"a", b"b"]
    assert await target.command("CLUSTER", "COUNTKEYSINSLOT", slot) > 0


async def test_appending_and_draining_during_slot_migrations_loses_no_entry(cluster: Cluster, scale: int) -> None:
    slot = OwnerKeys("outfeed", "uid", "peer").slot
    async with connect(cluster.url) as spill:
        spool = await loaded(spill)
        moving = asyncio.create_task(migrate_repeatedly(cluster, slot, 3 * scale))
        taken, drained, number = set(), set(), 0
        while not moving.done():
            entries = [b"%06d" % (number + offset) for offset in range(50)]
            number += len(entries)
            try:
                await spool.append(Kind.BACKLOG, entries)
                taken |= set(entries)
                await spool.promote(0)
                found = await spool.read(40)
                spool.ack([entry.id for entry in found])
                drained |= {entry.data for entry in found}
            except SpillUnavailableError, LeaseLostError:
                await eventually(lambda: try_load(spool))
        await moving
        await eventually(lambda: try_load(spool))
        drained |= set(await drain(spool, 1000))
        assert taken
        assert taken <= drained
        assert spill.metrics.leases_lost


async def migrate_repeatedly(cluster: Cluster, slot: int, times: int) -> None:
    for number in range(times):
        await asyncio.sleep(0.3)
        source = await cluster.owner(slot)
        others = [node for node in cluster.masters if node is not source]
        await cluster.move_slot(slot, others[number % 2])


async def test_spool_is_unavailable_while_its_slot_is_migrating(cluster: Cluster) -> None:
    await start_migration(cluster, OwnerKeys("outfeed", "uid", "peer").slot)
    async with connect(cluster.url) as spill:
        with pytest.raises(SpillUnavailableError, match="still migrating"):
            await spill.spool("peer").load()


async def test_registry_in_a_migrating_slot_is_reached_by_ask_redirect(cluster: Cluster) -> None:
    slot = hash_slot(registry_key("outfeed", "uid"))
    target = await start_migration(cluster, slot)
    async with connect(cluster.url) as spill:
        await loaded(spill)
        assert await spill.owners() == ["peer"]
    assert await target.command("CLUSTER", "COUNTKEYSINSLOT", slot) == 1


async def start_migration(cluster: Cluster, slot: int) -> Valkey:
    """Mark a slot as migrating without moving any keys, and return the target."""
    source = await cluster.owner(slot)
    target = next(node for node in cluster.masters if node is not source)
    source_id, target_id = [(await node.command("CLUSTER", "MYID")).decode() for node in (source, target)]
    await target.command("CLUSTER", "SETSLOT", slot, "IMPORTING", source_id)
    await source.command("CLUSTER", "SETSLOT", slot, "MIGRATING", target_id)
    return target


async def test_spool_fails_over_to_the_promoted_cluster_replica() -> None:
    slot = OwnerKeys("outfeed", "uid", "peer").slot
    async with run_cluster(replicas=3) as cluster, connect(cluster.url) as spill:
        events: list[StateEvent] = []
        spill.on_state(events.append)
        spool = await loaded(spill)
        await spool.append(Kind.BACKLOG, [b"a"])
        master = await cluster.owner(slot)
        await master.command("WAIT", 1, 5000)
        replica = cluster.replicas[cluster.masters.index(master)]
        await eventually(lambda: has_backlog(replica))
        await master.kill()
        survivors = [node for node in cluster.nodes if node is not master]
        await set_node_timeout(survivors, 1000)
        await eventually(lambda: try_load(spool))
        await set_node_timeout(survivors, FAILURE_TIMEOUT_MS)
        await eventually(lambda: try_load(spool))
        assert await drain(spool) == [b"a"]
    assert Change.RESTARTED in [event.change for event in events]


async def has_backlog(server: Valkey) -> bool:
    return bool(await server.command("KEYS", "*:B:*"))


async def test_cluster_url_for_a_standalone_server_is_rejected() -> None:
    async with run_valkey() as valkey:
        url = valkey.url.replace("redis://", "redis+cluster://")
        async with connect(url, ready=False) as spill:
            with pytest.raises(SpillCheckError, match="use a URL of the form redis://"):
                await asyncio.wait_for(spill.ready(), 20)


async def test_client_follows_sentinel_failover_after_the_master_dies() -> None:
    async with run_sentinels() as sentinels, connect(sentinels.url) as spill:
        events: list[StateEvent] = []
        spill.on_state(events.append)
        spool = await loaded(spill)
        await spool.append(Kind.BACKLOG, [b"a"])
        await eventually(lambda: has_backlog(sentinels.replica))
        await sentinels.master.kill()
        await set_down_after(sentinels, 500)
        await eventually(lambda: Change.RESTARTED in [event.change for event in events])
        await eventually(lambda: try_load(spool))
        await spool.append(Kind.BACKLOG, [b"b"])
        assert await drain(spool) == [b"a", b"b"]
        assert str(sentinels.replica.port) in events[-1].server
        sentinels.replica.freeze()
        with overridden(spill, answer_timeout=0.3), pytest.raises(SpillUnavailableError):
            await spool.append(Kind.BACKLOG, [b"c"])
        assert spill.problem == "Redis did not answer within 0.3 s", "not the problem of the earlier master"
        sentinels.replica.thaw()


async def test_client_follows_sentinel_failover_when_the_master_hangs() -> None:
    async with run_sentinels() as sentinels, connect(sentinels.url) as spill:
        spool = await loaded(spill)
        await spool.append(Kind.BACKLOG, [b"a"])
        await eventually(lambda: has_backlog(sentinels.replica))
        sentinels.master.freeze()
        with overridden(spill, connect_timeout=0.5):
            timed_out = pytest.raises(SpillUnavailableError, match=r"did not answer within 0\.5 s")
            with overridden(spill, answer_timeout=0.5), timed_out:
                await spool.append(Kind.BACKLOG, [b"b"])
            await set_down_after(sentinels, 500)
            await eventually(lambda: try_load(spool))
        sentinels.master.thaw()
        assert await drain(spool) == [b"a"]


async def test_spool_works_over_mutual_tls(tmp_path: Path) -> None:
    directory = CertificateAuthority().write(
        tmp_path / "tls", "redis", x509.IPAddress(ipaddress.ip_address("127.0.0.1"))
    )
    files = TlsFiles(str(directory / "ca.crt"), str(directory / "tls.crt"), str(directory / "tls.key"))
    async with (
        run_valkey() as valkey,
        tls_proxy(valkey.port, directory) as port,
        connect(f"rediss://127.0.0.1:{port}", tls=files) as spill,
    ):
        spool = await loaded(spill)
        await (await spool.append(Kind.BACKLOG, [b"x" * 1000] * 1000)).wait()
        assert len(await drain(spool, 1000)) == 1000


async def test_redis_with_an_untrusted_certificate_is_rejected(tmp_path: Path) -> None:
    directory = CertificateAuthority().write(
        tmp_path / "tls", "redis", x509.IPAddress(ipaddress.ip_address("127.0.0.1"))
    )
    (tmp_path / "other.crt").write_bytes(CertificateAuthority("other").pem)
    files = TlsFiles(str(tmp_path / "other.crt"), str(directory / "tls.crt"), str(directory / "tls.key"))
    async with (
        run_valkey() as valkey,
        tls_proxy(valkey.port, directory) as port,
        connect(f"rediss://127.0.0.1:{port}", ready=False, tls=files) as spill,
    ):
        with pytest.raises(SpillUnavailableError, match="certificate verify failed"):
            await eventually(lambda: refused(spill))


async def refused(spill: Spill) -> bool:
    try:
        await spill.owners()
    except SpillUnavailableError as error:
        if "not connected to Redis yet" in str(error):
            return False
        raise
    return True


COMMANDS = (
    "info eval evalsha asking time waitaof exists del unlink rename set hget hset hmget hdel hincrby hgetall"
    " xadd xrange xdel xtrim xlen sadd srem smembers"
)


async def test_spool_works_with_a_minimal_acl_restricted_to_forebay_keys() -> None:
    async with run_valkey() as valkey:
        allowed = [f"+{command}" for command in COMMANDS.split()]
        await valkey.command("ACL", "SETUSER", "feeder", "on", ">p@ss", "resetkeys", "~forebay:*", "-@all", *allowed)
        async with connect(valkey.url.replace("//", "//feeder:p%40ss@")) as spill:
            spool = await loaded(spill)
            await (await spool.append(Kind.BACKLOG, [b"a"])).wait()
            assert (await contents(spool))[Kind.BACKLOG] == [b"a"]
            assert await drain(spool) == [b"a"]
            await spool.purge()


async def test_the_documented_acl_allows_all_calls_of_a_redis_table() -> None:
    async with run_valkey() as valkey, connect(await documented_user(valkey, "service")) as spill:
        table = spill.redis_table("retained")
        await table.load()
        await table.change([Row(b"key", 1, b"value")], [])
        assert await table.values(await table.keys(0, None, 1)) == await spill.peek("retained") == [b"value"]
        await table.purge()


async def test_missing_redis_permissions_are_reported_as_an_acl_error() -> None:
    async with run_valkey() as valkey:
        await valkey.command("ACL", "SETUSER", "weak", "on", ">secret", "~forebay:*", "-@all", "+info", "+waitaof")
        async with connect(valkey.url.replace("//", "//weak:secret@")) as spill:
            with pytest.raises(SpillCheckError, match="acl"):
                await spill.spool("peer").load()


async def test_user_without_waitaof_permission_is_rejected_on_connect() -> None:
    async with run_valkey() as valkey:
        await valkey.command("ACL", "SETUSER", "hasty", "on", ">secret", "~forebay:*", "+@all", "-waitaof")
        async with connect(valkey.url.replace("//", "//hasty:secret@"), ready=False) as spill:
            with pytest.raises(SpillCheckError, match=r"acl is .*waitaof"):
                await asyncio.wait_for(spill.ready(), 20)


async def test_wrong_redis_password_is_reported_without_revealing_it() -> None:
    async with run_valkey() as valkey:
        await valkey.command("ACL", "SETUSER", "feeder", "on", ">right")
        async with connect(valkey.url.replace("//", "//feeder:hunter2@"), ready=False) as spill:
            with pytest.raises(SpillCheckError, match="user is 'feeder': Redis rejects this user") as caught:
                await spill.ready()
            assert "hunter2" not in str(caught.value)


async def set_password(nodes: list[Valkey], password: str) -> None:
    for node in nodes:
        await node.command("ACL", "SETUSER", "feeder", "on", "resetpass", f">{password}", "~*", "+@all")


def with_password(url: str, password: str) -> str:
    return url.replace("//", f"//feeder:{password}@")


@pytest.mark.parametrize("masters", [1, 3])
async def test_a_new_password_is_used_from_the_next_connection_on(masters: int) -> None:
    async with run_cluster() if masters > 1 else run_valkey() as servers:
        nodes = servers.masters if isinstance(servers, Cluster) else [servers]
        await set_password(nodes, "old")
        async with connect(with_password(servers.url, "old")) as spill:
            spool = await loaded(spill)
            await set_password(nodes, "new")
            spill.authenticate(with_password(servers.url, "new"))
            await spool.append(Kind.BACKLOG, [b"over the old connection"])
            for node in nodes:
                await node.command("CLIENT", "KILL", "USER", "feeder")
            await eventually(lambda: spill.metrics.reconnects >= masters and spill.available)
            assert spill.problem == ""
            await spool.append(Kind.BACKLOG, [b"over a new one"])
            assert await drain(spool) == [b"over the old connection", b"over a new one"]


async def test_authenticate_rejects_a_url_for_a_different_database() -> None:
    async with run_valkey() as valkey, connect(valkey.url) as spill:
        with pytest.raises(SpillSettingsError, match="another server"):
            spill.authenticate(f"{valkey.url}/1")
