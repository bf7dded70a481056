"""What Sentinels report about a master, and which report to believe when they differ."""

from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from enum import IntEnum
from typing import NamedTuple

from forebay.spill.errors import SpillUnavailableError
from forebay.spill.redis.address import Endpoint

UNREACHABLE_MILLISECONDS = 5000
"""A Sentinel promotes no replica that has not answered for so long."""
REPLACING = "the Sentinels are replacing the master {}"

Fields = Mapping[str, str]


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
    excluded: frozenset[Endpoint] | None = None
    """The replicas that the Sentinel would not promote, or None if the user may not list them."""
    promotable: frozenset[Endpoint] = frozenset()
    reachable: frozenset[Endpoint] = frozenset()
    """The promotable replicas, and those that only their priority excludes."""

    @classmethod
    def parse(cls, master: Fields, replicas: Sequence[Fields] | None, address: Endpoint | None) -> "MasterReport":
        """Read an entry of SENTINEL MASTERS, and the replies to REPLICAS and GET-MASTER-ADDR-BY-NAME, if any."""
        stage = Stage.SETTLED
        if state := master.get("failover-state"):
            stage = Stage.PROMOTED if state.startswith(("reconf_", "update_config")) else Stage.FAILING_OVER
        report = cls(
            epoch=int(master.get("config-epoch", 0)),
            stage=stage,
            endpoint=_endpoint(master),
            is_down=bool(_flags(master) & {"s_down", "o_down"}),
            replicas=int(master.get("num-slaves", 0)) - _count_aliases(replicas or ()),
            sentinels=int(master.get("num-other-sentinels", 0)) + 1,
            excluded=None if replicas is None else frozenset(map(_endpoint, filter(_is_excluded, replicas))),
            promotable=frozenset(_endpoint(each) for each in replicas or () if not _is_excluded(each)),
            reachable=frozenset(_endpoint(each) for each in replicas or () if not _is_down(each)),
        )
        if stage is Stage.PROMOTED and address:
            # A dead replica prolongs this stage. A user who may not ask for the new master waits for its end.
            return report._replace(stage=Stage.SETTLED, endpoint=address, is_down=False)
        return report


def _endpoint(server: Fields) -> Endpoint:
    return Endpoint(server["ip"], int(server["port"]))


def _flags(server: Fields) -> set[str]:
    return set(server["flags"].split(","))


def _is_down(replica: Fields) -> bool:
    flags = _flags(replica)
    # A promotion also disconnects the Sentinels for a moment.
    is_gone = "disconnected" in flags and int(replica.get("last-ok-ping-reply", 0)) > UNREACHABLE_MILLISECONDS
    return is_gone or "s_down" in flags


def _is_excluded(replica: Fields) -> bool:
    return "promoted" not in _flags(replica) and (_is_down(replica) or replica.get("slave-priority") == "0")


def _count_aliases(replicas: Iterable[Fields]) -> int:
    """Count the entries that repeat a promotable replica under another address."""
    run_ids = [each["runid"] for each in replicas if each.get("runid") and not _is_excluded(each)]
    return len(run_ids) - len(set(run_ids))


def latest(reports: Sequence[MasterReport]) -> MasterReport | None:
    """Return the most advanced report. Among equals, prefer the master that most Sentinels can reach."""
    votes = Counter(each.endpoint for each in reports if not each.is_down)
    if 2 * max(votes.values(), default=0) > len(reports):
        # A Sentinel that is left from an earlier deployment can have a higher epoch, and a master that is gone.
        reports = [each for each in reports if votes[each.endpoint]]
    return max(reports, key=lambda each: (each.epoch, votes[each.endpoint], each.stage, not each.is_down), default=None)


def without_outdated(reports: Iterable[MasterReport], known: MasterReport | None) -> list[MasterReport]:
    """Leave out the Sentinels that have not heard yet of the failover that led to the `known` master."""
    return [each for each in reports if not known or each.epoch >= known.epoch or each.endpoint == known.endpoint]


def usable_master(reports: Sequence[MasterReport], problems: Mapping[Endpoint, str]) -> MasterReport:
    """Return the report of the master to connect to. `problems` says what is wrong at each Sentinel, if anything.

    A working master stays usable until a replica is promoted, because a failover can stall for minutes. Raises
    `FailoverError` from then on, and `SpillUnavailableError` if there is no master.
    """
    report = latest(reports)
    # Valkey also reports a working master as down at the start of a planned failover.
    if report and (report.stage is Stage.PROMOTED or (report.stage is Stage.FAILING_OVER and report.is_down)):
        raise FailoverError(REPLACING.format(report.endpoint))
    if report is None or report.is_down:
        details = "; ".join(f"{sentinel}: {problem}" for sentinel, problem in problems.items() if problem)
        raise SpillUnavailableError(f"no Sentinel reports an available master: {details}")
    return report
