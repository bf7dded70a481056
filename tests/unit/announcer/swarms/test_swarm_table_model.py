"""The swarm table compared with a simple dictionary-based model."""

from collections import Counter

import pytest
from hypothesis import settings
from hypothesis import strategies as st
from hypothesis.stateful import RuleBasedStateMachine, invariant, rule

from forebay.announcer.announce import Event
from forebay.announcer.swarms.swarm_stats import SwarmStats
from forebay.announcer.swarms.swarm_table import CALLS_PER_SCAN
from forebay.announcer.swarms.upstream_peer_cache import CacheGeneration
from support.announcer.swarms import NOW, V4, V6, announce, endpoint, padded_id, split, swarm_table
from support.common.environment import examples

pytestmark = pytest.mark.slow

TORRENTS = st.sampled_from(["one", "two"])
FAMILIES = st.sampled_from([V4, V6])
HOSTS = st.integers(1, 4)
PEER_IDS = st.sampled_from(["a", "b", "c"]).map(padded_id)
PORTS = st.sampled_from([1000, 2000])
KEYS = st.sampled_from([b"", b"key"])
EVENTS = st.sampled_from([each for each in Event if each is not Event.STOPPED])
AGE = 100.0


class Model:
    """One family of one swarm."""

    def __init__(self):
        self.peers = {}  # by endpoint: client, seeder, paused, seen
        self.last_endpoints = {}  # by client: the last endpoint that it took

    def find(self, endpoint, client):
        home = self.last_endpoints.get(client)
        if endpoint in self.peers:
            return endpoint
        return home if home and (len(client) > 20 or home[:-2] == endpoint[:-2]) else None

    def put(self, endpoint, client, seeder, paused, now):
        old = self.find(endpoint, client)
        if old != endpoint or self.peers[endpoint][0] != client:
            if old is not None:
                self.drop(old)
            self.last_endpoints[client] = endpoint
        self.peers[endpoint] = client, seeder, paused, now

    def drop(self, endpoint):
        client = self.peers.pop(endpoint)[0]
        if self.last_endpoints.get(client) == endpoint:
            del self.last_endpoints[client]


