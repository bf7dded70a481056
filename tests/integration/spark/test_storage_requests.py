"""Counts the requests and listed names of a query that follows a table in each cloud. A proxy sees them all."""

import os
import re
from functools import partial
from types import SimpleNamespace
from unittest.mock import patch

import pytest

from forebay_spark.archive.progress import QueueLayout
from forebay_spark.history import reader
from forebay_spark.runtime.locations import Location
from forebay_spark.storage import open_storage
from support.peers.azurite import forward
from support.peers.cloud_fixtures import use_cloud
from support.peers.s3_proxy import send, serving
from support.spark.table_streams import TableQuery
from support.spark.tables import QueueTable
from support.suite.cases import long_except

pytestmark = pytest.mark.slow


class Meter:
    def __init__(self, send_request):
        self._send = send_request
        self.requests = []
        self.listings = []
        """The names in each answer."""

    def __call__(self, request):
        response = self._send(request)
        self.requests.append(request)
        if re.search("comp=list|list-type=", request.path):
            self.listings.append(re.findall(r"<(?:Key|Blob><Name)>([^<]+)", response.body.decode()))
        return response

    def reset(self):
        self.requests.clear()
        self.listings.clear()


class FakeTime:
    now = 0.0

    def monotonic(self):
        return self.now

    def sleep(self, seconds):
        self.now += seconds


@pytest.fixture(params=long_except(["s3"], ["s3", "azure", "google"], "a further cloud"))
def lake(request, store, monkeypatch):
    """A table with one row, the meter of its server, and the time of its readers."""
    if request.param == "s3":
        cloud = None
        bucket = request.getfixturevalue("bucket")
        meter = Meter(partial(send, request.getfixturevalue("s3_server")))
    else:
        cloud = use_cloud(request, request.param)
        bucket = cloud.new_bucket()
        meter = Meter(partial(forward, cloud.address))
    table = QueueTable(store, Location.parse(f"{bucket}/lake"))
    direct = dict(os.environ)

    def add(number):
        table.publish({"id": number})
        with patch.dict(os.environ, direct):
            table.archive("--schema", "id BIGINT")

    add(0)
    monkeypatch.setattr(reader, "time", FakeTime())
    with serving(meter) as proxy:
        os.environ.update(cloud.through(proxy) if cloud else {"AWS_ENDPOINT_URL": proxy})
        yield SimpleNamespace(table=table, add=add, meter=meter, time=reader.time)


def test_batch_costs_the_same_whatever_the_number_of_records(lake):
    def cost_of(number):
        lake.add(number)
        lake.meter.reset()
        assert query.batch() == [number]
        names = [name for listing in lake.meter.listings for name in listing if "_delta_log" not in name]
        return len(lake.meter.requests), len(lake.meter.listings), len(names)

    root = lake.table.path
    query = TableQuery(root)
    assert query.batch() == [0]
    young = cost_of(1)
    storage = open_storage(None, root)
    for number in range(20):
        storage.write(QueueLayout(root, lake.table.queue).positions / f"{number}.json", b"{}")
    requests, listings, names = cost_of(2)
    assert (requests, listings, names) == young
    assert names == 1  # the queue's frontier
    assert listings <= 5


def test_idle_query_backs_off_without_listings_and_still_reads_the_store_at_once(lake, store):
    def idle(query, seconds):
        end = lake.time.now + seconds
        while lake.time.now < end:
            assert query.reader.latestOffset(query.end, query.reader.getDefaultReadLimit()) == query.end

    def start_idle(**options):
        query = TableQuery(lake.table.path, **options)
        assert query.batch() == [0]
        idle(query, 10)
        lake.meter.reset()
        idle(query, 9)
        assert not lake.meter.listings
        assert 0 < len(lake.meter.requests) <= 16
        return query

    from_table = start_idle()
    from_store = start_idle(**store.options)
    published = lake.time.now
    lake.table.publish({"id": 1})
    assert from_store.batch() == [1]
    assert lake.time.now - published == pytest.approx(reader.IDLE_SECONDS)
    from_store.reader.stop()
    lake.add(2)
    assert from_table.batch() == [1, 2]
