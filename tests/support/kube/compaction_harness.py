"""The operator's in-memory harness with a Compaction and a fake Spark operator."""

from forebay.api.spill_usage import SpillUsage
from forebay_operator.kube.kinds import COMPACTION, SPARK_APPLICATION
from forebay_operator.pods import PodView
from forebay_operator.queue import Depth
from support.kube.compaction_objects import pod, terminated_status
from support.kube.operator_harness import OperatorHarness, outfeed, resource, spill

ON_SPILL = {"job": "compact-spill", "targetRef": {"kind": "Spill", "name": "main"}}
STATS_MESSAGE = '{"job": "compact-spill", "figures": {"entriesIn": 9, "dropped": {"duplicate": 3}}}'
DAY = 86_400


class CompactionHarness(OperatorHarness):
    """A harness with a Spill that an Outfeed uses, and a Spark operator that the test controls."""

    def __init__(self, **changes) -> None:
        self.backlog_bytes = 0
        self.usage = None
        super().__init__(**{"spark": {"image": {"name": "spark:1"}}, **changes})

    def restart(self) -> None:
        super().restart()
        self.reconciler.compactions._views = lambda *_: [
            PodView(
                "hub-outfeed-0",
                packable_bytes=self.backlog_bytes,
                spill_usage=self.usage or SpillUsage(packable_bytes=self.backlog_bytes),
            )
        ]

    async def begin(self) -> None:
        self.kube.served.add("SparkApplication")
        self.apply(spill(managed={}), outfeed())
        await self.settle()
        await self.verify()
        self.clock.now = 86_400.0
        self.kube.writes.clear()

    def compact(self, **spec) -> None:
        """Apply the Compaction."""
        self.apply(resource("Compaction", "nightly", **{**ON_SPILL, **spec}))

    async def wait(self, seconds: float) -> None:
        """Advance the clock, running the operator's periodic polls."""
        while seconds > 0:
            step = min(seconds, 5.0) if seconds < 600 else 300.0
            self.clock.advance(step)
            seconds -= step
            for key in self.reconciler.compactions.states:
                self.queue.put(key, Depth.OBSERVE)
            await self.settle()

    def runs(self, kind=SPARK_APPLICATION) -> list[str]:
        return [name for found, _, name in self.kube.objects if found == kind.kind]

    @property
    def status(self):
        return self.kube.get(COMPACTION, "nightly")["status"]

    async def set_spark_state(self, name: str, state: str, **status) -> None:
        """Report a run's state as the Spark operator would."""
        self.kube.put(
            {**self.kube.get(SPARK_APPLICATION, name), "status": {"applicationState": {"state": state}, **status}}
        )
        await self.settle()

    async def set_driver_status(self, name: str, **status) -> None:
        """Set the status of a run's driver pod."""
        body = pod(name, **status)
        metadata = self.kube.get(SPARK_APPLICATION, name)["metadata"]
        body["metadata"]["labels"] |= metadata["labels"]
        self.kube.put(body)
        await self.settle()

    async def finish(self, state: str = "COMPLETED", message: str = STATS_MESSAGE, code: int = 0) -> None:
        """Finish the active run."""
        name = self.status["lastRun"]["name"]
        await self.set_driver_status(name, **terminated_status(message, code))
        await self.set_spark_state(name, state)

    def deliver_event(self, body, deleted: bool = False) -> None:
        super().deliver_event(body, deleted)

    def conditions(self) -> dict[str, tuple[str, str]]:
        return {each["type"]: (each["status"], each["reason"]) for each in self.status["conditions"]}

    def events(self) -> list[str]:
        return [reason for name, reason in self.kube.events() if name == "nightly"]
