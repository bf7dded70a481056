"""Output queues, the thread registry, group routes, alarms, traces and name rules."""

import pytest

from forebay.common.errors import NotFoundError
from forebay.pb.router.v1 import router_pb2 as pb
from forebay.protocols.router.message import plain_prefix
from forebay.router import alarm_board, traces
from forebay.router.alarm_board import AlarmBoard
from forebay.router.group_routes import GroupRoutes
from forebay.router.output_queue import OutputQueue
from forebay.router.registry import ThreadRecord, ThreadRegistry
from forebay.router.settings import NameRule, RouterSettings
from forebay.router.traces import Trace, Tracer
from support.common.fake_clock import FakeClock
from unit.router.switches import LIMITS, parcel, receipt, signal


def test_output_queue_batches_parcels_up_to_the_response_size():
    output_queue, woken = OutputQueue("p", LIMITS), []
    output_queue.wake = lambda: woken.append(1)
    output_queue.parcel(parcel(messages=b"x" * 200))
    output_queue.parcel(parcel(messages=b"x" * 50))
    output_queue.parcel(parcel(messages=b"x" * 20))
    output_queue.signal(signal(1))
    output_queue.receipt(receipt())
    output_queue.obituary(pb.Obituary())
    assert output_queue.nbytes == 270
    first = output_queue.take()
    assert ([len(each.messages) for each in first.parcels], len(first.signals)) == ([200], 1)
    assert (len(first.receipts), len(first.obituaries)) == (1, 1)
    assert [len(each.messages) for each in output_queue.take().parcels] == [50]
    assert [len(each.messages) for each in output_queue.take().parcels] == [20]
    assert output_queue.take() is None
    assert output_queue.nbytes == 0
    assert len(woken) == 6


def test_duplicate_signals_are_coalesced_at_the_latest_position():
    output_queue = OutputQueue("p", LIMITS)
    for kind in (pb.SIGNAL_KIND_XOFF, pb.SIGNAL_KIND_XON, pb.SIGNAL_KIND_XOFF, pb.SIGNAL_KIND_XOFF):
        output_queue.signal(signal(kind))
    output_queue.signal(signal(pb.SIGNAL_KIND_XON, sender="c@x"))
    signals = [(each.sender, each.kind) for each in output_queue.take().signals]
    assert signals == [("a@x", pb.SIGNAL_KIND_XON), ("a@x", pb.SIGNAL_KIND_XOFF), ("c@x", pb.SIGNAL_KIND_XON)]


def test_output_queue_releases_blocked_senders_below_the_low_watermark():
    output_queue, released = OutputQueue("p", LIMITS), []
    output_queue.release = lambda output_queue, waiters: released.extend(waiters)
    for _ in range(3):
        output_queue.parcel(parcel(messages=b"x" * 40))
    assert output_queue.full
    output_queue.wait("a@x", "b@x")
    output_queue.wait("a@x", "b@x")
    output_queue.take()
    assert released == []
    output_queue.take()
    assert released == [("a@x", "b@x")]


def test_output_queue_adopts_the_parcels_and_blocked_senders_of_another():
    former, output_queue = OutputQueue("p", LIMITS), OutputQueue("p", LIMITS)
    former.parcel(parcel())
    former.receipt(receipt())
    former.wait("a@x", "b@x")
    output_queue.adopt(former)
    assert output_queue.nbytes == 10
    assert output_queue.close() == [("a@x", "b@x")]
    assert output_queue.nbytes == 0


def entry(name, output_queue):
    return ThreadRecord(name, 1, output_queue, "p", "r", 0)


def test_the_registry_knows_threads_by_name_and_by_output_queue():
    registry, one, two = ThreadRegistry(), OutputQueue("1", LIMITS), OutputQueue("2", LIMITS)
    for name in ("b", "a", "c"):
        registry.add(entry(name, one))
    registry.add(entry("b", two))
    assert [each.name for each in registry.page("", "", 10)] == ["a", "b", "c"]
    assert sorted(each.name for each in registry.at(one)) == ["a", "c"]
    assert not registry.remove("b", one)
    assert registry.remove("b", two)
    assert not registry.remove("b", two)
    assert len(registry) == 2
    assert [each.name for each in registry.page("a", "", 10)] == ["c"]


def test_groups_count_their_members_at_each_output_queue():
    output_queues, one, two = GroupRoutes(), OutputQueue("1", LIMITS), OutputQueue("2", LIMITS)
    assert output_queues.join("g", "a", one)
    assert not output_queues.join("g", "a", one)
    assert not output_queues.join("g", "b", one)
    output_queues.add("g", two)
    output_queues.add("h", two)
    assert set(output_queues.output_queues("g")) == {one, two}
    assert output_queues.of("a") == ["g"]
    assert output_queues.here() == ["g"]
    assert output_queues.drop("a", one) == []
    assert set(output_queues.output_queues("g")) == {one, two}
    assert not output_queues.leave("g", "a", one)
    assert output_queues.drop("b", one) == ["g"]
    assert set(output_queues.output_queues("g")) == {two}
    output_queues.remove_all(two)
    assert not list(output_queues.output_queues("g"))
    assert not list(output_queues.output_queues("h"))


@pytest.fixture
def board():
    return AlarmBoard(FakeClock())


def test_an_alarm_that_is_raised_again_keeps_its_time(board):
    changes = []
    with board.watched(changes.append):
        board.raise_("n", "o", pb.SEVERITY_NOTICE, "first")
        board._clock.advance(10)
        board.raise_("n", "o", pb.SEVERITY_NOTICE, "first")
        board.raise_("n", "o", pb.SEVERITY_ERROR, "second")
    [alarm] = board.raised()
    assert (alarm.comment, alarm.severity, alarm.time.seconds) == ("second", pb.SEVERITY_ERROR, 1_700_000_000)
    assert len(changes) == 2
    assert not board.clear("n", "o").on
    board.clear_if_raised("n", "o")
    with pytest.raises(NotFoundError, match="ListAlarms"):
        board.clear("n", "o")
    assert len(changes) == 2


def test_oldest_alarm_is_evicted_at_the_limit(board, monkeypatch):
    monkeypatch.setattr(alarm_board, "MAX_ALARMS", 2)
    for origin in "abc":
        board.raise_("n", origin, pb.SEVERITY_NOTICE, "")
    assert [alarm.origin for alarm in board.raised()] == ["b", "c"]


def test_slow_trace_reader_misses_the_oldest_messages(monkeypatch):
    monkeypatch.setattr(traces, "MAX_QUEUED", 2)
    watchers, trace = Tracer(), Trace("", lambda: None)
    assert not watchers
    with watchers.watched(trace):
        assert watchers
        messages = b"".join(plain_prefix(name, 0) for name in "xyz")
        watchers.record(parcel(count=3, messages=messages), "p")
        watchers.record(parcel(messages=b"\xff\xff"), "p")
        response = trace.take()
    assert [(each.sequence, each.message.name) for each in response.messages] == [(2, "y"), (3, "z")]
    assert response.missed == 1
    assert trace.take() is None


def test_name_rules_match_principals_and_thread_names_by_wildcard():
    settings = RouterSettings(names=[NameRule("team-*", ["a*", "b"]), NameRule("*", ["free"])])
    assert settings.may_use(["other", "team-1"], "abc")
    assert settings.may_use(["team-1"], "b")
    assert not settings.may_use(["team-1"], "c")
    assert not settings.may_use([], "abc")
    assert settings.may_use([], "free")
    assert RouterSettings().may_use([], "anything")
