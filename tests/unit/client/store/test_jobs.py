"""What a worker does with its jobs after their stream has ended. The Store's reports are scripted."""

import pytest

from forebay.client.store import jobs
from forebay.client.store.delivery import SettlementBuffer
from forebay.client.store.jobs import JobTracker
from forebay.pb.store.v1 import store_pb2 as pb

ACK, REQUEUE, REJECT = (pb.DISPOSITION_ACK, 0), (pb.DISPOSITION_REQUEUE, 0), (pb.DISPOSITION_REJECT, 0)
RELEASE = pb.DISPOSITION_RELEASE, 0


class Streams:
    """A tracker with a fake clock, and one stream after another."""

    def __init__(self, rules):
        self.now = 0.0
        self.released = []
        self.rules = rules
        self.tracker = JobTracker(lambda: self.now, self.released.append)
        self._open()
        self.connect()

    def _open(self):
        self.buffer = SettlementBuffer(100, *[lambda *_: None] * 3)
        self.number = 0

    def connect(self, resumed=(), lost=()):
        """Apply the first response of a stream, and return the positions of the jobs that the worker has named."""
        named = [job.position for job in self.tracker.name_jobs().jobs]
        report = pb.JobReport(reservation_ms=5000, incarnation="first", resumed=resumed, lost=lost)
        self.number = self.tracker.apply(report, self.buffer)
        self.tracker.follow(self.rules)
        return named

    def deliver(self, position=1, address="a"):
        """Return the delivery if a handler may start on it."""
        self.number += 1
        message = pb.Message(taken_ms=7, body=b"job", address=address, headers={"account": address})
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
    steps = [streams.cut, lambda: streams.connect(resumed=[1])]
    steps.insert(["before the cut", "before the return", "after the return"].index(moment), getattr(job, action))
    for step in steps:
        step()
    assert streams.send() == [expected]


def test_acknowledgement_is_repeated_until_it_is_confirmed(streams):
    streams.deliver().ack()
    for _ in range(3):
        assert streams.send() == [ACK]
        streams.cut()
        assert streams.connect(resumed=[1]) == [1]
    streams.tracker.confirm([pb.Settled(first=1, count=1)])
    streams.cut()
    assert streams.connect() == []


@pytest.mark.parametrize("lost", [[], [1]], ids=["awaited", "lost"])
def test_new_delivery_of_a_message_is_never_settled_by_an_earlier_result(streams, lost):
    streams.deliver().ack()
    streams.cut()
    streams.connect(lost=lost)
    assert streams.deliver()
    assert streams.send() == []


def test_job_is_named_until_the_store_reports_on_it(streams):
    streams.deliver().ack()
    for lost in [], [], [1]:
        streams.cut()
        assert streams.connect(lost=lost) == [1]
    streams.cut()
    assert streams.connect() == []


def test_job_that_has_not_started_is_released_on_the_next_stream(streams):
    streams.cut(unstarted=[streams.deliver()])
    assert streams.tracker.unfinished == 0
    streams.connect(resumed=[1])
    assert streams.send() == [RELEASE]


def test_job_whose_release_was_sent_is_not_named(streams):
    streams.tracker.release([streams.deliver()])
    assert streams.send() == [RELEASE]
    streams.cut()
    assert streams.connect() == []


def test_requeue_that_was_sent_is_repeated_if_its_job_is_resumed(streams):
    streams.deliver().requeue()
    streams.send()
    streams.cut()
    streams.connect(resumed=[1])
    assert streams.send() == [REQUEUE]


def test_delay_of_a_requeue_is_kept_but_not_repeated(streams):
    streams.deliver().requeue(delay=60)
    streams.send()
    for streams.now, delay_ms in (20, 40_000), (70, 1):
        streams.cut()
        streams.connect(resumed=[1])
        assert streams.send() == [(pb.DISPOSITION_REQUEUE, delay_ms)]


