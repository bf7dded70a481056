"""A service's client while a Sentinel deployment changes. Redis is a fake, and a write registers an owner."""

import asyncio
import time
from contextlib import asynccontextmanager

import pytest

from forebay.spill import SpillCheckError, SpillFullError, SpillUnavailableError
from support.common.virtual_time import on_virtual_time
from support.spill.fake_redis import FakeValkey
from support.spill.writing import connect, write, write_for

REFRESH_SECONDS = 8
"""Enough for the warnings to follow a change."""
NO_DELAY = 0.02
"""More than the round trips of one write."""


async def durations(spill, writes, every=0.0):
    found = []
    for _ in range(writes):
        began = time.monotonic()
        await write(spill)
        found.append(time.monotonic() - began)
        await asyncio.sleep(every)
    return found


async def risk(spill):
    await asyncio.sleep(REFRESH_SECONDS)
    return spill.warnings.get("SpillFailoverUnsafe", "")


async def assert_failover_loses_nothing(redis, spill):
    writing = asyncio.create_task(write_for(spill, 4, every=0.05))
    await asyncio.sleep(0.5)
    redis.begin_failover()
    await asyncio.sleep(0.1)
    redis.promote()
    await asyncio.sleep(2)
    redis.finish_failover()
    assert await writing <= redis.successor.written
    assert await write(spill) in redis.successor.written


@pytest.mark.slow
@pytest.mark.parametrize("listed", [3, 2], ids=["all Sentinels are listed", "the leader is not"])
@on_virtual_time
async def test_planned_failover_loses_no_confirmed_write(redis, listed):
    async with connect(redis.url(redis.sentinels[:listed])) as spill:
        await assert_failover_loses_nothing(redis, spill)


@pytest.mark.quick("revoked-REPLICAS")
@pytest.mark.parametrize("command", ["WAIT", "GET-MASTER-ADDR-BY-NAME", "REPLICAS"])
@pytest.mark.parametrize("is_revoked", [False, True], ids=["never granted", "revoked"])
@on_virtual_time
async def test_planned_failover_loses_no_write_of_a_restricted_user(redis, command, is_revoked):
    async with connect(redis.url(), ready=is_revoked) as spill:
        for server in redis.servers:
            server.denied = {command}
        await spill.ready()
        await assert_failover_loses_nothing(redis, spill)


@pytest.mark.slow
@on_virtual_time
async def test_planned_failover_loses_no_write_if_the_replicas_have_just_returned(redis):
    for replica in redis.replicas:
        replica.stop()
    async with connect(redis.url()) as spill:
        for replica in redis.replicas:
            replica.is_running = True
        await assert_failover_loses_nothing(redis, spill)


@on_virtual_time
async def test_leader_that_was_silent_is_asked_before_a_replica_is_skipped(redis):
    async with connect(redis.url(), is_service=False) as spill:
        redis.leader.stop()
        await asyncio.sleep(1.3)
        redis.leader.is_running = True
        redis.successor.is_frozen = True
        redis.begin_failover()
        asyncio.get_running_loop().call_later(0.5, redis.fail_over)
        with pytest.raises(SpillUnavailableError, match="replaced the master old:6379 with new:6379"):
            await write(spill)


@on_virtual_time
async def test_idle_client_follows_a_failover_and_reports_it_for_a_while(redis):
    async with connect(redis.url(), is_service=False) as spill:
        assert not spill.failing_over
        redis.fail_over()
        await asyncio.sleep(2)
        assert spill.failing_over
        assert not redis.master.connections
        assert await write(spill) in redis.successor.written
        await asyncio.sleep(REFRESH_SECONDS)
        assert not spill.failing_over


@on_virtual_time
async def test_client_does_not_return_to_the_master_of_an_outdated_sentinel(redis):
    async with connect(redis.url()) as spill:
        redis.promote()
        redis.replicas[1].follow(redis.successor)
        await write_for(spill, 2)
        redis.leader.stop()
        reconnects = spill.metrics.reconnects
        confirmed = await write_for(spill, 3)
        assert confirmed
        assert confirmed <= redis.successor.written
        assert spill.metrics.reconnects == reconnects


@on_virtual_time
async def test_write_fails_if_the_master_becomes_a_replica_before_it_is_copied(redis):
    async with connect(redis.url(), is_service=False) as spill:
        for replica in redis.replicas:
            replica.lag = 0.1
        writing = asyncio.create_task(write(spill))
        await asyncio.sleep(0.05)
        redis.fail_over()
        redis.master.follow(redis.successor)
        with pytest.raises(SpillUnavailableError, match="rejected WAIT"):
            await writing
        assert spill.failing_over
        await spill.ready()
        assert await write(spill) in redis.successor.written


