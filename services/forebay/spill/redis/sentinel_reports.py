"""What Sentinels report about a master, and which report to believe when they differ."""

from collections.abc import Iterable, Mapping, Sequence
from enum import IntEnum
from typing import Any, NamedTuple

from forebay.spill.errors import SpillUnavailableError
from forebay.spill.redis.address import Endpoint

ANSWER_SECONDS = 1.0
"""Time without a report after which a Sentinel can count as silent."""


class FailoverError(SpillUnavailableError):
    """The Sentinels are replacing the master."""


class Stage(IntEnum):
    """The stages of one configuration epoch, in the order in which a Sentinel passes them."""

    PROMOTED = 0
    """The Sentinel that leads a failover already has the new epoch, but still lists the old master."""
    SETTLED = 1
    FAILING_OVER = 2
    """Only the Sentinel that leads the next failover knows of it."""


class MasterReport(NamedTuple):
    """One Sentinel's view."""

    epoch: int
    stage: Stage
    endpoint: Endpoint
    is_down: bool = False
    replicas: int = 0
    """Includes those that are down."""
    sentinels: int = 1

    @classmethod
    def parse(cls, master: Mapping[str, Any]) -> "MasterReport":
        """Read one entry of SENTINEL MASTERS."""
        stage = Stage.SETTLED
        if state := master.get("failover-state"):
            stage = Stage.PROMOTED if state.startswith(("reconf_", "update_config")) else Stage.FAILING_OVER
        return cls(
            epoch=int(master.get("config-epoch", 0)),
            stage=stage,
            endpoint=Endpoint(master["ip"], int(master["port"])),
            is_down=master["is_sdown"] or master["is_odown"],
            replicas=int(master.get("num-slaves", 0)),
            sentinels=int(master.get("num-other-sentinels", 0)) + 1,
        )

    def with_promoted(self, reply: Sequence[bytes] | None) -> "MasterReport":
        """Complete the stage `PROMOTED` with the reply to SENTINEL GET-MASTER-ADDR-BY-NAME.

        A dead replica prolongs that stage. A user who may not ask for the new master waits for its end.
        """
        if not reply:
            return self
        promoted = Endpoint(reply[0].decode(), int(reply[1]))
        return self._replace(stage=Stage.SETTLED, endpoint=promoted, is_down=False)


def latest(reports: Iterable[MasterReport]) -> MasterReport | None:
    """Return the most advanced report. Among equals, prefer that of a Sentinel which can reach the master."""
    return max(reports, key=lambda each: (each.epoch, each.stage, not each.is_down), default=None)


def usable_master(reports: Iterable[MasterReport], problems: Mapping[Endpoint, str]) -> MasterReport:
    """Return the report of the master to connect to. `problems` says what is wrong at each Sentinel, if anything.

    Raises `FailoverError` during a failover, and `SpillUnavailableError` if there is no master.
    """
    report = latest(reports)
    # Valkey also reports a working master as down at the start of a planned failover.
    if report and report.stage is not Stage.SETTLED:
        raise FailoverError(f"the Sentinels are replacing the master {report.endpoint}")
    if report is None or report.is_down:
        details = "; ".join(f"{sentinel}: {problem}" for sentinel, problem in problems.items() if problem)
        raise SpillUnavailableError(f"no Sentinel reports an available master: {details}")
    return report


def describe_problem(report: MasterReport | None, service: str) -> str:
    """Return why a Sentinel's answer names no available master, or ""."""
    if report is None:
        return f"{service} is unknown"
    return f"{service} is down" if report.is_down else ""
