"""The blocks and weight classes of a consistent-hash ring do not change which member owns a value."""

import random
from hashlib import blake2b

import pytest

from forebay.store.queueing.publishing import consistent_hash
from forebay.store.queueing.publishing.consistent_hash import HashRings


def nearest_name(members, value):
    probes = consistent_hash._PROBES.unpack(blake2b(value).digest())
    distances = (
        ((point - probe) % (1 << 64) / weight, name)
        for _, name, weight in members
        for point in consistent_hash._points(name)
        for probe in probes
    )
    return min(distances)[1]


@pytest.mark.quick("weights1-1", "weights2-2048")
@pytest.mark.parametrize("block", [1, 5, consistent_hash.MAX_BLOCK_POINTS])
@pytest.mark.parametrize("weights", [[1], [4, 5, 6, 7], [1, 2, 10, 15, 16, 999]])
def test_owner_is_the_member_with_the_least_weighted_distance(block, weights, monkeypatch):
    monkeypatch.setattr(consistent_hash, "MAX_BLOCK_POINTS", block)
    source, rings, members = random.Random(block), HashRings(), []
    for number in range(100):
        if len(members) > 1 and source.random() < 0.45:
            member = members.pop(source.randrange(len(members)))
            rings.remove(member, *member[1:])
        else:
            members.append(member := (number, source.choice("abcdefgh"), source.choice(weights)))
            rings.add(member, *member[1:])
        value = source.randbytes(4)
        assert (owner := rings.owner(value)) in members
        assert owner[1] == nearest_name(members, value)
    for member in members:
        rings.remove(member, *member[1:])
    assert rings.owner(b"") is None
