"""A call that is refused after its connection has closed ends quietly."""

import asyncio
from dataclasses import fields
from unittest.mock import AsyncMock, MagicMock, Mock

import grpc
import pytest

from forebay.common.errors import UnavailableError
from forebay.runtime.grpc.interceptor import CallGuard


def fake_context(abort_error):
    context = Mock(abort_with_status=AsyncMock(side_effect=abort_error))
    context.invocation_metadata.return_value = ()
    context.auth_context.return_value = {}
    context.peer.return_value = "ipv4:127.0.0.1:1"
    context.peer_identities.return_value = None
    return context


def fake_guard(**parts):
    return CallGuard(**{each.name: MagicMock() for each in fields(CallGuard)} | parts)


async def test_abort_of_a_handler_that_cannot_be_sent_is_no_error():
    context = fake_context(grpc.aio.UsageError("Abort already called!"))
    async with fake_guard(overload=None).around("forebay.store.v1.StoreService/Publish", True, context):
        raise grpc.aio.InternalError
    context.abort_with_status.assert_awaited_once()


async def test_refusal_that_cannot_be_sent_cancels_the_call():
    guard = fake_guard(admit=Mock(side_effect=UnavailableError("starting")))
    context = fake_context(grpc.aio.InternalError)
    with pytest.raises(asyncio.CancelledError):
        async with guard.around("forebay.store.v1.StoreService/Publish", True, context):
            pytest.fail("the handler ran")
