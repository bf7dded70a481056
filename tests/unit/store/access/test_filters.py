"""Topic permissions with names in them, as MQTT filters and as patterns."""

from itertools import product

import pytest
from paho.mqtt.client import topic_matches_sub

from forebay.api.narrowing.topic_filters import covers, intersection
from forebay.store.access.filters import Rules, TopicFilters, swap_separators
from forebay.store.access.patterns import compile_pattern, matches, matches_with_names, with_names
from forebay.store.access.principal import Permission
from forebay.store.access.scope import Scope
from support.store.users import PASSWORD, read

WRITE, READ = Permission.WRITE, Permission.READ
TOPICS = [each for size in (1, 2, 3) for each in product("abc", repeat=size)]
FILTERS = [each for size in (1, 2) for each in product("ab+#", repeat=size) if "#" not in each[:-1]]


def matched(levels):
    return {topic for topic in TOPICS if levels and topic_matches_sub("/".join(levels), "/".join(topic))}


def test_filter_operations_agree_with_paho():
    topics = {each: matched(each) for each in (*FILTERS, ())}
    for first, second in product(FILTERS, repeat=2):
        assert topics[tuple(intersection(first, second))] == topics[first] & topics[second]
        assert not covers(first, second) or topics[first] >= topics[second]
    for each in FILTERS:
        assert {topic for topic in TOPICS if covers(each, topic)} == topics[each]


@pytest.mark.parametrize("name", ["a.b", "a/b", "+", "#", "*", "a/#", "$SYS", "{clientId}"])
@pytest.mark.parametrize("placeholder", ["{username}", "{clientId}"])
def test_name_never_reaches_the_topics_of_another(name, placeholder):
    filters = TopicFilters([Rules(publish=(f"{placeholder}/#",))], name, name)
    assert not any(filters.allows(WRITE, each) for each in ("a.b.x", "a.x", "$SYS.x"))
    assert filters.allows(WRITE, swap_separators(f"{name}/x")) == (name in ("a.b", "{clientId}"))


def test_client_id_with_a_wildcard_does_not_escape_a_denial():
    filters = TopicFilters([Rules(publish=("#",), deny=("config/{clientId}",))], "app", "#")
    assert [filters.allows(WRITE, each) for each in ("config.a", "other")] == [False, True]


def test_wide_filter_is_narrowed_to_the_readable_parts():
    filters = TopicFilters([Rules(subscribe=("to/{username}/#", "+/all", "$x/#"))], "a", "")
    assert filters.readable_parts("#") == [Scope("to/a/#"), Scope("+/all")]
    assert filters.readable_parts("to/+") == [Scope("to/a"), Scope("to/all")]
    assert filters.readable_parts("to/b") == []


def test_binding_key_must_lie_within_the_filters():
    rule = {"subscribe": ["plant/#"], "deny": ["plant/+/keys"]}
    user = read(app=PASSWORD | {"permissions": [{"mqtt": [rule]}]}).by_name["app"]
    keys = ("plant.*.temp", "plant.#", "plant.#.keys", "plant.a.*", "*.a.temp")
    assert [key for key in keys if user.may_use_topic(READ, "amq.topic", key)] == ["plant.*.temp"]
    assert not user.may_forward_to("amq.topic")


@pytest.mark.parametrize(
    "pattern",
    ["^{device}[.]", "{device}", "^({device}[.])+$", "^{device}+$", "^({device}|b)[.]{username}", "(?i)^{device}"],
)
def test_shared_pattern_gives_the_results_of_an_own_one(pattern):
    for device, text in product(("a", "A", "ab", "é", ""), ("a.u", "b.a.", "a.a.", "ba", "ab.u", "b.u", "é.v", "")):
        assert matches_with_names(pattern, text, "u", device) == matches(with_names(pattern, "u", device), text)


def test_fleet_needs_no_compiled_pattern_per_device():
    before = compile_pattern.cache_info().misses
    for number in range(100, 200):
        assert matches_with_names("^plant[.]{device}[.]", f"plant.d{number}.t", "fleet", f"d{number}")
        assert not matches_with_names("^plant[.]{device}[.]", "plant.d999.t", "fleet", f"d{number}")
    assert compile_pattern.cache_info().misses - before <= 2
