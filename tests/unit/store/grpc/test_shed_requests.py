"""Ending a Publish stream for lack of memory frees its request at once, without a garbage collection."""

import asyncio
import weakref
from types import SimpleNamespace
from unittest.mock import Mock

import pytest

from forebay.common.errors import UnavailableError
from forebay.runtime.python_gc import collection_paused
from forebay.store.budgets.intake import SMALL_BYTES, Intake
from forebay.store.grpc.publish_stream import PublishStream
from support.common.eventually import eventually


class Request:
    size_bytes = SMALL_BYTES
    publisher = ""
    held_keys = None
    messages = SimpleNamespace(contents=[b"message"])


async def test_request_that_waits_during_an_alarm_is_freed_when_its_stream_is_ended():
    alive = weakref.WeakSet()

    class Requests:
        async def __anext__(self):
            alive.add(request := Request())
            return request

    async def respond():
        return [response async for response in stream.run(Requests())]

    intake = Intake(1 << 20, 1 << 20)
    stream = PublishStream(lambda _: Mock(take=list), "memory alarm", intake)
    with collection_paused():
        responding = asyncio.create_task(respond())
        await eventually(lambda: intake.pinned)
        assert alive
        intake.shed(reading=False)
        with pytest.raises(UnavailableError, match="out of memory and has not confirmed all messages: raise"):
            await responding
        assert not alive
