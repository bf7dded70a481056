from forebay.conduit.durable.block_cache import BlockCache
from forebay.spill.batch_rows import BlockKey

KEY = BlockKey(last=100, samples=100, nbytes=10_000, batches=10, stored=1000)


def cached(cache):
    return [owner for owner in "abc" if cache.get(owner, KEY) is not None]


def test_limit_covers_all_subscriptions_and_removes_the_least_recently_used_block():
    cache = BlockCache(2 * KEY.unpacked_memory)
    cache.put("a", KEY, {})
    cache.put("b", KEY, {})
    cache.get("a", KEY)
    cache.put("c", KEY, {})
    assert cached(cache) == ["a", "c"]


def test_repeated_or_discarded_block_takes_no_room():
    cache = BlockCache(2 * KEY.unpacked_memory)
    for owner in "abb":
        cache.put(owner, KEY, {})
    cache.discard("b", KEY)
    cache.put("c", KEY, {})
    assert cached(cache) == ["a", "c"]


def test_block_above_the_limit_is_kept_alone():
    cache = BlockCache(1)
    for owner in "ab":
        cache.put(owner, KEY, {})
    assert cached(cache) == ["b"]
