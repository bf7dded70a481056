"""A publisher resends after a proxy cuts its stream, and gives up a batch that never passes. The node is a fake."""

import asyncio
from unittest.mock import AsyncMock, Mock

import grpc
import pytest

from forebay.client.conduitservice import batch_writer
from forebay.client.resending import MAX_REFUSALS, SAFE_CALL_BYTES
from forebay.common.errors import PermissionDeniedError
from forebay.common.grpc.cancellation import failed
from support.common.eventually import eventually
from support.common.fake_clock import settle

TOO_LARGE = failed("Received http2 header with status: 413", grpc.StatusCode.UNKNOWN)
LARGE = bytes(SAFE_CALL_BYTES + 1)


@pytest.fixture
async def publisher(attachment):
    return await attachment.publisher("/a")


async def cut_stream(node):
    """End the Publish stream as a proxy does, and wait for the next one."""
    streams = len(node.streams)
    node.streams[-1].send(TOO_LARGE)
    await eventually(lambda: len(node.streams) > streams, within=10, every=0)
    await settle()


async def test_batches_are_resent_one_at_a_time_after_a_proxy_has_cut_the_stream(node, publisher):
    node.results += [None] * 3
    outcomes = [await publisher.send([sample]) for sample in (LARGE, b"b")]
    await cut_stream(node)
    assert node.batches == [LARGE, b"b", LARGE]
    node.report(accepted=1)
    assert [result.accepted for result in await asyncio.gather(*outcomes)] == [1, 1]


async def test_batch_that_a_proxy_keeps_refusing_is_given_up_and_the_next_is_sent(node, publisher, monkeypatch):
    monkeypatch.setattr(batch_writer, "channel_of", lambda _: Mock(send_limit=0))
    monkeypatch.setattr(batch_writer, "probe_size", AsyncMock(return_value=TOO_LARGE))
    node.results += [None] * (MAX_REFUSALS + 1)
    large, small = [await publisher.send([sample]) for sample in (LARGE, b"b")]
    for _ in range(MAX_REFUSALS):
        await cut_stream(node)
    assert large.done()
    assert isinstance(large.exception(), ValueError)
    assert (await small).accepted == 1


async def test_stream_that_the_node_refuses_fails_its_batches(node, publisher):
    node.results.append(None)
    outcome = await publisher.send([b"a"])
    node.streams[-1].send(failed("access was revoked", grpc.StatusCode.PERMISSION_DENIED))
    with pytest.raises(PermissionDeniedError):
        await asyncio.wait_for(outcome, 10)