@asynccontextmanager
async def held_write(redis):
    """Yield a client, and its write that a failover holds because the replica to be promoted lacks it."""
    async with connect(redis.url(), is_service=False) as spill:
        redis.begin_failover()
        redis.successor.is_frozen = True
        writing = asyncio.create_task(write(spill))
        await asyncio.sleep(2)
        assert not writing.done()
        assert spill.failing_over
        yield spill, writing


@on_virtual_time
async def test_held_write_is_confirmed_once_the_failover_is_aborted(redis):
    async with held_write(redis) as (spill, writing):
        redis.abort_failover()
        assert await writing in redis.master.written
        assert spill.metrics.reconnects == 0


@on_virtual_time
async def test_held_write_delays_no_read_and_does_not_flood_the_sentinels(redis):
    async with held_write(redis) as (spill, writing):
        assert await asyncio.wait_for(spill.owners(), NO_DELAY)
        assert redis.leader.calls["MASTERS"] < 100
        redis.abort_failover()
        await writing


@pytest.mark.slow
@on_virtual_time
async def test_held_write_fails_if_the_failover_does_not_end(redis):
    async with held_write(redis) as (_, writing):
        with pytest.raises(SpillUnavailableError, match="are replacing the master old:6379"):
            await asyncio.wait_for(writing, 15)


@on_virtual_time
async def test_held_write_is_confirmed_once_the_replica_has_it(redis):
    async with held_write(redis) as (_, writing):
        redis.successor.follow(redis.master)
        assert await writing in redis.successor.written


@pytest.mark.slow
@on_virtual_time
async def test_held_write_is_not_confirmed_because_the_sentinels_fall_silent(redis):
    async with held_write(redis) as (_, writing):
        for sentinel in redis.sentinels:
            sentinel.stop()
        with pytest.raises(SpillUnavailableError, match="are replacing the master"):
            await writing


@pytest.mark.slow
@on_virtual_time
async def test_held_write_is_not_confirmed_because_the_master_refuses_to_report(redis):
    async with held_write(redis) as (_, writing):
        redis.master.denied = {"INFO"}
        with pytest.raises(SpillUnavailableError, match="are replacing the master"):
            await writing


@pytest.mark.slow
@on_virtual_time
async def test_stalled_failover_is_an_outage_only_while_a_promotable_replica_lacks_writes(redis):
    async with held_write(redis) as (spill, writing):
        await asyncio.gather(writing, return_exceptions=True)
        assert not await write_for(spill, 10)
        assert (spill.problem, spill.failing_over) == ("the Sentinels are replacing the master old:6379", False)
        redis.successor.is_frozen = False
        redis.successor.follow(redis.master)
        assert await write_for(spill, 2)


@pytest.mark.slow
@on_virtual_time
async def test_replica_that_is_being_promoted_holds_a_write_although_it_seems_down(redis):
    async with connect(redis.url([redis.leader]), is_service=False) as spill:
        redis.begin_failover()
        redis.successor.follow(None)
        redis.leader.promoted = redis.successor
        redis.leader.down = {redis.successor}
        with pytest.raises(SpillUnavailableError, match="are replacing the master"):
            await write(spill)


@on_virtual_time
async def test_late_report_is_not_trusted_for_longer(redis):
    redis.master.denied = {"WAIT"}
    async with connect(redis.url(), is_service=False) as spill:
        for sentinel in redis.sentinels:
            sentinel.round_trip = 0.3
        await asyncio.sleep(0.1)
        await write(spill)
        redis.fail_over()
        with pytest.raises(SpillUnavailableError, match="have replaced the master"):
            await write(spill)


def exclude_spare(redis, reason):
    """Make the second replica lack writes, and make it one that no Sentinel promotes."""
    spare = redis.replicas[1]
    if reason == "it has stopped":
        spare.stop()
        return
    spare.is_frozen = True
    if reason == "its priority is 0":
        spare.priority = 0
    else:
        for sentinel in redis.sentinels:
            sentinel.down = {spare}


EXCLUSIONS = ["it has stopped", "its priority is 0", "it is down"]


