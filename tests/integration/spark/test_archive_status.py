"""The status of an archive job reaches the operator and Prometheus over real HTTP. No Spark is involved."""

import json
from argparse import ArgumentTypeError
from datetime import UTC, datetime

import aiohttp
import pytest
from aiohttp import web
from aiohttp.test_utils import RawTestServer

from forebay.common.network.address import Address
from forebay_operator.pods.driver_client import MAX_RESPONSE_BYTES, DriverError, fetch_progress
from forebay_spark.archive.job.reporting import destination, status_reporter
from forebay_spark.archive.job.status import ArchiveStatus, QueueStatus
from forebay_spark.errors import OptionError
from support.common.ports import free_port

pytestmark = pytest.mark.slow

STATUS = ArchiveStatus(
    {"rows": 9, "bodyErrors": 2},
    (
        QueueStatus("shop", "orders", 5, datetime(2026, 11, 28, 1, 2, 3, 456, UTC)),
        QueueStatus("east", "orders", error="unavailable " * 100),
    ),
)


@pytest.fixture
def address():
    return Address("127.0.0.1", free_port())


async def test_operator_reads_the_latest_archive_status_over_http(address):
    with status_reporter(address) as report:
        assert not (await fetch_progress(address)).queues
        report(STATUS)
        progress = await fetch_progress(address)
    assert (progress.lag, progress.last_commit, progress.figures) == (5, "2026-11-28T01:02:03Z", STATUS.totals)
    assert progress.queues[1].error.startswith("unavailable")
    with pytest.raises(DriverError, match="does not answer"):
        await fetch_progress(address)


async def test_metrics_show_lag_and_body_errors(address):
    with status_reporter(address) as report:
        report(STATUS)
        async with aiohttp.request("GET", f"http://{address}/metrics") as response:
            lines = (await response.text()).splitlines()
    assert 'forebay_archive_lag_messages{queue="orders",store="shop"} 5.0' in lines
    assert "forebay_archive_body_errors_total 2.0" in lines


def test_status_destination_dash_prints_snapshots_to_stdout(capsys):
    with status_reporter(destination("-")) as report:
        report(STATUS)
    assert json.loads(capsys.readouterr().out)["status"]["lag"] == 5


async def test_status_is_served_at_another_address_if_its_port_is_in_use(address):
    other = destination(f"127.0.0.1:{free_port()}")
    with status_reporter(address):
        with pytest.raises(OptionError, match="another --status"), status_reporter(address):
            pass
        with status_reporter(other) as report:
            report(STATUS)
            assert (await fetch_progress(other)).lag == 5


def test_status_port_without_a_host_means_all_addresses():
    assert destination(":7690") in (Address("::", 7690), Address("0.0.0.0", 7690))


@pytest.mark.parametrize("text", ["", "7690", ":0", "host:port", "unix:/status"])
def test_invalid_status_address_is_refused(text):
    with pytest.raises(ArgumentTypeError, match="HOST:PORT"):
        destination(text)


@pytest.mark.parametrize(
    ("response", "problem"),
    [
        ({"status": 302, "headers": {"Location": "/other"}}, "HTTP status 302"),
        ({"body": b" " * (MAX_RESPONSE_BYTES + 1)}, "more than"),
        ({"text": "<html>"}, "invalid status"),
        ({"text": '{"lastCommit": "2026-13-01T00:00:00Z"}'}, "invalid status"),
    ],
    ids=["redirect", "oversized", "not JSON", "no such month"],
)
async def test_operator_rejects_an_invalid_archive_status_response(response, problem):
    async def respond(request):
        return web.Response(**response)

    async with RawTestServer(respond) as server:
        with pytest.raises(DriverError, match=problem):
            await fetch_progress(Address(server.host, server.port))