class TableMachine(RuleBasedStateMachine):
    def __init__(self):
        super().__init__()
        self.now = NOW
        self.table = swarm_table(peer_age=AGE)
        self.models = {(torrent, family): Model() for torrent in ("one", "two") for family in (V4, V6)}
        self.downloaded = Counter()
        self.upstream = {torrent: set() for torrent in ("one", "two")}

    @rule(
        torrent=TORRENTS, family=FAMILIES, host=HOSTS, peer_id=PEER_IDS, port=PORTS, key=KEYS,
        left=st.sampled_from([0, 1, None]), event=EVENTS,
    )  # fmt: skip
    def announces(self, torrent, family, host, peer_id, port, key, left, event):
        sent = announce(host, torrent, family, peer_id=peer_id, port=port, key=key, left=left, event=event)
        model, peer_endpoint, client = self.models[torrent, family], endpoint(host, family, port), peer_id + key
        known = model.find(peer_endpoint, client)
        assert self.table.knows(sent) == (known is not None)
        other = self.models[torrent, V4 + V6 - family]
        was_seeder = (known and model.peers[known][1]) or (
            client in other.last_endpoints and other.peers[other.last_endpoints[client]][1]
        )
        self.downloaded[torrent] += event is Event.COMPLETED and left == 0 and not was_seeder
        self.table.announce(sent, self.now)
        model.put(peer_endpoint, client, left == 0, event is Event.PAUSED and left != 0, self.now)
        self.upstream[torrent].discard(peer_endpoint)

    @rule(torrent=TORRENTS, family=FAMILIES, host=HOSTS, peer_id=PEER_IDS, port=PORTS | st.just(0), key=KEYS)
    def stops(self, torrent, family, host, peer_id, port, key):
        sent = announce(host, torrent, family, peer_id=peer_id, port=port, key=key, event=Event.STOPPED)
        self.table.announce(sent, self.now)
        model = self.models[torrent, family]
        found = model.find(endpoint(host, family, port), peer_id + key)
        if found is not None and model.peers[found][0][:20] == peer_id:
            model.drop(found)

    @rule(torrent=TORRENTS, hosts=st.lists(HOSTS | st.integers(5, 8), max_size=4), port=PORTS)
    def receives_upstream_peers(self, torrent, hosts, port):
        listed = [endpoint(host, V4, port) for host in hosts]
        swarm = dict(self.table).get(padded_id(torrent))
        self.table.add_upstream_peers(padded_id(torrent), CacheGeneration(peers=b"".join(listed)), self.now)
        if swarm is not None:
            self.upstream[torrent] |= set(listed) - self.models[torrent, V4].peers.keys()

    @rule(seconds=st.sampled_from([1.0, AGE / 2, AGE]))
    def time_passes(self, seconds):
        self.now += seconds
        for _ in range(CALLS_PER_SCAN):
            self.table.expire(self.now)
        for model in self.models.values():
            for old in [peer_endpoint for peer_endpoint, peer in model.peers.items() if peer[3] < self.now - AGE]:
                model.drop(old)
        for torrent in ("one", "two"):
            if not self.models[torrent, V4].peers and not self.models[torrent, V6].peers:
                self.upstream[torrent].clear()

    @invariant()
    def peer_count_matches(self):
        assert self.table.peers == sum(len(model.peers) for model in self.models.values())

    @invariant()
    def stats_match(self):
        for torrent in ("one", "two"):
            v4, v6 = self.models[torrent, V4], self.models[torrent, V6]
            entries = v4.peers | v6.peers
            for client in v4.last_endpoints.keys() & v6.last_endpoints.keys():
                one, other = entries[v4.last_endpoints[client]], entries.pop(v6.last_endpoints[client])
                seeder = one[1] or other[1]
                entries[v4.last_endpoints[client]] = client, seeder, (one[2] or other[2]) and not seeder
            all_peers = entries.values()
            seeders = sum(peer[1] for peer in all_peers)
            paused = sum(peer[2] for peer in all_peers)
            leechers = len(all_peers) - seeders
            expected = SwarmStats(seeders, self.downloaded[torrent], leechers, leechers - paused)
            assert self.table.stats(padded_id(torrent)) == expected

    @invariant()
    def all_peers_are_listed(self):
        for info_hash, swarm in self.table:
            torrent = info_hash.rstrip(b".").decode()
            for family in (V4, V6):
                model = self.models[torrent, family]
                listed = swarm.peer_infos(family, -1, False, 1000, self.table.random)
                upstream = self.upstream[torrent] if family == V4 else set()
                assert {each for each, peer_id in listed if peer_id} == model.peers.keys()
                assert all(model.peers[each][0][:20] == peer_id for each, peer_id in listed if peer_id)
                assert sorted(each for each, peer_id in listed if not peer_id) == sorted(upstream)

    @rule(torrent=TORRENTS, family=FAMILIES, count=st.integers(0, 12), seeder=st.booleans(), data=st.data())
    def requests_peers(self, torrent, family, count, seeder, data):
        """Re-announce an existing client and check the peers that it receives."""
        model = self.models[torrent, family]
        if not model.peers:
            return
        peer_endpoint = data.draw(st.sampled_from(sorted(model.peers)))
        client = model.peers[peer_endpoint][0]
        sent = announce(1, torrent, family, peer_id=client[:20], key=client[20:], left=0 if seeder else 1)
        sent.address, sent.port = peer_endpoint[:-2], int.from_bytes(peer_endpoint[-2:])
        swarm, slot = self.table.announce(sent, self.now)
        model.put(peer_endpoint, client, seeder, False, self.now)
        listed = split(swarm.compact(family, slot, seeder, count, self.table.random), family)
        candidates = {
            other for other, peer in model.peers.items() if other != peer_endpoint and not (seeder and peer[1])
        }
        upstream = self.upstream[torrent] if family == V4 else set()
        assert len(listed) == len(set(listed)) == min(count, len(candidates) + len(upstream))
        assert set(listed) <= candidates | upstream


TableMachine.TestCase.settings = settings(max_examples=examples(60), stateful_step_count=30)
test_the_table_agrees_with_its_model = TableMachine.TestCase
