"""What a worker does with a message that returns after its stream has ended, as with a Store of 0.7.0."""

import pytest

from forebay.client.store import jobs
from forebay.client.store.delivery import SettlementBuffer
from forebay.client.store.jobs import JobTracker
from forebay.pb.store.v1 import store_pb2 as pb

ACK, REQUEUE, REJECT = (pb.DISPOSITION_ACK, 0), (pb.DISPOSITION_REQUEUE, 0), (pb.DISPOSITION_REJECT, 0)


class Streams:
    """A tracker with a fake clock, and one stream after another."""

    def __init__(self, rules):
        self.now = 0.0
        self.released = []
        self.tracker = JobTracker(lambda: self.now, self.released.append)
        if rules is not None:
            self.tracker.follow(rules)
        self._open()

    def _open(self):
        self.buffer = SettlementBuffer(100, *[lambda *_: None] * 3)
        self.number = 0

    def deliver(self, position=1, taken_ms=7, body=b"job", address="a"):
        """Return the delivery if a handler may start on it."""
        self.number += 1
        message = pb.Message(taken_ms=taken_ms, body=body, address=address, headers={"account": address})
        ready = self.tracker.arrive([pb.Delivery(number=self.number, position=position, message=message)], self.buffer)
        return ready[0] if ready else None

    def send(self):
        request = self.buffer.take() or pb.ConsumeRequest()
        return [(each.disposition, each.delay_ms) for each in request.settlements]

    def cut(self, unstarted=(), timed_out=False):
        self.buffer.mark_lost()
        self.tracker.interrupt(unstarted, self.buffer, timed_out=timed_out)
        self._open()


@pytest.fixture
def streams():
    return Streams(pb.JobRules(ack_timeout_ms=100_000))


@pytest.mark.parametrize("moment", ["before the cut", "before the return", "after the return"])
@pytest.mark.parametrize(("action", "expected"), [("ack", ACK), ("reject", REJECT), ("requeue", REQUEUE)])
def test_result_of_the_first_run_settles_the_returning_message(streams, moment, action, expected):
    job = streams.deliver()
    steps = [streams.cut, streams.deliver]
    steps.insert(["before the cut", "before the return", "after the return"].index(moment), getattr(job, action))
    assert not any(step() for step in steps)
    assert streams.send() == [expected]


def test_acknowledgement_is_repeated_until_it_is_confirmed(streams):
    streams.deliver().ack()
    for _ in range(3):
        assert streams.send() == [ACK]
        streams.cut()
        assert streams.deliver() is None
    streams.tracker.confirm([pb.Settled(first=1, count=1)])
    streams.cut()
    assert streams.deliver()


@pytest.mark.parametrize("difference", [{"position": 2}, {"taken_ms": 8}, {"body": b"other"}])
def test_different_message_is_never_settled(streams, difference):
    streams.deliver().ack()
    streams.cut()
    assert streams.deliver(**difference)
    assert streams.send() == []


def test_result_is_forgotten_after_a_stream_on_which_its_message_did_not_return(streams):
    streams.deliver().ack()
    streams.cut()
    streams.tracker.follow(pb.JobRules())
    streams.now = jobs.RETURN_SECONDS
    streams.cut()
    assert streams.deliver()


def test_nothing_is_resumed_with_a_store_that_sends_no_rules():
    streams = Streams(None)
    streams.deliver()
    streams.cut()
    assert not streams.tracker.is_resuming
    assert streams.deliver()


def test_job_that_has_not_started_is_not_remembered(streams):
    streams.cut(unstarted=[streams.deliver()])
    assert not streams.tracker.is_resuming
    assert streams.deliver()


def test_message_whose_requeue_was_sent_returns_as_a_retry(streams):
    streams.deliver().requeue()
    streams.send()
    streams.cut()
    assert streams.deliver()


def test_delay_of_a_requeue_is_kept_but_not_repeated(streams):
    streams.deliver().requeue(delay=60)
    streams.send()
    streams.cut()
    streams.now = 20
    assert streams.deliver() is None
    assert streams.send() == [(pb.DISPOSITION_REQUEUE, 40_000)]
    streams.cut()
    streams.now = 60
    assert streams.deliver()


def test_ack_timeout_starts_a_new_run_that_the_old_one_cannot_settle(streams):
    stuck = streams.deliver()
    streams.cut(timed_out=True)
    assert streams.deliver()
    stuck.ack()
    assert streams.send() == []


def test_job_that_exceeds_the_ack_timeout_over_several_streams_fails(streams):
    stuck = streams.deliver()
    stuck._job.start()
    for streams.now in (40, 80):
        streams.cut()
        assert (streams.deliver(), streams.send()) == (None, [])
    streams.now = 120
    streams.cut()
    assert (streams.deliver(), streams.send()) == (None, [REQUEUE])
    assert stuck.lost
    assert streams.deliver()


def test_delivery_is_lost_until_its_message_returns(streams):
    job = streams.deliver()
    states = [job.lost]
    for step in (streams.cut, streams.deliver):
        step()
        states.append(job.lost)
    assert states == [False, True, False]


