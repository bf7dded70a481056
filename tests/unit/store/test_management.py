"""The rates and filters of the management routes."""

from forebay.pb.store.v1 import store_pb2 as pb
from forebay.store.access.principal import UNRESTRICTED
from forebay.store.access.user import compile_pattern
from forebay.store.management.queues import QueueReports
from forebay.store.management.server import Request


def test_rate_is_the_average_between_requests_and_never_negative():
    queue, rates = pb.QueueStatus(name="orders"), []
    reports = QueueReports(lambda principal: [queue], iter([0, 10, 11, 20]).__next__)
    for published in (100, 300, 301, 0):
        queue.counters.published = published
        answer = reports.answer(Request(UNRESTRICTED, {"host": "/", "name": "orders"}, {}))
        rates.append(answer["message_stats"]["publish_details"]["rate"])
    assert rates == [0, 20, 20, 0]


def test_pattern_of_a_request_is_not_cached():
    reports, before = QueueReports(lambda principal: [pb.QueueStatus(name="orders")]), compile_pattern.cache_info()
    request = Request(UNRESTRICTED, {"host": "/"}, {"page": "1", "use_regex": "true", "name": "^ORD"})
    assert reports.answer(request)["item_count"] == 1
    assert compile_pattern.cache_info() == before
