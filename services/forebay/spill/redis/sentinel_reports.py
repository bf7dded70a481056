"""What Sentinels report about a master, and which report to believe when they differ."""

from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from enum import IntEnum
from typing import NamedTuple

from forebay.spill.errors import SpillUnavailableError
from forebay.spill.redis.address import Endpoint

UNREACHABLE_MILLISECONDS = 5000
"""Milliseconds without a ping reply after which a disconnected Redis replica counts as unreachable.

A Sentinel does not promote such a replica to master.
"""
REPLACING = "the Sentinels are replacing the master {}"
FOREIGN = "the master {} belongs to another deployment, which is accepted only if most Sentinels of the URL report it"

Fields = Mapping[str, str]


class FailoverError(SpillUnavailableError):
    """The Sentinels are replacing the master."""


class Stage(IntEnum):
    """The stages of a Redis failover, as one Sentinel reports them.

    They are numbered in the order in which they occur within one Sentinel configuration epoch.
    """

    PROMOTED = 0
    """A replica has been promoted, but the Sentinel that leads the failover still lists the old master.

    That Sentinel already reports the new configuration epoch.
    """
    SETTLED = 1
    FAILING_OVER = 2
    """A failover has begun, and no replica has been promoted yet.

    Only the Sentinel that leads the failover reports this stage.
    """


class MasterReport(NamedTuple):
    """What one Sentinel reports about the master and its replicas."""

    epoch: int
    stage: Stage
    endpoint: Endpoint
    is_down: bool = False
    replicas: int = 0
    """Number of replicas, including those that are down."""
    sentinels: int = 1
    excluded: frozenset[Endpoint] | None = None
    """The replicas that the Sentinel would not promote to master.

    It is None if the Sentinel's list of replicas is not available, because the client lacks permission to read it.
    """
    promotable: frozenset[Endpoint] = frozenset()
    reachable: frozenset[Endpoint] = frozenset()
    """The addresses of the replicas that this Sentinel considers up.

    This includes replicas that it would never promote because their priority is 0.
    """
    run_ids: frozenset[str] = frozenset()
    """The ID of the master's process, if it is known. `usable_master` collects those of all Sentinels."""
    servers: frozenset[Endpoint | str] | None = None
    """The addresses and run IDs of the master and its replicas. It is None if the replicas are not available."""

    def check(self, run_id: str) -> None:
        """Raise `SpillUnavailableError` if the client has reached another process than the Sentinels do."""
        if run_id and self.run_ids and run_id not in self.run_ids:
            raise SpillUnavailableError(
                f"the server at {self.endpoint} is not the one that the Sentinels monitor there. They notice a restart "
                "within ten seconds. If this lasts, the address leads to another server: correct its DNS record"
            )

    def is_related(self, other: MasterReport) -> bool:
        """Return whether two reports can be about the same deployment."""
        return self.servers is None or other.servers is None or not self.servers.isdisjoint(other.servers)

    @classmethod
    def parse(cls, master: Fields, replicas: Sequence[Fields] | None, address: Endpoint | None) -> MasterReport:
        """Build a report from a Sentinel's replies.

        `master` is one item of SENTINEL MASTERS. `replicas` and `address` are the replies to SENTINEL REPLICAS and
        SENTINEL GET-MASTER-ADDR-BY-NAME, or None if they are not available.
        """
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
            promotable=frozenset(_endpoint(replica) for replica in replicas or () if not _is_excluded(replica)),
            reachable=frozenset(_endpoint(replica) for replica in replicas or () if not _is_down(replica)),
            run_ids=frozenset({master.get("runid", "")} - {""}),
            servers=None if replicas is None else _names([master, *replicas]),
        )
        if stage is Stage.PROMOTED and address:
            # A dead replica prolongs this stage. A user who may not ask for the new master waits for its end.
            return report._replace(stage=Stage.SETTLED, endpoint=address, is_down=False, run_ids=frozenset())
        return report


