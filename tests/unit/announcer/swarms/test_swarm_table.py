import pytest

from forebay.announcer.announce import Event
from forebay.announcer.errors import TableFullError
from forebay.announcer.swarms.swarm_stats import EMPTY_STATS, SwarmStats
from forebay.announcer.swarms.swarm_table import CALLS_PER_SCAN, EXPIRY_BATCH
from forebay.announcer.swarms.upstream_peer_cache import CacheGeneration
from support.announcer.swarms import NOW, V4, V6, announce, endpoint, padded_id, split, swarm_table

HASH = padded_id("torrent")


@pytest.fixture
def table():
    return swarm_table()


def peers(table, request, count=1000, family=None):
    """Announce and return the peers of the response."""
    swarm, slot = table.announce(request, NOW)
    own = len(request.address)
    family = family or own
    row = swarm.compact(family, slot if family == own else -1, request.left == 0, count, table.random)
    return sorted(split(row, family))


def sweep(table, now):
    for _ in range(CALLS_PER_SCAN + 1):
        table.expire(now)


def test_peer_list_contains_other_clients_but_not_the_requester(table):
    assert peers(table, announce(1)) == []
    assert peers(table, announce(2)) == [endpoint(1)]
    assert peers(table, announce(1)) == [endpoint(2)]


def test_peers_of_different_torrents_are_not_mixed(table):
    table.announce(announce(1, "one"), NOW)
    assert peers(table, announce(2, "two")) == []


def test_swarm_lists_ipv4_and_ipv6_peers_separately(table):
    table.announce(announce(1), NOW)
    table.announce(announce(2, family=V6), NOW)
    assert peers(table, announce(3, family=V6)) == [endpoint(2, V6)]
    assert peers(table, announce(3, family=V6), family=V4) == [endpoint(1)]


def test_seeders_receive_only_leechers(table):
    table.announce(announce(1, left=0), NOW)
    table.announce(announce(2, left=5), NOW)
    table.announce(announce(3, left=None), NOW)
    assert peers(table, announce(4, left=0)) == [endpoint(2), endpoint(3)]
    assert peers(table, announce(2)) == [endpoint(1), endpoint(3), endpoint(4)]


def test_swarm_stats_count_seeders_leechers_and_partial_seeds(table):
    table.announce(announce(1, left=0), NOW)
    table.announce(announce(2), NOW)
    table.announce(announce(3, event=Event.PAUSED), NOW)
    table.announce(announce(4, event=Event.PAUSED, left=0, family=V6), NOW)
    assert table.stats(HASH) == SwarmStats(complete=2, downloaded=0, incomplete=2, downloaders=1)
    table.announce(announce(3), NOW)
    assert table.stats(HASH).downloaders == 2


def test_repeated_completed_event_counts_as_one_download(table):
    table.announce(announce(1), NOW)
    for _ in range(2):
        table.announce(announce(1, left=0, event=Event.COMPLETED), NOW)
    assert table.stats(HASH) == SwarmStats(1, 1, 0, 0)


def test_completed_event_with_bytes_left_is_not_counted(table):
    table.announce(announce(1, left=5, event=Event.COMPLETED), NOW)
    assert table.stats(HASH) == SwarmStats(0, 0, 1, 1)


def test_started_event_of_a_seeder_is_not_counted_as_a_download(table):
    table.announce(announce(1, left=0, event=Event.STARTED), NOW)
    assert table.stats(HASH).downloaded == 0


def test_stopped_event_removes_the_peer_from_the_swarm(table):
    table.announce(announce(1), NOW)
    table.announce(announce(2), NOW)
    assert table.announce(announce(1, event=Event.STOPPED), NOW)[1] == -1
    assert peers(table, announce(2)) == []


def test_stopped_event_without_a_port_is_matched_by_peer_id(table):
    table.announce(announce(1), NOW)
    table.announce(announce(1, event=Event.STOPPED, port=0), NOW)
    assert table.peers == 0


@pytest.mark.parametrize("overrides", [{"peer_id": padded_id("other")}, {"host": 2}, {"host": 2, "port": 0}])
def test_stopped_event_cannot_remove_another_client(table, overrides):
    table.announce(announce(1), NOW)
    fields = {"host": 1, "peer_id": padded_id("peer-1"), "event": Event.STOPPED} | overrides
    table.announce(announce(**fields), NOW)
    assert table.peers == 1


def test_stopped_event_for_an_unknown_torrent_creates_no_swarm(table):
    swarm, slot = table.announce(announce(1, event=Event.STOPPED), NOW)
    assert (len(table), swarm.sizes(), slot) == (0, (0, 0), -1)


def test_a_client_with_its_key_may_change_its_address(table):
    table.announce(announce(1, key=b"key"), NOW)
    table.announce(announce(2, peer_id=padded_id("peer-1"), key=b"key"), NOW)
    assert peers(table, announce(3)) == [endpoint(2)]


@pytest.mark.parametrize("key", [b"", b"other"])
def test_same_peer_id_at_a_new_address_without_the_key_is_a_new_peer(table, key):
    table.announce(announce(1, key=key and b"key"), NOW)
    table.announce(announce(2, peer_id=padded_id("peer-1"), key=key), NOW)
    assert peers(table, announce(3)) == [endpoint(1), endpoint(2)]


def test_removing_one_address_of_a_peer_id_keeps_the_other_indexed(table):
    table.announce(announce(1), NOW)
    table.announce(announce(2, peer_id=padded_id("peer-1")), NOW)
    table.announce(announce(1, event=Event.STOPPED), NOW)
    table.announce(announce(2, peer_id=padded_id("peer-1"), event=Event.STOPPED, port=0), NOW)
    assert table.peers == 0