@pytest.mark.quick("without REPLICAS")
@pytest.mark.parametrize("denied", [set(), {"WAIT"}, {"REPLICAS"}], ids=["", "without WAIT", "without REPLICAS"])
@on_virtual_time
async def test_stalled_failover_holds_no_write_that_all_replicas_have(redis, denied):
    for server in redis.servers:
        server.denied = denied
    async with connect(redis.url(), is_service=False) as spill:
        redis.begin_failover()
        assert max(await durations(spill, 15, every=1)) < NO_DELAY
        assert not spill.failing_over
        async with connect(redis.url(), is_service=False) as started_meanwhile:
            assert await write(started_meanwhile) in redis.successor.written


@pytest.mark.slow
@pytest.mark.parametrize("reason", EXCLUSIONS)
@on_virtual_time
async def test_replica_that_cannot_be_promoted_neither_holds_a_write_nor_causes_a_warning(redis, reason):
    async with connect(redis.url()) as spill:
        exclude_spare(redis, reason)
        await write(spill)
        assert not await risk(spill)
        redis.begin_failover()
        assert max(await durations(spill, 15, every=1)) < NO_DELAY


@pytest.mark.quick("its priority is 0")
@pytest.mark.parametrize("reason", EXCLUSIONS)
@on_virtual_time
async def test_stalled_failover_does_not_hold_an_acknowledged_write_until_the_next_report_of_a_replica(redis, reason):
    redis.master.unacknowledged = 37
    async with connect(redis.url()) as spill:
        exclude_spare(redis, reason)
        await write(spill)
        await asyncio.sleep(REFRESH_SECONDS)
        redis.begin_failover()
        assert max(await durations(spill, 5, every=1)) < NO_DELAY


@on_virtual_time
async def test_write_is_held_if_the_only_replica_that_has_it_leaves(redis):
    spare = redis.replicas[1]
    spare.priority = 0
    redis.successor.is_frozen = True
    async with connect(redis.url(), is_service=False) as spill:
        redis.begin_failover()
        redis.leader.round_trip = 0.2
        await asyncio.sleep(0.1)
        asyncio.get_running_loop().call_later(0.1, spare.stop)
        with pytest.raises(SpillUnavailableError, match="are replacing the master"):
            await write(spill)


@pytest.mark.slow
@pytest.mark.parametrize("reason", EXCLUSIONS[1:])
@on_virtual_time
async def test_replica_that_cannot_be_promoted_does_not_stand_in_for_one_that_can(redis, reason):
    async with connect(redis.url()) as spill:
        exclude_spare(redis, reason)
        redis.replicas[1].is_frozen = False
        redis.successor.is_frozen = True
        await write(spill)
        assert await risk(spill)
        redis.begin_failover()
        with pytest.raises(SpillUnavailableError, match="are replacing the master"):
            await write(spill)


def rename_replicas(redis):
    """Let the Sentinels know the replicas under other names than the master does."""
    for sentinel in redis.sentinels:
        sentinel.replicas = {f"{each.host}.example.com": each for each in redis.replicas}


@pytest.mark.slow
@on_virtual_time
async def test_replica_with_priority_zero_does_not_stand_in_for_another_if_their_names_differ(redis):
    rename_replicas(redis)
    redis.replicas[1].priority = 0
    async with connect(redis.url()) as spill:
        await write(spill)
        assert not await risk(spill)
        redis.successor.link = ""
        await write(spill)
        assert await risk(spill)
        redis.begin_failover()
        with pytest.raises(SpillUnavailableError, match="are replacing the master"):
            await write(spill)


def list_only_the_successor(redis):
    """Let the replicas have IP addresses, of which the Sentinels list one."""
    for number, replica in enumerate(redis.replicas, 1):
        replica.host = f"192.0.2.{number}"
    for sentinel in redis.sentinels:
        sentinel.replicas = {redis.successor.host: redis.successor}


@on_virtual_time
async def test_replica_that_no_sentinel_has_discovered_does_not_stand_in_for_the_promoted_one(redis):
    list_only_the_successor(redis)
    async with connect(redis.url()) as spill:
        await write(spill)
        assert not await risk(spill)
        redis.begin_failover()
        redis.successor.follow(None)
        with pytest.raises(TimeoutError):
            await asyncio.wait_for(write(spill), 2)


@pytest.mark.slow
@on_virtual_time
async def test_write_that_only_an_undiscovered_replica_has_is_held_by_a_client_that_never_saw_another(redis):
    list_only_the_successor(redis)
    redis.successor.link = ""
    async with connect(redis.url()) as spill:
        assert await risk(spill)
        redis.begin_failover()
        await asyncio.sleep(2)
        with pytest.raises(SpillUnavailableError, match="are replacing the master"):
            await write(spill)


