"""Conditions on a node's state are tested when it changes."""

import asyncio
from math import inf
from unittest.mock import Mock

from forebay.client.conduit import ConduitNodeSettings
from forebay.protocols.conduit.transport.socket_engine import SocketEngine
from forebay.protocols.conduit.transport.watches import Watches
from support.common.fake_clock import settle


async def test_callback_runs_once_when_its_condition_has_become_true():
    watches, condition, callback = Watches(), Mock(return_value=False), Mock()
    watches.when(condition, callback)
    for is_true, calls in ((False, 0), (True, 1), (True, 1)):
        condition.return_value = is_true
        watches.changed()
        await settle()
        assert callback.call_count == calls


def test_callback_runs_at_once_if_its_condition_is_true():
    callback = Mock()
    Watches().when(lambda: True, callback)
    callback.assert_called_once()


async def test_changes_within_one_turn_cause_one_test():
    watches, condition = Watches(), Mock(return_value=False)
    watches.when(condition, Mock())
    condition.reset_mock()
    for _ in range(3):
        watches.changed()
    await settle()
    condition.assert_called_once()


async def test_condition_of_a_cancelled_wait_is_not_tested_again():
    watches, condition = Watches(), Mock(return_value=False)
    waiting = asyncio.ensure_future(watches.until(condition))
    await settle()
    waiting.cancel()
    await settle()
    condition.reset_mock()
    watches.changed()
    await settle()
    condition.assert_not_called()


async def test_datagram_ends_waits_and_resumes_spilling_publishers_although_no_housekeeping_is_due():
    core = Mock(wake_at=inf, **{"receive.return_value": [], "outgoing.return_value": []})
    engine = SocketEngine(ConduitNodeSettings().transport, core)
    waiting = asyncio.ensure_future(engine.watches.until(lambda: core.receive.called))
    await settle()
    engine.received([(b"acknowledgement", "peer")])
    await settle()
    assert (waiting.done(), core.notify_capacity.called, core.housekeep.called) == (True, True, False)
