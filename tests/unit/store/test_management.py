"""The rates, listings and request bodies of the management API."""

import pytest

from forebay.common.errors import InvalidArgumentError
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.store.access.patterns import compile_pattern
from forebay.store.management.listing import shaped
from forebay.store.management.rates import Rates
from forebay.store.management.server import parse_body


def test_rate_is_the_average_between_requests_and_never_negative():
    rates = Rates(iter([0, 10, 11, 20]).__next__)
    stats = [rates.message_stats(pb.QueueStatus(counters={"published": count})) for count in (100, 300, 301, 0)]
    assert [each["publish_details"]["rate"] for each in stats] == [0, 20, 20, 0]


def test_pattern_of_a_request_is_not_cached():
    before = compile_pattern.cache_info()
    assert shaped([{"name": "orders"}], {"page": "1", "use_regex": "true", "name": "^ORD"})["item_count"] == 1
    assert compile_pattern.cache_info() == before


def test_listing_is_sorted_and_cut_down_to_nested_columns():
    items = [{"name": "a", "stats": {"in": 9, "out": 1}}, {"name": "b", "stats": {"in": 10}}, {"name": "c"}]
    query = {"sort": "stats.in", "sort_reverse": "true", "columns": "stats.in,name.x,unknown"}
    assert shaped(items, query) == [{"stats": {"in": 10}}, {"stats": {"in": 9}}, {}]


@pytest.mark.parametrize(
    "body", [b"[]", b"{", b"\xff", b'{"a": NaN}', b'{"a": 1e999}', rb'{"a": "\ud800"}', b"[" * 9999], ids=range(7)
)
def test_body_that_could_not_be_stored_is_refused(body):
    with pytest.raises(InvalidArgumentError, match="JSON object"):
        parse_body(body)


def test_body_from_a_file_may_have_a_byte_order_mark():
    assert parse_body(b'\xef\xbb\xbf{"durable": true}\r\n') == {"durable": True}