@on_virtual_time
async def test_replica_that_the_sentinels_do_not_announce_causes_no_warning(redis):
    list_only_the_successor(redis)
    for sentinel in redis.sentinels:
        sentinel.unannounced = 1
    async with connect(redis.url()) as spill:
        await write(spill)
        assert not await risk(spill)


@on_virtual_time
async def test_dead_replica_causes_no_warning_if_the_names_of_the_replicas_differ(redis):
    rename_replicas(redis)
    async with connect(redis.url()) as spill:
        redis.replicas[1].stop()
        await write(spill)
        assert not await risk(spill)


@on_virtual_time
async def test_replica_with_priority_zero_causes_no_warning_when_it_is_cut_off(redis):
    redis.replicas[1].priority = 0
    async with connect(redis.url()) as spill:
        redis.replicas[1].link = ""
        await write(spill)
        assert not await risk(spill)


@pytest.mark.quick("1-cut off")
@pytest.mark.parametrize("link", ["wait_bgsave", ""], ids=["being synchronized", "cut off"])
@pytest.mark.parametrize("affected", [1, 2])
@on_virtual_time
async def test_warning_precedes_the_first_confirmation_that_a_promotable_replica_lacks(redis, link, affected):
    async with connect(redis.url()) as spill:
        for replica in redis.replicas[:affected]:
            replica.link = link
        await write(spill)
        assert "a Sentinel could promote it" in spill.warnings["SpillFailoverUnsafe"]
        assert max(await durations(spill, 5)) < NO_DELAY
        for replica in redis.replicas:
            replica.link = "online"
        assert await risk(spill), "the replicas are connected, but have not caught up"
        for replica in redis.replicas:
            replica.follow(redis.master)
        assert not await risk(spill)


@pytest.mark.slow
@on_virtual_time
async def test_user_who_may_not_list_the_replicas_is_told_what_cannot_be_checked(redis):
    for sentinel in redis.sentinels:
        sentinel.denied = {"REPLICAS"}
    async with connect(redis.url()) as spill:
        assert not await risk(spill)
        redis.replicas[1].stop()
        await write(spill)
        warning = await risk(spill)
        assert "cannot check whether a Sentinel could promote it" in warning
        assert "SENTINEL RESET" in warning
        assert redis.leader.calls["SENTINEL"] - 2 * redis.leader.calls["MASTERS"] < 4, "it is seldom tried again"
        for sentinel in redis.sentinels:
            sentinel.denied = set()
        await asyncio.sleep(10)
        assert not await risk(spill)


UNSAFE, UNVERIFIED = ["SpillFailoverUnsafe"], ["SpillFailoverUnverified"]


@pytest.fixture
def restricted(redis):
    """A deployment whose user may not list the replicas."""
    for sentinel in redis.sentinels:
        sentinel.denied = {"REPLICAS"}
    return redis


async def reasons_after_a_write(spill):
    await write(spill)
    await asyncio.sleep(REFRESH_SECONDS)
    return list(spill.warnings)


def add_replica(redis, host):
    replica = FakeValkey(host, redis.master)
    for sentinel in redis.sentinels:
        sentinel.replicas[host] = replica
    return replica


def begin_backup(redis):
    backup = add_replica(redis, "backup")
    backup.link = "wait_bgsave"
    backup.announced_port = 0
    return backup


@on_virtual_time
async def test_backup_is_a_surplus_entry_while_it_runs_and_afterwards(restricted):
    async with connect(restricted.url()) as spill:
        backup = begin_backup(restricted)
        assert await reasons_after_a_write(spill) == UNVERIFIED
        backup.stop()
        assert await reasons_after_a_write(spill) == UNVERIFIED


@on_virtual_time
async def test_running_backup_causes_no_warning_if_no_sentinel_counts_it(redis):
    async with connect(redis.url()) as spill:
        backup = begin_backup(redis)
        for sentinel in redis.sentinels:
            del sentinel.replicas[backup.host]
        assert await reasons_after_a_write(spill) == []


@on_virtual_time
async def test_client_that_acknowledges_like_a_replica_does_not_stand_in_for_one(restricted):
    begin_backup(restricted).link = "online"
    restricted.successor.is_frozen = True
    async with connect(restricted.url()) as spill:
        assert await reasons_after_a_write(spill) == UNSAFE