def test_announce_with_a_new_port_updates_the_existing_peer(table):
    table.announce(announce(1, event=Event.PAUSED), NOW)
    table.announce(announce(1, port=7000), NOW)
    assert peers(table, announce(3)) == [endpoint(1, port=7000)]
    assert table.stats(HASH).downloaders == 2


def test_new_peer_id_at_the_same_endpoint_replaces_the_old_peer(table):
    table.announce(announce(1), NOW)
    table.announce(announce(1, peer_id=padded_id("anew")), NOW)
    assert peers(table, announce(3)) == [endpoint(1)]
    table.announce(announce(1, event=Event.STOPPED, port=0), NOW)
    assert peers(table, announce(3)) == [endpoint(1)]


def test_peer_infos_contain_peer_ids_but_not_keys(table):
    table.announce(announce(1, key=b"key"), NOW)
    table.add_upstream_peers(HASH, CacheGeneration(peers=endpoint(9)), NOW)
    swarm, slot = table.announce(announce(2), NOW)
    assert swarm.peer_infos(V4, slot, False, 10, table.random) == [
        (endpoint(1), padded_id("peer-1")),
        (endpoint(9), b""),
    ]


def test_a_client_is_known_after_its_first_announce(table):
    assert not table.knows(announce(1))
    table.announce(announce(1), NOW)
    assert table.knows(announce(1))
    assert not table.knows(announce(2))
    assert not table.knows(announce(1, family=V6))
    table.announce(announce(1, event=Event.STOPPED), NOW)
    assert not table.knows(announce(1))


def test_upstream_peers_supplement_local_peers_up_to_numwant(table):
    table.announce(announce(1), NOW)
    table.add_upstream_peers(
        HASH, CacheGeneration(peers=b"".join(map(endpoint, range(50, 60))), peers6=endpoint(70, V6)), NOW
    )
    assert len(peers(table, announce(2), count=5)) == 5
    assert endpoint(1) in peers(table, announce(2), count=5)
    assert len(peers(table, announce(2))) == 11
    assert peers(table, announce(2), family=V6) == [endpoint(70, V6)]


def test_peer_known_both_locally_and_upstream_is_listed_once(table):
    table.announce(announce(1), NOW)
    table.add_upstream_peers(HASH, CacheGeneration(peers=endpoint(1) + endpoint(2)), NOW)
    assert peers(table, announce(2)) == [endpoint(1)]
    assert peers(table, announce(3)) == [endpoint(1), endpoint(2)]


def test_swarm_size_is_the_maximum_of_local_and_upstream_counts(table):
    table.announce(announce(1), NOW)
    table.add_upstream_peers(HASH, CacheGeneration(complete=9, incomplete=0), NOW)
    assert table.stats(HASH)[::2] == (9, 1)


def test_upstream_peers_of_a_torrent_without_local_clients_are_ignored(table):
    table.add_upstream_peers(HASH, CacheGeneration(peers=endpoint(1)), NOW)
    assert (len(table), table.stats(HASH)) == (0, EMPTY_STATS)


def test_peers_older_than_peer_age_expire(table):
    table.announce(announce(1), NOW)
    table.announce(announce(2, family=V6), NOW)
    table.announce(announce(3), NOW + 1)
    sweep(table, NOW + table.limits.peer_age)
    assert table.peers == 3
    sweep(table, NOW + table.limits.peer_age + 0.5)
    assert table.peers == 1
    assert peers(table, announce(4)) == [endpoint(3)]


def test_swarm_without_local_peers_is_removed_on_expiry(table):
    table.announce(announce(1), NOW)
    table.add_upstream_peers(HASH, CacheGeneration(peers=endpoint(9)), NOW)
    table.announce(announce(1, event=Event.STOPPED), NOW)
    assert len(table) == 1
    sweep(table, NOW)
    assert (len(table), list(table)) == (0, [])


def test_expiry_visits_every_swarm_within_one_scan(table):
    for number in range(3 * CALLS_PER_SCAN + 1):
        table.announce(announce(1, f"torrent-{number}"), NOW)
    calls = 0
    while table.peers:
        table.expire(NOW + 2 * table.limits.peer_age)
        calls += 1
    assert CALLS_PER_SCAN // 2 < calls <= CALLS_PER_SCAN


def test_expire_removes_at_most_one_batch_per_call(table):
    for host in range(2 * EXPIRY_BATCH + 10):
        table.announce(announce(host), NOW)
    left = []
    while table.peers:
        table.expire(NOW + 2 * table.limits.peer_age)
        left.append(table.peers)
    assert left == [EXPIRY_BATCH + 10, 10, 0]


def test_full_table_refuses_new_peers_but_accepts_known_ones():
    table = swarm_table(max_peers=2)
    table.announce(announce(1), NOW)
    table.announce(announce(2, "other"), NOW)
    with pytest.raises(TableFullError, match="full") as caught:
        table.announce(announce(3), NOW)
    assert caught.value.retry_after > 60
    with pytest.raises(TableFullError):
        table.announce(announce(1, "third"), NOW)
    table.announce(announce(1), NOW)
    table.announce(announce(1, event=Event.STOPPED), NOW)
    table.announce(announce(3), NOW)
    assert (table.peers, len(table)) == (2, 2)


def test_max_swarms_refuses_new_torrents_but_not_new_peers():
    table = swarm_table(max_swarms=1)
    table.announce(announce(1), NOW)
    with pytest.raises(TableFullError):
        table.announce(announce(1, "other"), NOW)
    table.announce(announce(2), NOW)
    assert table.peers == 2