def _endpoint(server: Fields) -> Endpoint:
    return Endpoint(server["ip"], int(server["port"]))


def _names(servers: Sequence[Fields]) -> frozenset[Endpoint | str]:
    return frozenset((*map(_endpoint, servers), *(server["runid"] for server in servers if server.get("runid"))))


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
    """Count the duplicates in a Sentinel's list of replicas, ignoring replicas that it would not promote.

    A duplicate is the same Redis process (run ID) listed under another address.
    """
    run_ids = [replica["runid"] for replica in replicas if replica.get("runid") and not _is_excluded(replica)]
    return len(run_ids) - len(set(run_ids))


def latest(reports: Sequence[MasterReport]) -> MasterReport | None:
    """Choose which of the Sentinels' reports about the Redis master to believe, or None if there are none.

    The report with the highest configuration epoch wins. Among equal epochs, the master that most Sentinels can reach
    wins. If a majority can reach one master, reports of a master that no Sentinel can reach are ignored.
    """
    votes = Counter(report.endpoint for report in reports if not report.is_down)
    if 2 * max(votes.values(), default=0) > len(reports):
        # A Sentinel that is left from an earlier deployment can have a higher epoch, and a master that is gone.
        reports = [report for report in reports if votes[report.endpoint]]
    return max(
        reports,
        key=lambda report: (report.epoch, votes[report.endpoint], report.stage, not report.is_down),
        default=None,
    )


def without_foreign(reports: Sequence[MasterReport], known: MasterReport | None, sentinels: int) -> list[MasterReport]:
    """Filter out the reports of another deployment's Sentinels, which have taken over an address in the URL.

    The right deployment is that of more than half of the URL's `sentinels`, if its master is up. Otherwise it is that
    of the last accepted report.
    """
    agreeing = max(([each for each in reports if each.is_related(one)] for one in reports), key=len, default=[])
    if 2 * len(agreeing) > (sentinels if known else len(reports)) and not all(each.is_down for each in agreeing):
        return agreeing
    return [each for each in reports if not known or each.is_related(known)]


def without_outdated(reports: Iterable[MasterReport], known: MasterReport | None) -> list[MasterReport]:
    """Filter out the reports of Sentinels that have missed a failover.

    Such a report names another master than `known`, the last accepted report, and has an older configuration epoch.
    """
    return [seen for seen in reports if not known or seen.epoch >= known.epoch or seen.endpoint == known.endpoint]


def usable_master(
    reports: Sequence[MasterReport], known: MasterReport | None, problems: Mapping[Endpoint, str]
) -> MasterReport:
    """Choose the Redis master to connect to from the Sentinels' reports, and return the chosen report.

    During a failover, a working master is still returned until a replica has been promoted, because a failover can
    stall for minutes before that. Raises `FailoverError` after the promotion, or if the master is down during a
    failover.

    Raises `SpillUnavailableError` if no master is available. Its message includes `problems`, which has the error of
    each Sentinel in the URL, or "". `known` is the last accepted report.
    """
    own = without_foreign(reports, known, len(problems))
    report = latest(own)
    # Valkey also reports a working master as down at the start of a planned failover.
    if report and (report.stage is Stage.PROMOTED or (report.stage is Stage.FAILING_OVER and report.is_down)):
        raise FailoverError(REPLACING.format(report.endpoint))
    if report is None or report.is_down:
        details = [f"{sentinel}: {problem}" for sentinel, problem in problems.items() if problem]
        details += [FOREIGN.format(each.endpoint) for each in reports if each not in own][:1]
        raise SpillUnavailableError(f"no Sentinel reports an available master: {'; '.join(details)}")
    # The Sentinels notice a restart at different times.
    run_ids = [each.run_ids for each in own if each.endpoint == report.endpoint]
    return report._replace(run_ids=frozenset().union(*run_ids))
