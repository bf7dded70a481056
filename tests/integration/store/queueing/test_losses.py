"""Missing and damaged data is reported for the queue that lost it."""

import errno

import pytest

from forebay.common.errors import UnavailableError
from forebay.msgstore.disk import RealFile
from forebay.store.service_metrics import service_metrics
from support.store.hub import queue

pytestmark = pytest.mark.slow


def by_queue(queues, name):
    metrics = service_metrics(queues.hub.snapshot(), queues.hub.list())
    samples = (sample for metric in metrics for sample in metric.samples if sample.name == f"forebay_store_{name}")
    return {sample.labels["queue"]: sample.value for sample in samples}


@pytest.fixture
async def stopped(queues):
    await queues.open(queue("q", max_priority=1), queue("intact"))
    await queues.publish("q", bytes(10_000), b"small", bytes(10_000))
    await queues.publish("intact", b"small")
    await queues.close()
    return queues


async def test_a_missing_message_file_is_reported_before_it_is_read(stopped, tmp_path):
    next(tmp_path.glob("persistent/*.messages")).unlink()
    await stopped.reopen()
    assert stopped.problems() == {("MessagesLost", "q"), ("Damage", "")}
    assert len((await stopped.hub.queue("q").get(3)).deliveries) == 1
    assert by_queue(stopped, "messages_lost_total") == {"q": 2, "intact": 0}
    assert {loss.name: loss.messages for loss in stopped.losses()} == {"": 0, "q": 2}


async def test_an_index_file_that_vanishes_while_running_is_counted(stopped, tmp_path):
    await stopped.reopen()
    next(tmp_path.glob("queues/uid-q/p0/*.segment")).unlink()
    received = len((await stopped.hub.queue("q").get(3)).deliveries)
    assert by_queue(stopped, "messages_lost_total")["q"] >= 3 - received > 0


@pytest.mark.parametrize(("kind", "truncate"), [("segment", False), ("segment", True), ("journal", False)])
async def test_a_missing_or_truncated_index_file_is_reported(stopped, tmp_path, kind, truncate):
    file = next(tmp_path.glob(f"queues/uid-q/p0/*.{kind}"))
    if truncate:
        file.write_bytes(file.read_bytes()[:-5])
    else:
        file.unlink()
    await stopped.reopen()
    assert by_queue(stopped, "index_damage_total") == {"q": 1, "intact": 0}
    assert stopped.problems() == {("MessagesLost", "q")}
    assert "messages may be missing" in stopped.losses()[0].describe()


async def test_a_temporary_read_error_discards_nothing(stopped, monkeypatch):
    def time_out(file, size, offset):
        if offset:
            raise OSError(errno.ETIMEDOUT, "timed out")
        return pread(file, size, offset)

    pread = RealFile.pread
    await stopped.reopen()
    monkeypatch.setattr(RealFile, "pread", time_out)
    with pytest.raises(UnavailableError):
        await stopped.hub.queue("q").get(3)
    await stopped.apply()
    with pytest.raises(UnavailableError):
        await stopped.hub.inspect("uid-q")
    monkeypatch.undo()
    await stopped.apply(queue("q", max_priority=1))
    assert len(await stopped.contents("q")) == 3


async def test_a_damaged_detached_queue_does_not_look_empty(stopped, tmp_path):
    await stopped.reopen()
    await stopped.apply()
    next(tmp_path.glob("queues/uid-q/p0/*.segment")).unlink()
    with pytest.raises(UnavailableError, match="missing or damaged"):
        await stopped.hub.inspect("uid-q")
