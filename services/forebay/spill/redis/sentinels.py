"""Asks all Sentinels of a URL about their master. It stops waiting for a Sentinel that does not answer."""

import asyncio
import math
import time
from contextlib import suppress
from typing import Any

from redis.asyncio import Redis
from redis.asyncio.retry import Retry
from redis.backoff import NoBackoff
from redis.exceptions import RedisError, ResponseError

from forebay.runtime.tasks import finished
from forebay.spill.redis.address import Address, Endpoint
from forebay.spill.redis.connection import sentinel_arguments
from forebay.spill.redis.sentinel_reports import ANSWER_SECONDS, MasterReport, Stage, describe_problem, usable_master
from forebay.spill.redis.tcp import TcpConnection, TlsConnection
from forebay.spill.settings import SpillSettings

RELOAD_SECONDS = 5.0
"""Time after a failover in which a service connects to the new master and loads its backlogs."""

Question = asyncio.Task[MasterReport | None]


class Sentinels:
    """The Sentinels of one client."""

    def __init__(self, address: Address, settings: SpillSettings) -> None:
        self.address = address
        """Its credentials apply to the next connection."""
        self.epoch = 0
        """The configuration epoch in which the current master was last reported."""
        self._links = [_SentinelLink(endpoint, settings) for endpoint in address.endpoints]
        self._failover_seen_at = -math.inf

    @property
    def failing_over(self) -> bool:
        """Whether a master that still worked is being replaced, or just was."""
        return time.monotonic() - self._failover_seen_at < RELOAD_SECONDS

    def note_failover(self) -> None:
        """Record that a failover holds writes."""
        self._failover_seen_at = time.monotonic()

    async def survey(self, *, include_silent: bool) -> list[MasterReport]:
        """Return the reports that arrive in time. Silent Sentinels are awaited only with `include_silent`."""
        questions = {link: link.ask(self.address) for link in self._links if include_silent or link.is_due}
        awaited = {link: question for link, question in questions.items() if include_silent or not link.is_silent}
        if awaited:
            await asyncio.wait(awaited.values(), timeout=ANSWER_SECONDS)
        for link, question in awaited.items():
            if not question.done():
                link.is_silent = True
        return _reports(list(awaited.values()))

    async def find_master(self) -> Endpoint:
        """Return the master. Raises `SpillUnavailableError` if there is none, and `FailoverError` during a failover."""
        questions = [link.ask(self.address) for link in self._links]
        _, pending = await asyncio.wait(questions, timeout=ANSWER_SECONDS)
        while pending and all(report.is_down for report in _reports(questions)):
            _, pending = await asyncio.wait(pending, return_when=asyncio.FIRST_COMPLETED)
        report = usable_master(_reports(questions), {link.endpoint: link.problem for link in self._links})
        self.epoch = report.epoch
        return report.endpoint

    async def close(self) -> None:
        """Close all connections."""
        await finished(asyncio.gather(*(link.close() for link in self._links)))


def _reports(questions: list[Question]) -> list[MasterReport]:
    answers = [each.result() for each in questions if each.done() and not each.cancelled()]
    return [each for each in answers if each]


class _SentinelLink:
    """The connection to one Sentinel, with at most one open question."""

    def __init__(self, endpoint: Endpoint, settings: SpillSettings) -> None:
        self.endpoint = endpoint
        self.is_silent = False
        self.problem = ""
        self._settings = settings
        self._client: Redis | None = None
        self._question: Question | None = None
        self._asked_at = -math.inf

    @property
    def is_due(self) -> bool:
        return not self.is_silent or time.monotonic() - self._asked_at >= ANSWER_SECONDS

    def ask(self, address: Address) -> Question:
        if self._question is None or self._question.done():
            self._asked_at = time.monotonic()
            self._question = asyncio.create_task(self._ask(address))
        return self._question

    async def close(self) -> None:
        if self._question:
            self._question.cancel()
            await asyncio.wait([self._question])
        await self._disconnect()

    async def _ask(self, address: Address) -> MasterReport | None:
        self.problem = ""
        report = await self._try(self._client, address.service) if self._client else None
        for arguments in sentinel_arguments(address, self._settings.tls, self._settings.connect_timeout):
            if self._client is None and (arguments["host"], arguments["port"]) == self.endpoint:
                self._client = _new_client(arguments)
                report = await self._try(self._client, address.service)
        self.is_silent = report is None or time.monotonic() - self._asked_at > ANSWER_SECONDS
        return report

    async def _try(self, client: Redis, service: str) -> MasterReport | None:
        """Return the Sentinel's report, if it has one. After an error, disconnect."""
        seconds = 2 * self._settings.connect_timeout  # to connect, and to answer
        try:
            async with asyncio.timeout(seconds):
                report = await _read_report(client, service)
        except (RedisError, OSError) as error:
            self.problem = self.problem or str(error) or f"no answer within {seconds:g} s"
            await self._disconnect()
            return None
        self.problem = describe_problem(report, service)
        return report

    async def _disconnect(self) -> None:
        client, self._client = self._client, None
        if client:
            with suppress(RedisError, OSError):
                await finished(client.aclose())


def _new_client(arguments: dict[str, Any]) -> Redis:
    # With `socket_timeout`, redis-py can lose a cancellation on Python 3.11.
    # See https://github.com/python/cpython/issues/86296.
    client = Redis(retry=Retry(NoBackoff(), 0), **arguments | {"socket_timeout": None})
    client.connection_pool.connection_class = TlsConnection if arguments.get("ssl") else TcpConnection
    return client


async def _read_report(client: Redis, service: str) -> MasterReport | None:
    masters: Any = await client.sentinel_masters()
    if service not in masters:
        return None
    report = MasterReport.parse(masters[service])
    if report.stage is Stage.PROMOTED:
        with suppress(ResponseError):
            command = ("SENTINEL", "GET-MASTER-ADDR-BY-NAME", service)
            found = await client.execute_command(*command)  # type: ignore[no-untyped-call]
            return report.with_promoted(found)
    return report