def test_ack_timeout_starts_a_new_run_that_the_old_one_cannot_settle(streams):
    stuck = streams.deliver()
    streams.cut(timed_out=True)
    assert streams.connect() == []
    assert streams.deliver()
    stuck.ack()
    assert streams.send() == []


@pytest.mark.parametrize(("seconds", "is_free"), [(99, False), (100, True)])
def test_lost_job_frees_its_key_only_if_it_has_exceeded_the_ack_timeout(seconds, is_free):
    streams = Streams(pb.JobRules(ordered_by_address=True, ack_timeout_ms=100_000))
    job = streams.deliver()
    job._job.start()
    streams.now = seconds
    streams.cut()
    streams.connect(lost=[1])
    assert job.lost
    assert bool(streams.deliver()) == is_free


def test_reserved_job_is_lost_after_four_seconds_of_each_outage_however_many_attempts_fail(streams):
    job = streams.deliver()
    for began in (0, 10):
        for seconds in (0, 0.2, 3.9, 4):
            streams.now = began + seconds
            streams.cut()
            assert job.lost == (seconds == 4)
        streams.connect(resumed=[1])
        assert not job.lost


@pytest.mark.parametrize("rules", [pb.JobRules(ordered_by_address=True), pb.JobRules(ordering_header="account")])
@pytest.mark.parametrize("cause", ["early acknowledgement", "cut"])
def test_next_message_of_a_key_waits_for_the_running_handler(rules, cause):
    streams = Streams(rules)
    first = streams.deliver()
    if cause == "cut":
        streams.cut()
        streams.connect(lost=[1])
    else:
        first.ack()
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


def test_key_is_held_by_a_job_that_arrived_before_the_queue_had_an_ordering_key():
    streams = Streams(pb.JobRules())
    streams.deliver().ack()
    streams.tracker.follow(pb.JobRules(ordered_by_address=True))
    assert streams.deliver(position=2) is None


def test_key_is_free_after_an_ack_timeout_or_if_its_job_never_started():
    streams = Streams(pb.JobRules(ordered_by_address=True))
    streams.deliver()
    streams.cut(timed_out=True)
    streams.connect()
    streams.cut(unstarted=[streams.deliver()])
    streams.connect(lost=[1])
    assert streams.deliver()


def test_only_finished_jobs_are_forgotten_at_the_limit(streams, monkeypatch):
    monkeypatch.setattr(jobs, "MAX_NAMED_JOBS", 2)
    _, *finished = (streams.deliver(position) for position in range(3))
    for job in finished:
        job.ack()
    streams.cut()
    assert streams.connect() == [0, 2]


@pytest.mark.parametrize("steps", [("ack", "_finish"), ("_finish", "ack")])
def test_acknowledged_job_is_freed_at_its_end_and_still_settles_the_returning_message(streams, steps):
    delivery = streams.deliver()
    for step in steps:
        getattr(delivery, step)()
    assert not any(isinstance(each, jobs.Job) for each in streams.tracker._unconfirmed.values())
    streams.tracker.follow(pb.JobRules(ordered_by_address=True))
    for _ in range(2):
        streams.cut()
        streams.connect(resumed=[1])
        assert streams.send() == [ACK]


def test_late_acknowledgement_leaves_the_job_that_has_its_number_in_the_next_stream(streams):
    late = streams.deliver()
    streams.cut(timed_out=True)
    streams.connect()
    running = streams.deliver(position=2)
    late._complete()
    streams.cut()
    assert streams.connect(resumed=[1]) == [2]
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
    [job] = streams.tracker.arrive([pb.Delivery(number=1, expires_in_ms=int(expires_in * 1000))], streams.buffer)
    streams.cut()
    states = []
    for streams.now in lost_at - 0.01, lost_at:
        states.append(job.lost)
    assert states == [False, True]


def test_results_of_reserved_jobs_count_as_unreported_after_a_cut(streams):
    acknowledged, rejected, requeued, _running = (streams.deliver(position) for position in range(4))
    streams.cut()
    acknowledged.ack()
    rejected.reject()
    requeued.requeue()
    assert streams.tracker.unreported_results == 3