def test_reserved_job_is_lost_after_four_seconds_of_each_outage_however_many_attempts_fail(streams):
    report = pb.JobReport(reservation_ms=5000, incarnation="first")
    streams.tracker.apply(report, streams.buffer)
    job = streams.deliver()
    report.resumed.append(1)
    for began in (0, 10):
        for seconds in (0, 0.2, 3.9, 4):
            streams.now = began + seconds
            streams.cut()
            assert job.lost == (seconds == 4)
        streams.tracker.name_jobs()
        streams.tracker.apply(report, streams.buffer)


def test_reserved_job_is_lost_once_a_store_without_reservations_answers(streams):
    streams.tracker.apply(pb.JobReport(reservation_ms=5000, incarnation="first"), streams.buffer)
    job = streams.deliver()
    streams.cut()
    streams.tracker.follow(pb.JobRules())
    assert job.lost


@pytest.mark.parametrize("rules", [pb.JobRules(ordered_by_address=True), pb.JobRules(ordering_header="account")])
@pytest.mark.parametrize("cause", ["early acknowledgement", "cut"])
def test_next_message_of_a_key_waits_for_the_running_handler(rules, cause):
    streams = Streams(rules)
    first = streams.deliver()
    streams.cut() if cause == "cut" else first.ack()
    assert streams.deliver(position=2) is None
    assert streams.deliver(position=3, address="b")
    assert streams.deliver(position=4, address="")
    assert streams.deliver(position=5, address="")
    first._finish()
    assert [each.position for each in streams.released] == [2]


def test_wait_behind_an_acknowledged_job_names_the_option_once(caplog):
    streams = Streams(pb.JobRules(ordered_by_address=True))
    for address in "ab":
        streams.deliver(address=address).ack()
        assert streams.deliver(position=2, address=address) is None
    assert caplog.text.count("ack_frees_key=True") == 1


def test_key_is_held_by_a_job_that_arrived_before_the_rules():
    streams = Streams(None)
    streams.deliver().ack()
    streams.tracker.follow(pb.JobRules(ordered_by_address=True))
    assert streams.deliver(position=2) is None


def test_key_is_free_after_an_ack_timeout_or_if_its_job_never_started():
    streams = Streams(pb.JobRules(ordered_by_address=True))
    streams.deliver()
    streams.cut(timed_out=True)
    streams.cut(unstarted=[streams.deliver()])
    assert streams.deliver()


def test_only_finished_jobs_are_forgotten_at_the_limit(streams, monkeypatch):
    monkeypatch.setattr(jobs, "MAX_NAMED_JOBS", 2)
    _, *finished = (streams.deliver(position) for position in range(3))
    for job in finished:
        job.ack()
    streams.cut()
    assert [bool(streams.deliver(position)) for position in range(3)] == [False, True, False]


@pytest.mark.parametrize("steps", [("ack", "_finish"), ("_finish", "ack")])
def test_acknowledged_job_is_freed_at_its_end_and_still_settles_the_returning_message(streams, steps):
    delivery = streams.deliver()
    for step in steps:
        getattr(delivery, step)()
    assert not any(isinstance(each, jobs.Job) for each in streams.tracker._unconfirmed.values())
    streams.tracker.follow(pb.JobRules(ordered_by_address=True))
    for _ in range(2):
        streams.cut()
        assert streams.deliver() is None
        assert streams.send() == [ACK]


def test_late_acknowledgement_leaves_the_job_that_has_its_number_in_the_next_stream(streams):
    late = streams.deliver()
    streams.cut()
    running = streams.deliver(position=2)
    late._complete()
    streams.cut()
    assert streams.deliver(position=2) is None
    running.reject()
    assert streams.send() == [REJECT]


@pytest.mark.parametrize(
    ("expires_in", "lost_at"),
    [
        pytest.param(0.4, 4, id="too soon for another consumer"),
        pytest.param(3, 1, id="during the reservation"),
        pytest.param(5, 2.5, id="during a reservation that begins late"),
        pytest.param(60, 4, id="after the reservation"),
    ],
)
def test_job_whose_message_expires_is_lost_when_the_store_can_first_offer_it_to_others(streams, expires_in, lost_at):
    streams.tracker.apply(pb.JobReport(reservation_ms=5000, incarnation="first"), streams.buffer)
    [job] = streams.tracker.arrive([pb.Delivery(number=1, expires_in_ms=int(expires_in * 1000))], streams.buffer)
    streams.cut()
    states = []
    for streams.now in lost_at - 0.01, lost_at:
        states.append(job.lost)
    assert states == [False, True]


@pytest.mark.parametrize(("reservation_ms", "unreported"), [(5000, 3), (0, 0)])
def test_results_of_reserved_jobs_count_as_unreported_after_a_cut(streams, reservation_ms, unreported):
    streams.tracker.apply(pb.JobReport(reservation_ms=reservation_ms, incarnation="first"), streams.buffer)
    acknowledged, rejected, requeued, _running = (streams.deliver(position) for position in range(4))
    streams.cut()
    acknowledged.ack()
    rejected.reject()
    requeued.requeue()
    assert streams.tracker.unreported_results == unreported
