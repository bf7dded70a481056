"""A call that is refused after its connection has closed ends quietly."""

import asyncio
from dataclasses import fields
from unittest.mock import AsyncMock, MagicMock, Mock

import grpc
import pytest

from forebay.runtime.errors import UnavailableError
from forebay.runtime.grpc.interceptor import CallGuard


async def test_refusal_that_cannot_be_sent_cancels_the_call():
    fakes = {each.name: MagicMock() for each in fields(CallGuard)}
    guard = CallGuard(**fakes | {"admit": Mock(side_effect=UnavailableError("starting"))})
    context = Mock(abort_with_status=AsyncMock(side_effect=grpc.aio.InternalError))
    context.invocation_metadata.return_value = ()
    context.auth_context.return_value = {}
    context.peer.return_value = "ipv4:127.0.0.1:1"
    context.peer_identities.return_value = None
    with pytest.raises(asyncio.CancelledError):
        async with guard.around("forebay.store.v1.StoreService/Publish", True, context):
            pytest.fail("the handler ran")
