"""Calls to one pod that fail."""

import asyncio
from types import SimpleNamespace

import pytest

from forebay.common.grpc.cancellation import failed
from forebay.pb.config.v1 import config_pb2
from forebay_operator.pods import pod_client
from forebay_operator.pods.pod_client import PodClient
from support.common.fake_clock import settle


async def hang():
    """Fails when it is cancelled, as gRPC does when the call fails at that moment."""
    try:
        await asyncio.Event().wait()
    except asyncio.CancelledError:
        raise failed("the pod ends") from None


@pytest.fixture
def client(monkeypatch):
    """Provide a client for a pod whose service responds."""
    pod_client = PodClient("hub-0", SimpleNamespace(get=lambda: None, target="hub-0:4190"), asyncio.Semaphore(1))
    answer = config_pb2.GetStatusResponse(service="outfeed", revision=1)
    config = SimpleNamespace(GetStatus=lambda request, timeout: asyncio.sleep(0, answer))
    monkeypatch.setattr(pod_client, "_config", lambda: config)
    return pod_client


async def assert_cancelable(task):
    """Cancel a waiting task and assert that the cancellation propagates."""
    await settle()
    task.cancel()
    with pytest.raises(asyncio.CancelledError):
        await task


async def test_pod_view_can_be_canceled_while_the_status_call_hangs(client):
    client._config().GetStatus = lambda request, timeout: hang()
    await assert_cancelable(asyncio.create_task(client.view()))


async def test_pod_view_can_be_canceled_while_the_peer_query_hangs(client, monkeypatch):
    """A failed peer query is normally ignored, which must not swallow the cancellation."""
    monkeypatch.setitem(pod_client.DETAIL_QUERIES, "outfeed", lambda channel: hang())
    await assert_cancelable(asyncio.create_task(client.view()))