@pytest.mark.slow
@pytest.mark.parametrize("lingers", [False, True], ids=["closed connection", "lingering connection"])
@on_virtual_time
async def test_replica_is_missed_until_it_returns_at_a_new_address(restricted, lingers):
    former = restricted.replicas[1]
    async with connect(restricted.url()) as spill:
        former.is_frozen = True
        former.is_running = lingers
        assert await reasons_after_a_write(spill) == UNSAFE
        add_replica(restricted, "returned")
        assert await reasons_after_a_write(spill) == (UNSAFE if lingers else UNVERIFIED)
        former.stop()
        assert await reasons_after_a_write(spill) == UNVERIFIED


@pytest.mark.parametrize("state", [{"is_frozen": True}, {"link": "wait_bgsave"}], ids=["silent", "being synchronized"])
@on_virtual_time
async def test_replica_that_has_lagged_from_the_start_is_unsafe(restricted, state):
    vars(restricted.successor).update(state)
    async with connect(restricted.url()) as spill:
        assert await reasons_after_a_write(spill) == UNSAFE


@on_virtual_time
async def test_replica_whose_synchronization_breaks_off_stays_unsafe(restricted):
    restricted.successor.link = "wait_bgsave"
    async with connect(restricted.url()) as spill:
        restricted.successor.link = ""
        assert await reasons_after_a_write(spill) == UNSAFE


@on_virtual_time
async def test_replica_that_is_cut_off_stays_unsafe_after_the_client_reconnects(restricted):
    async with connect(restricted.url()) as spill:
        restricted.successor.link = ""
        restricted.master.disconnect_clients()
        await asyncio.sleep(REFRESH_SECONDS)
        assert await reasons_after_a_write(spill) == UNSAFE


@on_virtual_time
async def test_removed_replica_is_no_longer_expected_once_the_sentinels_are_reset(restricted):
    removed = restricted.replicas[1]
    async with connect(restricted.url()) as spill:
        removed.stop()
        for sentinel in restricted.sentinels:
            del sentinel.replicas[removed.host]
        assert await reasons_after_a_write(spill) == []
        begin_backup(restricted).stop()
        assert await reasons_after_a_write(spill) == UNVERIFIED


@on_virtual_time
async def test_unseen_replica_is_unsafe_if_one_sentinel_lists_it_as_promotable(restricted):
    restricted.leader.denied = set()
    restricted.successor.link = ""
    async with connect(restricted.url()) as spill:
        assert await reasons_after_a_write(spill) == UNSAFE


@pytest.mark.slow
@on_virtual_time
async def test_surplus_entry_holds_a_write_during_a_failover(restricted):
    restricted.successor.link = ""
    async with connect(restricted.url()) as spill:
        assert await reasons_after_a_write(spill) == UNVERIFIED
        restricted.begin_failover()
        await asyncio.sleep(2)
        with pytest.raises(SpillUnavailableError, match="are replacing the master"):
            await write(spill)


@on_virtual_time
async def test_replica_that_a_sentinel_knows_under_two_names_causes_no_warning(redis):
    redis.leader.replicas["alias"] = redis.successor
    async with connect(redis.url()) as spill:
        await write(spill)
        assert not await risk(spill)


@pytest.mark.slow
@on_virtual_time
async def test_held_write_fails_when_the_client_closes(redis):
    async with held_write(redis) as (_, writing):
        pass
    with pytest.raises(SpillUnavailableError, match="was closed"):
        await asyncio.wait_for(writing, 1)


@on_virtual_time
async def test_unanswered_write_fails_when_the_client_closes(redis):
    async with connect("redis://old") as spill:
        redis.master.is_frozen = True
        writing = asyncio.create_task(write(spill))
        await asyncio.sleep(0.1)
        assert not spill.failing_over
    with pytest.raises(SpillUnavailableError, match="was closed"):
        await asyncio.wait_for(writing, 1)


@on_virtual_time
async def test_closed_client_leaves_no_connection_or_task(redis):
    before = asyncio.all_tasks()
    async with connect(redis.url()):
        redis.leader.is_frozen = True
        await asyncio.sleep(1.5)
        closing = time.monotonic()
    assert time.monotonic() - closing < NO_DELAY
    await asyncio.sleep(0)
    assert [server.host for server in redis.servers if server.connections] == []
    assert asyncio.all_tasks() == before


@on_virtual_time
async def test_writes_to_a_healthy_deployment_share_a_wait_and_ask_no_sentinel(redis):
    async with connect(redis.url(), is_service=False) as spill:
        await asyncio.sleep(0.1)
        waits, questions = redis.master.calls["WAIT"], redis.leader.calls["MASTERS"]
        await asyncio.gather(*(write(spill) for _ in range(20)))
        assert (redis.master.calls["WAIT"], redis.leader.calls["MASTERS"]) == (waits + 1, questions)


