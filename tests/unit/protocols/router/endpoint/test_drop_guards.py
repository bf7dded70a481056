"""The cases in which a process must not drop a message, although it does so in a similar case. The parts are fakes."""

from contextvars import copy_context
from unittest.mock import AsyncMock, Mock

import pytest

from forebay.protocols.router.endpoint.balancer import DROP_NO_MEMBERS, OUTCOME_UNKNOWN, Balancer, Failure
from forebay.protocols.router.endpoint.handlers import _take_blocking_turn, _take_turn
from forebay.protocols.router.endpoint.outbox_registry import OutboxRegistry
from forebay.protocols.router.endpoint.thread_state import RUNNING


@pytest.mark.parametrize(
    ("notice", "has_members", "drops"),
    [(DROP_NO_MEMBERS, False, True), (DROP_NO_MEMBERS, True, False), (OUTCOME_UNKNOWN, False, False)],
)
def test_failed_probe_drops_nothing_if_its_outcome_is_unknown_or_a_member_has_joined(notice, has_members, drops):
    balancer = Mock(_has_members=lambda: has_members)
    Balancer.probe_failed(balancer, 1, Failure(notice, ""))
    assert balancer.drop_backlog.called == drops


def test_failed_probe_drops_no_message_that_was_sent_after_it():
    balancer = Mock(_backlog={1: Mock(size=1), 2: Mock(size=1)}, nbytes=2)
    Balancer.drop_backlog(balancer, 2, Failure(DROP_NO_MEMBERS, ""))
    assert (list(balancer._backlog), balancer.nbytes) == ([2], 1)


@pytest.mark.parametrize(
    ("is_reached", "has_members", "now", "drops"),
    [(True, False, 31, True), (True, False, 30, False), (True, True, 31, False), (False, False, 31, False)],
)
def test_backlog_of_a_group_is_dropped_only_after_no_member_has_taken_it_in_time(is_reached, has_members, now, drops):
    balancer = Mock(_members={}, _reached=is_reached, _last_served=0, _has_members=lambda: has_members)
    balancer._settings.flow.block_limit = 30
    Balancer.tick(balancer, now)
    assert balancer.drop_backlog.called == drops


@pytest.mark.parametrize("is_blocking", [False, True])
@pytest.mark.parametrize(("deadline", "is_handled"), [(0, True), (11, True), (10, False)])
async def test_message_without_a_deadline_or_before_it_is_handled(is_blocking, deadline, is_handled):
    thread = Mock(state=RUNNING, gate=Mock(held=False, waiters=()), settlements=Mock(open=(), manual=True))
    thread.queue = Mock(internal=(), take=Mock(side_effect=[Mock(head=Mock(deadline=deadline)), None]))
    thread.is_expired = lambda message: message.head.deadline <= 10
    handler = Mock() if is_blocking else AsyncMock()
    if is_blocking:
        copy_context().run(_take_blocking_turn, thread, thread, handler, None)
    else:
        await _take_turn(thread, handler, None)
    assert (handler.called, thread.drop_expired.called) == (is_handled, not is_handled)


@pytest.mark.parametrize("is_empty", [False, True])
def test_waiting_messages_of_a_thread_that_has_ended_are_not_pruned(is_empty):
    outboxes = Mock(balancers={"group": (Mock(empty=is_empty), Mock())}, _outboxes={})
    OutboxRegistry.prune(outboxes)
    assert outboxes.remove_balancer.called == is_empty
