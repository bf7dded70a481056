"""Asks all Sentinels of a URL about their master, for a blocking client.

It asks one after another and starts no thread, so a client can be forked, dropped, or closed while Python exits.
"""

import time
from collections.abc import Sequence
from contextlib import suppress
from typing import Any

from redis import Redis
from redis.backoff import NoBackoff
from redis.exceptions import AuthenticationError, RedisError, ResponseError
from redis.retry import Retry

from forebay.spill.redis.address import Address, Endpoint
from forebay.spill.redis.connection import sentinel_arguments
from forebay.spill.redis.sentinel_reports import (
    ANSWER_SECONDS,
    FailoverError,
    MasterReport,
    Stage,
    describe_problem,
    latest,
    usable_master,
)
from forebay.spill.settings import TlsFiles

POLL_SECONDS = 0.1
SKIP_SECONDS = 60.0
"""Time for which a silent Sentinel is asked only if no other reports a master."""

_silent_until: dict[Endpoint, float] = {}
"""Shared by the clients of a process, because a job opens one for each task."""


class BlockingSentinels:
    """The Sentinels of one client."""

    def __init__(self, address: Address, tls: TlsFiles, connect_timeout: float) -> None:
        logins = sentinel_arguments(address, tls, connect_timeout)
        self._links = [_SentinelLink(endpoint, address.service, logins) for endpoint in address.endpoints]
        self._epoch = 0
        self._waiting_since: float | None = None
        """When the present failover was first awaited. Later commands must not wait for the whole time again."""

    def find_master(self, timeout: float) -> Endpoint:
        """Return the master, after waiting up to `timeout` seconds for a failover. Raises `SpillUnavailableError`."""
        while True:
            try:
                report = self._find_master()
            except FailoverError as error:
                self._waiting_since = self._waiting_since or time.monotonic()
                if time.monotonic() >= self._waiting_since + timeout:
                    raise FailoverError(f"{error}, and have not finished within {timeout:g} s") from None
                time.sleep(POLL_SECONDS)
            else:
                self._waiting_since = None
                self._epoch = report.epoch
                return report.endpoint

    def has_failover_begun(self) -> bool:
        """Return whether a Sentinel reports a failover since the master was last found."""
        report = latest(_ask([link for link in self._links if not link.is_silent]))
        return report is not None and (report.epoch, report.stage) > (self._epoch, Stage.SETTLED)

    def close(self) -> None:
        """Close all connections. The next question reconnects."""
        for link in self._links:
            link.close()

    def _find_master(self) -> MasterReport:
        silent = [link for link in self._links if link.is_silent]
        reports = _ask([link for link in self._links if link not in silent])
        if all(report.is_down for report in reports):
            reports += _ask(silent)
        return usable_master(reports, {link.endpoint: link.problem for link in self._links})


class _SentinelLink:
    """The connection to one Sentinel."""

    def __init__(self, endpoint: Endpoint, service: str, logins: Sequence[dict[str, Any]]) -> None:
        self.endpoint = endpoint
        self.problem = ""
        self._service = service
        own = [each for each in logins if (each["host"], each["port"]) == endpoint]
        self._clients = [Redis(retry=Retry(NoBackoff(), 0), **arguments) for arguments in own]

    @property
    def is_silent(self) -> bool:
        return time.monotonic() < _silent_until.get(self.endpoint, 0.0)

    def ask(self) -> MasterReport | None:
        asked_at = time.monotonic()
        self.problem = ""
        report = self._try_logins()
        # A late report is worth the wait: without it, the job could miss a failover.
        waited_in_vain = report is None and time.monotonic() - asked_at > ANSWER_SECONDS
        _silent_until[self.endpoint] = time.monotonic() + SKIP_SECONDS if waited_in_vain else 0.0
        return report

    def close(self) -> None:
        for client in self._clients:
            client.close()

    def _try_logins(self) -> MasterReport | None:
        for client in list(self._clients):
            try:
                report = _read_report(client, self._service)
            except (AuthenticationError, ResponseError) as error:
                self.problem = self.problem or str(error)
                continue
            except (RedisError, OSError) as error:
                self.problem = self.problem or str(error)
                return None
            self._clients.remove(client)
            self._clients.insert(0, client)
            self.problem = describe_problem(report, self._service)
            return report
        return None


def _ask(links: Sequence[_SentinelLink]) -> list[MasterReport]:
    return [report for link in links if (report := link.ask())]


def _read_report(client: Redis, service: str) -> MasterReport | None:
    masters: Any = client.sentinel_masters()
    if service not in masters:
        return None
    report = MasterReport.parse(masters[service])
    if report.stage is Stage.PROMOTED:
        with suppress(ResponseError):
            found = client.execute_command("SENTINEL", "GET-MASTER-ADDR-BY-NAME", service)  # type: ignore[no-untyped-call]
            return report.with_promoted(found)
    return report
