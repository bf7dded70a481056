"""Finds the current Redis master for a blocking client, by asking the Sentinels listed in its URL.

The Sentinels are asked one after another, without threads. The client can therefore be used in a process that forks, be
dropped without closing, or be closed while Python exits.
"""

import time
from collections.abc import Sequence
from typing import Any

from redis import Redis
from redis.backoff import NoBackoff
from redis.connection import Connection
from redis.exceptions import ConnectionError as RedisConnectionError
from redis.exceptions import RedisError
from redis.retry import Retry

from forebay.spill.errors import SpillUnavailableError
from forebay.spill.redis.address import Address, Endpoint
from forebay.spill.redis.replies import Reply, parse_info
from forebay.spill.redis.sentinel_link import ANSWER_SECONDS, Login, Questions, SentinelLink
from forebay.spill.redis.sentinel_reports import (
    REPLACING,
    FailoverError,
    MasterReport,
    Stage,
    latest,
    usable_master,
    without_foreign,
    without_outdated,
)
from forebay.spill.settings import TlsFiles

POLL_SECONDS = 0.1
SKIP_SECONDS = 60.0
"""Seconds for which a Sentinel is skipped after a query took longer than `ANSWER_SECONDS` and gave no report.

During that time, it is asked only if no other Sentinel reports an available master.
"""

_silent_until: dict[Endpoint, float] = {}
"""For each unresponsive Sentinel, the monotonic time until which it is skipped.

All clients in the process share this dict, because a job opens a new client for each task.
"""


class BlockingSentinels:
    """Finds the current master by asking the Sentinels of one blocking client."""

    def __init__(self, address: Address, tls: TlsFiles, connect_timeout: float) -> None:
        self._address = address
        self._links = [_BlockingLink(endpoint, tls, connect_timeout) for endpoint in address.endpoints]
        self._master: MasterReport | None = None
        self._waiting_since: float | None = None
        """The monotonic time at which this client began to wait for the current Redis failover, or None.

        The timeout of every command counts from this time, so that successive commands do not each wait for the full
        timeout.
        """

    def connect(self, timeout: float, options: dict[str, Any]) -> Redis:
        """Return a client of the master with these redis-py `options`.

        It waits up to `timeout` seconds for a failover, or for the Sentinels to notice a restart. Raises
        `SpillUnavailableError`, or an error of redis-py.
        """
        while True:
            try:
                self._master = self._find_master()
                client = _connect(self._master, options)
            except (FailoverError, _WrongServerError) as error:
                self._waiting_since = self._waiting_since or time.monotonic()
                if time.monotonic() >= self._waiting_since + timeout:
                    if isinstance(error, _WrongServerError):
                        raise
                    raise FailoverError(f"{error}, and have not finished within {timeout:g} s") from None
                time.sleep(POLL_SECONDS)
            else:
                self._waiting_since = None
                return client

    def has_failover_begun(self) -> bool:
        """Return whether a Sentinel reports a failover since the master was last found."""
        reports = self._ask([link for link in self._links if not link.is_silent])
        report = latest(without_outdated(self._own(reports), self._master))
        if report is None or self._master is None:
            return False
        return (report.stage, report.endpoint) != (Stage.SETTLED, self._master.endpoint)

    def close(self) -> None:
        """Close all connections. The next query reconnects."""
        for link in self._links:
            link.close()

    def _find_master(self) -> MasterReport:
        silent = [link for link in self._links if link.is_silent]
        reports = self._ask([link for link in self._links if link not in silent])
        if all(report.is_down for report in self._own(reports)):
            reports += self._ask(silent)
        report = usable_master(reports, self._master, {link.endpoint: link.problem for link in self._links})
        if report.stage is not Stage.SETTLED:  # A job does not learn which replicas have its writes.
            raise FailoverError(REPLACING.format(report.endpoint))
        return report

    def _own(self, reports: Sequence[MasterReport]) -> list[MasterReport]:
        return without_foreign(reports, self._master, len(self._links))

    def _ask(self, links: Sequence[_BlockingLink]) -> list[MasterReport]:
        return [report for link in links if (report := link.ask(self._address))]


class _WrongServerError(RedisConnectionError):
    """The address leads to another process than the master. redis-py must see this as a failure to connect."""


def _connect(master: MasterReport, options: dict[str, Any]) -> Redis:
    def check(connection: Connection) -> None:
        connection.on_connect()  # type: ignore[no-untyped-call]
        connection.send_command("INFO", "server")  # type: ignore[no-untyped-call]
        try:
            master.check(parse_info(connection.read_response()).get("run_id", ""))
        except SpillUnavailableError as error:
            raise _WrongServerError(str(error)) from None

    # The caller repeats a command itself, after it has asked for the master again.
    options = options | {"redis_connect_func": check, "retry": Retry(NoBackoff(), 0)}
    client = Redis(*master.endpoint, **options)
    client.connection_pool.release(client.connection_pool.get_connection())
    return client


class _BlockingLink(SentinelLink):
    """The connection to one Sentinel."""

    _client: Redis | None = None

    @property
    def is_silent(self) -> bool:
        return time.monotonic() < _silent_until.get(self.endpoint, 0.0)

    def ask(self, address: Address) -> MasterReport | None:
        asked_at = time.monotonic()
        report = None
        logins, questions = self._begin(address)
        for login in logins:
            try:
                report = self._answered(login, address.service, questions, self._send(login, questions))
                break
            except (RedisError, OSError) as error:
                self.close()
                if not self._failed(error):
                    break
        # A late report is worth the wait: without it, the job could miss a failover.
        waited_in_vain = report is None and time.monotonic() - asked_at > ANSWER_SECONDS
        _silent_until[self.endpoint] = time.monotonic() + SKIP_SECONDS if waited_in_vain else 0.0
        return report

    def close(self) -> None:
        client, self._client = self._client, None
        if client:
            client.close()

    def _send(self, login: Login, questions: Questions) -> list[Reply]:
        self._client = self._client or Redis(retry=Retry(NoBackoff(), 0), **login)
        pipeline = self._client.pipeline(transaction=False)
        for question in questions:
            pipeline.execute_command(*question)  # type: ignore[no-untyped-call]
        return pipeline.execute(raise_on_error=False)
