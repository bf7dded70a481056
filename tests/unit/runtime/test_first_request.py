import asyncio

import pytest

from forebay.common.errors import UnavailableError
from forebay.runtime.grpc.first_request import read_first_request
from support.common.eventually import eventually


def stopping():
    return UnavailableError("the service stops")


async def requests(*sent):
    for each in sent:
        yield each


async def silent(reading):
    reading.set()
    await asyncio.Event().wait()
    yield


async def test_read_first_request_returns_the_first_message_of_a_stream():
    assert await read_first_request(requests("first", "second"), asyncio.Event(), stopping) == "first"


async def test_read_first_request_returns_none_for_an_empty_stream():
    assert await read_first_request(requests(), asyncio.Event(), stopping) is None


async def test_waiting_for_the_first_request_fails_when_the_service_stops():
    reading, ending = asyncio.Event(), asyncio.Event()
    waiting = asyncio.ensure_future(read_first_request(silent(reading), ending, stopping))
    await eventually(reading.is_set)
    ending.set()
    with pytest.raises(UnavailableError, match="the service stops"):
        await waiting
