"""A worker without a connection or handlers: a test moves the real `JobTracker` and a real queue step by step."""

from forebay.client.store.delivery import Delivery, SettlementBuffer
from forebay.client.store.jobs import JobTracker
from forebay.pb.store.v1 import store_pb2 as pb
from support.store.hub import HubHarness, attach


class SteppedWorker:
    """A worker on the queue `jobs`. Each job starts when it arrives, and is named by its body."""

    def __init__(self, harness: HubHarness, prefetch: int = 10, *, ends_late_jobs: bool = False, **start) -> None:
        self._ends_late_jobs = ends_late_jobs
        self._harness = harness
        self.start = {"prefetch": prefetch, "credit": prefetch, "backoff": True, **start}
        self.tracker = JobTracker(harness.clock.monotonic, self._begin)
        self.runs: list[Delivery] = []
        self.session = None
        self.connect()

    def connect(self, edit=lambda start: None) -> None:
        self._buffer = SettlementBuffer(1, *[lambda *_: None] * 3)
        self._buffer.restores_credit = bool(self.start["credit"])
        start = self.tracker.name_jobs()
        start.ends_late_jobs = self._ends_late_jobs
        edit(start)
        self.session = attach(self._harness.hub, "jobs", worker=start, **self.start)
        self.exchange()

    def cut(self, *, is_noticed: bool = True) -> None:
        """Break the stream. Unless that `is_noticed`, the Store still takes it for open."""
        session, self.session = self.session, None
        if is_noticed:
            session.close()
        self._buffer.mark_lost()
        self.tracker.interrupt((), self._buffer, timed_out=False)

    def send(self) -> None:
        if self.session and (request := self._buffer.take()):
            self.session.settle(request.settlements)
            self.session.allow(request.credit)

    def exchange(self) -> None:
        """Send the settlements, and read the responses."""
        self.send()
        while self.session and (data := self.session.take()):
            response = pb.ConsumeResponse.FromString(data)
            self.tracker.apply(response.job_report, self._buffer)
            if response.HasField("job_rules"):
                self.tracker.follow(response.job_rules)
            self.tracker.confirm(response.settled)
            for delivery in self.tracker.arrive(response.deliveries, self._buffer):
                self._begin(delivery)
            self.send()

    def _begin(self, delivery: Delivery) -> None:
        delivery._job.start()
        self.runs.append(delivery)

    @property
    def names(self) -> str:
        """All jobs that have started."""
        return " ".join(run.body.decode() for run in self.runs)

    @property
    def running(self) -> list[Delivery]:
        return [run for run in self.runs if not run.settled]

    def finish(self, name: str, *, has_failed: bool = False) -> None:
        next(run for run in self.running if run.body == name.encode())._complete("failed" if has_failed else "")
        self.send()
