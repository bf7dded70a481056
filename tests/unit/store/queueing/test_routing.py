"""Routes: exact addresses and patterns, against a plain matcher."""

import random
import re

import pytest
from hypothesis import given
from hypothesis import strategies as st

from forebay.store.queueing.publishing import binding_trie, topology
from forebay.store.queueing.publishing.binding_trie import RoutingTable

WORDS = st.sampled_from(["a", "b", "*", "#"])
PATTERNS = st.lists(WORDS, min_size=1, max_size=6).map(".".join)
ADDRESSES = st.lists(st.sampled_from(["a", "b", "c"]), min_size=1, max_size=6).map(".".join)


def matches(pattern, address):
    """Match with a regular expression over dot-terminated words."""
    parts = {"*": r"[^.]+\.", "#": r"(?:[^.]+\.)*"}
    expression = "".join(parts.get(word, word + r"\.") for word in pattern.split("."))
    return re.fullmatch(expression, address + ".") is not None


@pytest.mark.slow
@given(st.lists(st.lists(PATTERNS, max_size=3), max_size=4), st.lists(ADDRESSES, min_size=1, max_size=5))
def test_address_is_routed_to_the_queues_with_a_matching_pattern(bindings, addresses):
    names = {f"q{index}": patterns for index, patterns in enumerate(bindings)}
    routes = RoutingTable()
    routes.bind(names)
    for address in addresses * 2:
        expected = [name for name, patterns in names.items() if any(matches(p, address) for p in patterns)]
        assert list(routes.queues(address)) == expected


def test_rebinding_invalidates_cached_routes():
    routes = RoutingTable()
    routes.bind({"q": ["a"]})
    assert routes.queues("a") == ("q",)
    routes.bind({"r": ["a"]})
    assert routes.queues("a") == ("r",)


def test_pattern_with_many_hash_wildcards_matches_without_exponential_time():
    routes = RoutingTable()
    routes.bind({"q": [".".join(["#", "a"] * 30)]})
    assert routes.queues(".".join(["a"] * 60)) == ("q",)
    assert routes.queues(".".join(["b"] * 200)) == ()


def test_route_cache_size_is_bounded(monkeypatch):
    monkeypatch.setattr(topology, "MAX_CACHED_ADDRESSES", 3)
    routes = topology.Topology({"q"})
    routes.bind(topology.Binding("amq.topic", "q", "*"))
    for number in range(10):
        assert routes.route(None, str(number), {}) == ("q",)
        assert len(routes._cache) <= 3


@pytest.mark.slow
@given(st.lists(PATTERNS, unique=True, max_size=6), ADDRESSES)
def test_removed_patterns_no_longer_match_and_leave_no_nodes(patterns, address):
    routes = RoutingTable()
    routes.bind({pattern: [pattern] for pattern in patterns})
    while patterns:
        routes.remove(patterns[0], patterns.pop(0))
        assert list(routes.queues(address)) == [each for each in patterns if matches(each, address)]
    assert routes._root.children == {}


@pytest.mark.quick("256")
@pytest.mark.parametrize("step", [1, 3, binding_trie.WORDS_PER_STEP])
def test_result_does_not_depend_on_how_many_words_are_matched_together(step, monkeypatch):
    monkeypatch.setattr(binding_trie, "WORDS_PER_STEP", step)
    source = random.Random(step)

    def words(choices, longest):
        return ".".join(source.choices(choices, k=source.randint(1, longest)))

    patterns = list(dict.fromkeys(words("ab*#", 6) for _ in range(150)))
    routes = RoutingTable()
    routes.bind({pattern: [pattern] for pattern in patterns})
    for address in (words("aaabbbc*#", 9) for _ in range(100)):
        assert list(routes.queues(address)) == [each for each in patterns if matches(each, address)]


def test_each_node_is_visited_once_however_many_words_can_lead_to_it(monkeypatch):
    routes, visits = RoutingTable(), []
    routes.bind({"q": ["#." + ".".join("a" * 50)]})
    children = binding_trie._Node.children
    monkeypatch.setattr(
        binding_trie._Node, "children", property(lambda node: visits.append(node) or children.__get__(node))
    )
    assert routes.queues(".".join("a" * 2 * binding_trie.WORDS_PER_STEP)) == ("q",)
    assert len(visits) <= 2 * len(set(visits))