@pytest.mark.quick("all Sentinels are listed")
@pytest.mark.parametrize(("listed", "seconds"), [(3, 1), (2, 4)], ids=["all Sentinels are listed", "one is not"])
@on_virtual_time
async def test_dead_replica_delays_only_one_write(redis, listed, seconds):
    async with connect(redis.url(redis.sentinels[:listed]), is_service=False) as spill:
        redis.successor.stop()
        first, *others = await durations(spill, 20)
        assert first < seconds
        assert max(others) < NO_DELAY
        assert redis.sentinels[0].calls["MASTERS"] < 100


@pytest.mark.slow
@on_virtual_time
async def test_frozen_replica_is_skipped_with_a_warning_until_it_recovers(redis):
    async with connect(redis.url(redis.sentinels[:1])) as spill:
        assert not await risk(spill)
        redis.successor.is_frozen = True
        assert sum(await durations(spill, 20, every=0.5)) < 1
        assert "a replica of old:6379 lags" in await risk(spill)
        redis.successor.is_frozen = False
        redis.successor.follow(redis.master)
        assert not await risk(spill)
        await assert_failover_loses_nothing(redis, spill)


@pytest.mark.slow
@on_virtual_time
async def test_slow_replica_is_skipped_after_a_while_and_then_tried_only_seldom(redis):
    async with connect(redis.url(), is_service=False) as spill:
        redis.successor.lag = 0.2
        assert min(await durations(spill, 10)) >= 0.2
        await durations(spill, 10)
        later = await durations(spill, 40, every=0.3)
        assert 0 < sum(each > NO_DELAY for each in later) <= 3


@pytest.mark.slow
@on_virtual_time
async def test_slow_replica_with_priority_zero_causes_no_warning_when_it_is_tried_again(redis):
    redis.master.unacknowledged = 37
    spare = redis.replicas[1]
    spare.priority = 0
    spare.lag = 0.3
    async with connect(redis.url()) as spill:
        for _ in range(40):
            await write(spill)
            await asyncio.sleep(0.3)
            assert not spill.warnings


@on_virtual_time
async def test_only_a_lasting_delay_ends_the_wait_for_a_replica(redis):
    async with connect(redis.url()) as spill:
        for writes, lag, is_skipped in [(25, 0.1, False), (100, 0, False), (25, 0.1, False), (10, 0.1, True)]:
            redis.successor.lag = lag
            await durations(spill, writes)
            assert bool(spill.warnings) == is_skipped


@on_virtual_time
async def test_distant_sentinels_are_not_asked_for_each_write_while_a_replica_is_dead(redis):
    redis.successor.stop()
    for sentinel in redis.sentinels:
        sentinel.round_trip = 0.1
    async with connect(redis.url(), is_service=False) as spill:
        await asyncio.sleep(2)
        assert sum(each > NO_DELAY for each in await durations(spill, 50)) < 5


@pytest.mark.parametrize("denied", [set(), {"TIME"}], ids=["", "without TIME"])
@on_virtual_time
async def test_distant_master_is_not_mistaken_for_a_slow_replica(redis, denied):
    redis.master.round_trip = 0.3
    redis.master.denied = denied
    redis.successor.lag = 0.2
    async with connect(redis.url(), is_service=False) as spill:
        assert min(await durations(spill, 25)) >= 0.5


@on_virtual_time
async def test_user_without_wait_is_warned_until_it_is_granted(redis):
    async with connect(redis.url()) as spill:
        redis.master.denied = {"WAIT"}
        assert "grant it +wait" in await risk(spill)
        assert max(await durations(spill, 5)) < NO_DELAY
        assert redis.master.calls["WAIT"] < 6
        assert spill.metrics.reconnects == 0
        redis.master.denied = set()
        assert not await risk(spill)


@pytest.mark.parametrize("silent", [1, 3])
@on_virtual_time
async def test_silent_sentinels_do_not_delay_each_write(redis, silent):
    redis.successor.stop()
    async with connect(redis.url(), is_service=False) as spill:
        for sentinel in redis.sentinels[:silent]:
            sentinel.is_frozen = True
        await asyncio.sleep(0.1)
        assert sum(await durations(spill, 20, every=0.5)) < 1.5


