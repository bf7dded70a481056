"""Asks all Sentinels of a URL about their master. It stops waiting for a Sentinel that does not answer."""

import asyncio
import math
import time
from contextlib import suppress

from redis.asyncio import Redis
from redis.asyncio.retry import Retry
from redis.backoff import NoBackoff
from redis.exceptions import RedisError

from forebay.runtime.tasks import finished
from forebay.spill.redis.address import Address, Endpoint
from forebay.spill.redis.replies import Reply
from forebay.spill.redis.sentinel_link import ANSWER_SECONDS, Login, Questions, SentinelLink
from forebay.spill.redis.sentinel_reports import MasterReport, latest, usable_master, without_foreign, without_outdated
from forebay.spill.redis.tcp import TcpConnection, TlsConnection
from forebay.spill.settings import SpillSettings

RELOAD_SECONDS = 5.0
"""Seconds for which a failover is still reported as in progress after it was last observed.

The service needs this time to connect to the new master and load its backlogs.
"""

Question = asyncio.Task[MasterReport | None]


class Sentinels:
    """Finds and follows the current master by asking the Sentinels of one client."""

    def __init__(self, address: Address, settings: SpillSettings) -> None:
        self.address = address
        """The parsed URL. Its credentials apply to the next connection."""
        self.most_replicas = 0
        """The highest number of live replicas that the Redis master has had at once.

        It is stored here so that it survives reconnections. It decreases when the Sentinels list fewer replicas, as
        after SENTINEL RESET.
        """
        self._master: MasterReport | None = None
        """The latest Sentinel report on the Redis master that this client has trusted.

        It is used to recognize outdated reports from other Sentinels.
        """
        self._links = [_AsyncLink(endpoint, settings) for endpoint in address.endpoints]
        self._failover_seen_at = -math.inf

    @property
    def failing_over(self) -> bool:
        """Whether this client has seen a failover delay writes or replace the master in the last few seconds."""
        return time.monotonic() - self._failover_seen_at < RELOAD_SECONDS

    def note_failover(self) -> None:
        """Record that a failover is delaying writes."""
        self._failover_seen_at = time.monotonic()

    async def survey(self, *, include_silent: bool) -> list[MasterReport]:
        """Ask the Sentinels about the Redis master, and return the up-to-date answers that arrive in time.

        Sentinels that failed to answer earlier are waited for only with `include_silent`.
        """
        questions = {link: link.ask(self.address) for link in self._links if include_silent or link.is_due}
        awaited = {link: question for link, question in questions.items() if include_silent or not link.is_silent}
        if awaited:
            await asyncio.wait(awaited.values(), timeout=ANSWER_SECONDS)
        for link, question in awaited.items():
            if not question.done():
                link.is_silent = True
        reports = without_outdated(self._own_reports(list(awaited.values())), self._master)
        self._master = latest(reports) or self._master
        return reports

    async def find_master(self) -> Endpoint:
        """Return the master. Raises `SpillUnavailableError` if there is none."""
        questions = [link.ask(self.address) for link in self._links]
        _, pending = await asyncio.wait(questions, timeout=ANSWER_SECONDS)
        while pending and all(report.is_down for report in self._own_reports(questions)):
            _, pending = await asyncio.wait(pending, return_when=asyncio.FIRST_COMPLETED)
        problems = {link.endpoint: link.problem for link in self._links}
        self._master = usable_master(_reports(questions), self._master, problems)
        return self._master.endpoint

    def check(self, run_id: str) -> None:
        """Raise `SpillUnavailableError` if a server is not the master that `find_master` has found."""
        if self._master:
            self._master.check(run_id)

    async def close(self) -> None:
        """Close all connections."""
        await finished(asyncio.gather(*(link.close() for link in self._links)))

    def _own_reports(self, questions: list[Question]) -> list[MasterReport]:
        return without_foreign(_reports(questions), self._master, len(self._links))


def _reports(questions: list[Question]) -> list[MasterReport]:
    answers = [question.result() for question in questions if question.done() and not question.cancelled()]
    return [answer for answer in answers if answer]


class _AsyncLink(SentinelLink):
    """The connection to one Sentinel, with at most one query in progress."""

    def __init__(self, endpoint: Endpoint, settings: SpillSettings) -> None:
        super().__init__(endpoint, settings.tls, settings.connect_timeout)
        self.is_silent = False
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
        report = None
        logins, questions = self._begin(address)
        for login in logins:
            try:
                report = self._answered(login, address.service, questions, await self._send(login, questions))
                break
            except (RedisError, OSError) as error:
                await self._disconnect()
                if not self._failed(error):
                    break
        self.is_silent = report is None or time.monotonic() - self._asked_at > ANSWER_SECONDS
        return report

    async def _send(self, login: Login, questions: Questions) -> list[Reply]:
        self._client = self._client or _new_client(login)
        pipeline = self._client.pipeline(transaction=False)
        for question in questions:
            pipeline.execute_command(*question)
        seconds = 2 * self._connect_timeout  # to connect, and to answer
        try:
            async with asyncio.timeout(seconds):
                return await pipeline.execute(raise_on_error=False)
        except TimeoutError:
            raise TimeoutError(f"no answer within {seconds:g} s") from None

    async def _disconnect(self) -> None:
        client, self._client = self._client, None
        if client:
            with suppress(RedisError, OSError):
                await finished(client.aclose())


def _new_client(arguments: Login) -> Redis:
    options: Login = arguments | {"socket_timeout": None}  # Callers set the timeout.
    client = Redis(retry=Retry(NoBackoff(), 0), **options)
    client.connection_pool.connection_class = TlsConnection if arguments.get("ssl") else TcpConnection
    return client
