"""The embedded publisher's `deliver` pauses only before it repeats samples. Its attempts are faked."""

import asyncio
from unittest.mock import AsyncMock, Mock

from forebay.client.conduit.publisher import POLL_INTERVAL, Publisher
from forebay.protocols.conduit.deliver_call import AttemptReport


async def test_deliver_pauses_before_a_repetition_but_not_after_a_confirmation(monkeypatch):
    reports = iter([AttemptReport(accepted=1, taken=0), AttemptReport(accepted=1, taken=1)])
    publisher = Mock(_attempt=AsyncMock(side_effect=lambda call: call.record(next(reports))))
    sleep = AsyncMock()
    with monkeypatch.context() as patch:
        patch.setattr(asyncio, "sleep", sleep)
        assert await Publisher.deliver(publisher, [b"a"]) == 2
    sleep.assert_awaited_once_with(POLL_INTERVAL)