@on_virtual_time
async def test_late_or_dead_sentinels_do_not_slow_down_writes_and_are_seldom_asked(redis):
    redis.successor.stop()
    late, dead, _ = redis.sentinels
    async with connect(redis.url(), is_service=False) as spill:
        late.round_trip = 1.5
        dead.denied = {"SENTINEL"}
        await asyncio.sleep(0.1)
        assert sum(await durations(spill, 50, every=0.1)) < 1.5
        assert dead.calls["connect"] < 10


@on_virtual_time
async def test_client_warns_until_a_sentinel_answers_again(redis):
    async with connect(redis.url()) as spill:
        for sentinel in redis.sentinels:
            sentinel.stop()
        assert "no Sentinel answers" in await risk(spill)
        await write(spill)
        redis.leader.is_running = True
        assert not await risk(spill)


@on_virtual_time
async def test_sentinel_with_an_older_epoch_counts_if_it_names_the_same_master(redis):
    redis.leader.epoch = 3
    async with connect(redis.url()) as spill:
        redis.leader.stop()
        assert not await risk(spill)


@on_virtual_time
async def test_client_of_an_encrypted_deployment_also_encrypts_its_questions_to_the_sentinels(redis):
    redis.leader.is_master_down = True
    async with connect(redis.url([redis.leader]).replace("redis+", "rediss+"), ready=False):
        await asyncio.sleep(1)
    assert redis.leader.calls["TLS"] == redis.leader.calls["connect"] == 1


@on_virtual_time
async def test_client_does_not_connect_to_the_old_master_during_a_failover(redis):
    redis.promote()
    redis.leader.denied = {"GET-MASTER-ADDR-BY-NAME"}
    async with connect(redis.url(), ready=False) as spill:
        await asyncio.sleep(1)
        assert spill.problem == "the Sentinels are replacing the master old:6379"
        redis.finish_failover()
        await spill.ready()
    assert not redis.master.calls


@on_virtual_time
async def test_client_connects_to_the_promoted_replica_before_the_failover_ends(redis):
    redis.promote()
    async with connect(redis.url()) as spill:
        assert await write(spill) in redis.successor.written


@on_virtual_time
async def test_client_waits_for_the_only_sentinel_that_reaches_the_master(redis):
    for sentinel in redis.sentinels[:-1]:
        sentinel.is_master_down = True
    redis.leader.round_trip = 0.8
    async with connect(redis.url(), ready=False) as spill:
        changes = []
        spill.on_state(lambda event: changes.append(event.change.value))
        await spill.ready()
        assert changes == ["available"]


@on_virtual_time
async def test_client_does_not_wait_for_a_silent_sentinel_until_its_timeout(redis):
    redis.leader.is_frozen = True
    async with asyncio.timeout(5), connect(redis.url(), connect_timeout=30) as spill:
        await write(spill)


@on_virtual_time
async def test_problem_says_what_is_wrong_at_each_sentinel(redis):
    first, second, leader = redis.sentinels
    first.service = "other"
    second.is_master_down = True
    leader.is_frozen = True
    async with connect(redis.url(), ready=False) as spill:
        await asyncio.sleep(5)
        assert spill.problem == (
            "no Sentinel reports an available master: "
            "first:6379: forebay is unknown; second:6379: forebay is down; leader:6379: no answer within 4 s"
        )
        leader.is_frozen = False
        leader.password = "secret"
        await asyncio.sleep(5)
        assert "leader:6379: Authentication required" in spill.problem


@pytest.mark.parametrize("password", ["secret", None], ids=["that of the master", "none"])
@on_virtual_time
async def test_client_finds_the_password_of_the_sentinels(redis, password):
    redis.master.password = "secret"
    redis.leader.password = password
    async with connect(redis.url([redis.leader], ":secret@")) as spill:
        assert not await risk(spill)
        assert len(redis.leader.connections) == 1


@on_virtual_time
async def test_client_uses_a_rotated_password_for_the_master_and_the_sentinels(redis):
    for server in redis.servers:
        server.password = "before"
    async with connect(redis.url(login=":before@")) as spill:
        for server in redis.servers:
            server.password = "after"
            server.disconnect_clients()
        await asyncio.sleep(1)
        assert "first:6379: invalid username-password pair" in spill.problem
        spill.authenticate(redis.url(login=":after@"))
        await spill.ready()
        await write(spill)


@on_virtual_time
async def test_lost_connection_is_the_problem_until_the_client_knows_more(redis):
    async with connect(redis.url()) as spill:
        for sentinel in redis.sentinels:
            sentinel.is_frozen = True
        redis.master.stop()
        await asyncio.sleep(0.5)
        assert "the connection to Redis broke" in spill.problem


