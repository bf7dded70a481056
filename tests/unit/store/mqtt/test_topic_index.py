"""The sorted index of topics, compared with paho's matching."""

from typing import NamedTuple
from unittest.mock import patch

from hypothesis import example, given
from hypothesis import strategies as st
from paho.mqtt.client import topic_matches_sub

from forebay.store.mqtt.topic_index import TopicIndex

LEVELS = ["", "a", "a-", "a0", "$a", "ä"]
TOPICS = st.lists(st.sampled_from(LEVELS), min_size=1, max_size=3).map("/".join).filter(bool)
FILTERS = st.builds(
    lambda levels, end: "/".join(levels + end),
    st.lists(st.sampled_from([*LEVELS, "+", "+", "+"]), max_size=3),
    st.sampled_from([[], ["#"]]),
).filter(bool)


class Value(NamedTuple):
    topic: str


@given(st.lists(TOPICS, max_size=40), FILTERS)
@example(["a", "a-", "a/a", "a0", "a-/a", "a/", "$a/a", "/a"], "+/#")
def test_index_finds_each_matching_topic_once(changes, pattern):
    index = TopicIndex()
    present = set()
    with patch("forebay.store.mqtt.topic_index.MAX_CHUNK", 2):
        for topic in changes:
            assert bool(index.get(topic)) == (topic in present)
            if topic in present:
                index.remove(topic)
            else:
                index.add(Value(topic))
            present ^= {topic}
    assert [each.topic for each in index] == sorted(present)
    found = sorted(each.topic for each in index.matching(pattern))
    assert found == sorted(each for each in present if topic_matches_sub(pattern, each))
