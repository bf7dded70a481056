"""What Sentinels report about a master, and which report to believe when they differ."""

from collections.abc import Iterable, Mapping
from enum import IntEnum
from typing import Any, NamedTuple

from forebay.spill.redis.address import Endpoint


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


def latest(reports: Iterable[MasterReport]) -> MasterReport | None:
    """Return the most advanced report. Among equals, prefer that of a Sentinel which can reach the master."""
    return max(reports, key=lambda each: (each.epoch, each.stage, not each.is_down), default=None)