@pytest.mark.parametrize(
    ("durability", "appendfsync", "reasons"),
    [("always", "everysec", ["SpillSyncSlow"]), ("always", "always", []), ("everysec", "everysec", [])],
)
@on_virtual_time
async def test_client_warns_if_it_waits_for_a_server_that_syncs_once_a_second(redis, durability, appendfsync, reasons):
    redis.master.appendfsync = appendfsync
    async with connect("redis://old", durability=durability) as spill:
        await asyncio.sleep(2)
        assert list(spill.warnings) == reasons


@pytest.mark.parametrize(
    "info",
    [{"redis_version": "7.2.4", "valkey_version": "9.1.0"}, {"valkey_version": "10.0.0"}, {"redis_version": "7.4.0"}],
)
@on_virtual_time
async def test_client_warns_of_a_server_that_may_confirm_early_until_it_can_read_the_setting(redis, info):
    redis.master.info |= info
    redis.master.denied = {"CONFIG"}
    async with connect("redis://old", durability="always") as spill:
        await write(spill)
        await asyncio.sleep(5)
        assert "+config|get" in spill.warnings["SpillSyncUnverified"]
        assert redis.master.calls["CONFIG"] < 6, "it is seldom tried again"
        redis.master.denied = set()
        await asyncio.sleep(10)
        assert not spill.warnings


@on_virtual_time
async def test_client_need_not_read_the_setting_of_a_server_that_always_waits_for_the_sync(redis):
    redis.master.denied = {"CONFIG"}
    async with connect("redis://old", durability="always") as spill:
        await asyncio.sleep(2)
        assert not spill.warnings


@on_virtual_time
async def test_client_warns_if_durability_is_always_on_a_server_without_an_append_only_file(redis):
    redis.master.info["aof_enabled"] = 0
    async with connect("redis://old?persistence=optional", durability="always") as spill:
        await asyncio.sleep(2)
        assert "has no append-only file" in spill.warnings["SpillSyncUnverified"]


@on_virtual_time
async def test_client_refuses_a_server_that_never_syncs_unless_that_is_hidden(redis):
    redis.master.appendfsync = "no"
    async with connect("redis://old", ready=False) as spill:
        with pytest.raises(SpillCheckError, match="appendfsync"):
            await spill.ready()
    redis.master.denied = {"CONFIG"}
    async with connect("redis://old") as spill:
        await write(spill)


@on_virtual_time
async def test_client_reports_a_full_volume_until_the_server_can_write_again(redis):
    async def after(**info):
        redis.master.info |= info
        await asyncio.sleep(2)
        return list(spill.warnings), spill.write_problem.partition(": ")[0]

    async with connect("redis://old") as spill:
        assert await after() == ([], "")
        assert await after(aof_last_bgrewrite_status="err") == (["SpillRewriteFailed"], "")
        failed = await after(aof_last_write_status="err")
        assert failed == (["SpillRewriteFailed"], "old:6379 cannot write its append-only file")
        assert await after(aof_last_write_status="ok", aof_last_bgrewrite_status="ok") == ([], "")


@on_virtual_time
async def test_refusal_is_reported_while_redis_is_full_or_keeps_refusing_larger_writes(redis):
    async def refuse():
        spill.refused(SpillFullError("refused"))
        await asyncio.sleep(0.7)

    async with connect("redis://old") as spill:
        spill.spool("peer")
        redis.master.is_frozen = True
        await refuse()
        await asyncio.sleep(2)
        assert (spill.full, spill.write_problem) == (True, "refused")
        redis.master.is_frozen = False
        await refuse()
        assert (spill.full, spill.write_problem) == (False, "refused")
        await asyncio.sleep(1)
        assert spill.write_problem == ""


@pytest.mark.slow
@on_virtual_time
async def test_write_is_held_if_the_only_replica_that_has_it_reconnects(redis):
    spare = redis.replicas[1]
    spare.priority = 0
    redis.successor.is_frozen = True
    redis.master.offset = redis.successor.offset = spare.offset = 1000

    def reconnect():
        # The master shows the offset 0 until the replica's next report.
        spare.offset, spare.is_frozen = 0, True

    async with connect(redis.url(), is_service=False) as spill:
        redis.begin_failover()
        redis.leader.round_trip = 0.2
        await asyncio.sleep(0.1)
        asyncio.get_running_loop().call_later(0.1, reconnect)
        with pytest.raises(SpillUnavailableError, match="are replacing the master"):
            await write(spill)
