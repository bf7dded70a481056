"""When a write to a Sentinel deployment is confirmed. The master and the Sentinels are fakes."""

from contextlib import nullcontext
from unittest.mock import AsyncMock, Mock

import pytest

from forebay.spill import SpillUnavailableError
from forebay.spill.redis import failover_guard
from forebay.spill.redis.address import Endpoint
from forebay.spill.redis.failover_guard import FailoverGuard
from forebay.spill.redis.sentinel_reports import MasterReport, Stage

OLD, NEW = Endpoint("old", 1), Endpoint("new", 1)
STEADY = MasterReport(1, Stage.SETTLED, OLD, replicas=2)
BEGUN = STEADY._replace(stage=Stage.FAILING_OVER)
PROMOTED = STEADY._replace(epoch=2, stage=Stage.PROMOTED)
REPLACED = STEADY._replace(epoch=2, endpoint=NEW)
CASES = {
    "all replicas have it": (2, [], True),
    "a replica has died": (1, [[STEADY]], True),
    "the Sentinels are silent": (0, [[]], True),
    "a Sentinel knows only an earlier master": (1, [[REPLACED._replace(epoch=0)]], True),
    "the failover is aborted": (1, [[BEGUN], [STEADY]], True),
    "one of two replicas is promoted": (1, [[STEADY, BEGUN], [STEADY, PROMOTED], [REPLACED, PROMOTED]], False),
    "the Sentinels fall silent during a failover": (1, [[BEGUN], [], [REPLACED]], False),
}


@pytest.mark.parametrize(("copies", "surveys", "is_confirmed"), CASES.values(), ids=CASES)
async def test_write_is_confirmed_unless_the_master_is_replaced(monkeypatch, copies, surveys, is_confirmed):
    monkeypatch.setattr(failover_guard, "REPORT_SECONDS", 0)
    monkeypatch.setattr(failover_guard, "WATCH_SECONDS", 600)
    replies = {"INFO": b"slave0:state=online,lag=0\nslave1:state=online,lag=1", "WAIT": copies, "SET": b"OK"}

    async def send(commands):
        return [replies[command[0]] for command in commands]

    sentinels, end = Mock(epoch=1, survey=AsyncMock(side_effect=[[STEADY], *surveys])), Mock()
    guard = FailoverGuard(sentinels, OLD, send, end)
    await guard.open()
    with nullcontext() if is_confirmed else pytest.raises(SpillUnavailableError, match="with new:1"):
        assert await guard.run(send, [("SET",)]) == [b"OK"]
    await guard.close("the test has ended")
    assert (sentinels.survey.call_count, end.called) == (1 + len(surveys), not is_confirmed)


async def test_distant_sentinel_is_not_asked_for_each_write_while_a_replica_is_dead(monkeypatch):
    now = Mock(return_value=0.0)
    monkeypatch.setattr(failover_guard, "time", Mock(monotonic=now))

    def survey(**_):
        now.return_value += 0.1
        return [STEADY]

    sentinels, send = Mock(epoch=1, survey=AsyncMock(side_effect=survey)), AsyncMock(return_value=[b""])
    guard = FailoverGuard(sentinels, OLD, send, Mock())
    await guard.open()
    for _ in range(100):
        now.return_value += 0.001
        await guard.run(send, [("SET",)])
    await guard.close("the test has ended")
    assert sentinels.survey.call_count == 3


async def test_only_a_lasting_delay_ends_the_wait_for_a_replica(monkeypatch):
    now = Mock(return_value=0.0)
    monkeypatch.setattr(failover_guard, "time", Mock(monotonic=now))
    delay = 0.0

    def answer(name):
        now.return_value += delay if name == "WAIT" else 0
        return {"INFO": b"slave0:state=online,lag=0", "TIME": (0, now() * 1e6)}.get(name, 1)

    async def send(commands):
        return [answer(command[0]) for command in commands]

    guard = FailoverGuard(Mock(epoch=1, survey=AsyncMock(return_value=[STEADY])), OLD, send, Mock())
    await guard.open()
    phases = [(50, 0.05, False), (100, 0, False), (50, 0.05, False), (1, 0, False), (20, 0.05, True)]
    for writes, seconds, is_skipped in phases:
        delay = seconds
        for _ in range(writes):
            await guard.run(send, [("SET",)])
        assert ("lags" in guard.risk) == is_skipped
    await guard.close("the test has ended")


async def test_busy_service_does_not_trust_a_report_for_longer(monkeypatch):
    now = Mock(return_value=0.0)
    monkeypatch.setattr(failover_guard, "time", Mock(monotonic=now))
    surveys = iter([(0.001, STEADY), (0.3, STEADY), (0.3, STEADY), (0.001, REPLACED)])

    def survey(**_):
        seconds, report = next(surveys)
        now.return_value += seconds
        return [report]

    send = AsyncMock(return_value=[b""])
    guard = FailoverGuard(Mock(epoch=1, survey=AsyncMock(side_effect=survey)), OLD, send, Mock())
    await guard.open()
    now.return_value += 1
    for _ in range(2):
        await guard.run(send, [("SET",)])
    with pytest.raises(SpillUnavailableError, match="with new:1"):
        await guard.run(send, [("SET",)])
    await guard.close("the test has ended")
