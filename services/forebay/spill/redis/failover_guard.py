"""Confirms a write to a Sentinel deployment only if a planned failover cannot discard it.

After a replica's promotion, the old master accepts writes for about ten seconds, and then discards them.

- A write that every replica has acknowledged (WAIT) is safe, whichever of them is promoted.
- Otherwise the Sentinels decide, because the master cannot tell a promoted replica from a dead one. The write is held
  during a failover, and fails once there is a new master, to which its service repeats it.
- A replica that misses a WAIT, or slows every write, is not awaited for a while. Silent Sentinels hold nothing.
"""

import asyncio
import math
import time
from collections import deque
from collections.abc import Awaitable, Callable, Mapping, Sequence
from contextlib import suppress
from typing import NamedTuple, NoReturn

from redis.exceptions import NoPermissionError, ResponseError

from forebay.spill.errors import SpillUnavailableError
from forebay.spill.redis.address import Endpoint
from forebay.spill.redis.replies import Reply, parse_info
from forebay.spill.redis.scripts import Command
from forebay.spill.redis.sentinel_reports import MasterReport, Stage, latest
from forebay.spill.redis.sentinels import Sentinels

WAIT_MILLISECONDS = 250
SLOW_SECONDS = 0.025
SLOW_SHARE = 0.8
"""A WAIT is slow if it takes that long, and that share of its write's time."""
PATIENCE_SECONDS = 3.0
"""Time spent in slow WAITs before a replica is skipped. A busy moment must not make writes unsafe.

A quick WAIT takes back only a little of it, because even a slow replica does not delay a script that changes nothing.
"""
TIMED_SURVEYS = 50
"""Number of recent surveys whose minimum duration is the Sentinels' round trip. A busy service inflates the mean."""
RETRY_SECONDS = 5.0
"""Time after which a slow replica is awaited again, and a denied WAIT is tried again."""
REPORT_SECONDS = 0.04
"""Time for which a report is used. A Sentinel shows a failover for two ticks of at least 50 ms before it promotes."""
SPREAD_SECONDS = 3.0
"""Time in which the news of a promotion reaches the Sentinels that did not lead it."""
HOLD_SECONDS = 10.0
"""Time after which a failover is reported as an outage."""
WATCH_SECONDS = 1.0

Send = Callable[[Sequence[Command]], Awaitable[list[Reply]]]


class Replicas(NamedTuple):
    """The numbers of a master's replicas."""

    online: int = 0
    responsive: int = 0

    @classmethod
    def parse(cls, info: Mapping[str, str]) -> "Replicas":
        """Read the section `replication` of INFO."""
        lines = [set(value.split(",")) for name, value in info.items() if name.removeprefix("slave").isdecimal()]
        online = [fields for fields in lines if "state=online" in fields]
        # An idle replica reports once a second.
        responsive = [fields for fields in online if fields & {"lag=0", "lag=1"}]
        return cls(len(online), len(responsive))


class FailoverGuard:
    """Guards the writes of one session. Its coroutines raise `SpillUnavailableError`."""

    def __init__(
        self, sentinels: Sentinels, master: Endpoint, read: Send, end: Callable[[SpillUnavailableError], None]
    ) -> None:
        """`read` sends unguarded commands to the master, and `end` ends the session."""
        self._sentinels = sentinels
        self._master = master
        self._read = read
        self._end = end
        self._may_wait = False
        self._replicas = Replicas()
        self._awaited = 0
        """Number of replicas that a write waits for."""
        self._candidates = 0
        """Number of replicas that the Sentinels know, and might promote."""
        self._reports: list[MasterReport] = []
        self._was_slow = False
        self._slowed_seconds = 0.0
        self._survey_seconds: deque[float] = deque(maxlen=TIMED_SURVEYS)
        self._retry_at = -math.inf
        self._cleared_until = -math.inf
        self._asking = asyncio.Lock()
        self._watching: asyncio.Task[None] | None = None
        self._failure = ""

    @property
    def risk(self) -> str:
        """Why a planned failover could lose confirmed writes at present, with the remedy; or ""."""
        if not self._may_wait:
            return "the Redis user may not run WAIT: grant it +wait"
        if not self._reports:
            return "no Sentinel answers: restore the Sentinels"
        if self._awaited < self._replicas.online:
            return f"a replica of {self._master} lags too much to wait for: let it catch up, or stop it"
        return ""

    async def open(self) -> None:
        """Learn of the replicas, and keep watching them and the Sentinels."""
        await self._refresh()
        self._watching = asyncio.create_task(self._watch())

    async def close(self, reason: str) -> None:
        """Stop watching, and fail the writes that are held with `reason`."""
        self._failure = self._failure or reason
        if self._watching:
            self._watching.cancel()
            await asyncio.wait([self._watching])

    async def run(self, send: Send, commands: Sequence[Command]) -> list[Reply]:
        """Send commands that write, and return their replies once they are safe."""
        awaited = self._awaited
        copies = 0
        is_slow = False
        if awaited:
            (*replies, answer), is_slow = await self._send_and_wait(send, commands, awaited)
            copies = self._count_copies(answer)
        else:
            replies = await send(commands)
        if copies < awaited:
            await self._handle_shortfall(copies)
        elif is_slow and self._slowed_seconds >= PATIENCE_SECONDS:
            await self._handle_shortfall(awaited - 1)
        elif copies < max(self._candidates, self._replicas.online):
            await self._check_master()
        return replies

    async def _send_and_wait(self, send: Send, commands: Sequence[Command], replicas: int) -> tuple[list[Reply], bool]:
        """Return the replies, followed by that to WAIT, and whether the WAIT was slow."""
        wait = ("WAIT", replicas, WAIT_MILLISECONDS)
        began = time.monotonic()
        waited = 0.0
        if self._was_slow or self._slowed_seconds:
            # Only the master's clock tells a slow replica from a slow network or a busy service.
            *replies, before, answer, after = await send([*commands, ("TIME",), wait, ("TIME",)])
            waited = _seconds_between(before, after)
        else:
            *replies, answer = await send([*commands, wait])
        elapsed = time.monotonic() - began
        self._was_slow = elapsed > SLOW_SECONDS
        is_slow_wait = waited > max(SLOW_SECONDS, SLOW_SHARE * elapsed)
        if is_slow_wait:
            self._slowed_seconds = min(self._slowed_seconds + waited, PATIENCE_SECONDS)
        elif waited <= SLOW_SECONDS and replicas >= self._replicas.online:  # Every replica has been quick.
            self._slowed_seconds = max(self._slowed_seconds - SLOW_SECONDS, 0.0)
        return [*replies, answer], is_slow_wait

    def _count_copies(self, answer: Reply) -> int:
        if isinstance(answer, NoPermissionError):
            self._may_wait = False
            return 0
        if isinstance(answer, ResponseError):
            self._sentinels.note_failover()  # Only a replica rejects it.
            self._fail(f"Redis rejected WAIT: {answer}")
        return int(answer)

    async def _handle_shortfall(self, copies: int) -> None:
        """Go on with fewer replicas, unless one is missing because it was promoted."""
        spread_at = time.monotonic() + SPREAD_SECONDS
        await self._read_replicas()
        async with self._asking:
            await self._hold_during_failover(include_silent=True)
            while self._may_miss_a_promotion and time.monotonic() < spread_at:
                await asyncio.sleep(REPORT_SECONDS)
                await self._hold_during_failover(include_silent=False)
            self._awaited = min(self._awaited, copies)
            self._retry_at = time.monotonic() + RETRY_SECONDS

    @property
    def _may_miss_a_promotion(self) -> bool:
        """Whether a replica has left, and a Sentinel that is silent or not in the URL may have promoted it."""
        has_left = self._replicas.online < self._awaited
        return has_left and any(each.sentinels > len(self._reports) for each in self._reports)

    async def _check_master(self) -> None:
        written_at = time.monotonic()
        if written_at < self._cleared_until:
            return
        async with self._asking:
            if written_at >= self._cleared_until:
                await self._hold_during_failover(include_silent=False)

    async def _hold_during_failover(self, *, include_silent: bool) -> None:
        asked_at = time.monotonic()
        deadline = asked_at + HOLD_SECONDS
        report = await self._ask(include_silent=include_silent)
        self._survey_seconds.append(time.monotonic() - asked_at)
        while report and (report.stage, report.endpoint) != (Stage.SETTLED, self._master):
            self._sentinels.note_failover()
            if report.stage is Stage.SETTLED:
                self._fail(f"the Sentinels have replaced the master {self._master} with {report.endpoint}")
            if time.monotonic() > deadline:
                self._fail(f"the Sentinels are replacing the master {self._master}")
            await asyncio.sleep(REPORT_SECONDS)
            # Silence does not end a failover that is known to have begun.
            report = await self._ask(include_silent=False) or report
        if report:
            self._sentinels.epoch = report.epoch
            self._candidates = max(each.replicas for each in self._reports)
        # A distant Sentinel's report must not expire on its way, or each write would wait for another.
        round_trip = min(self._survey_seconds)
        self._cleared_until = asked_at + round_trip + REPORT_SECONDS

    async def _ask(self, *, include_silent: bool) -> MasterReport | None:
        if self._failure:
            self._fail(self._failure)
        reports = await self._sentinels.survey(include_silent=include_silent)
        # A Sentinel may not have heard yet of the failover that led to this master.
        epoch = self._sentinels.epoch
        self._reports = [each for each in reports if each.epoch >= epoch or each.endpoint == self._master]
        return latest(self._reports)

    async def _watch(self) -> None:
        with suppress(SpillUnavailableError):  # The session has ended.
            while True:
                await asyncio.sleep(WATCH_SECONDS)
                await self._refresh()

    async def _refresh(self) -> None:
        await self._read_replicas()
        if time.monotonic() >= self._retry_at:
            await self._resume_waiting()
        await self._check_master()

    async def _resume_waiting(self) -> None:
        if not self._may_wait:
            (answer,) = await self._read([("WAIT", 0, 1)])
            self._may_wait = not isinstance(answer, ResponseError)
        if self._may_wait:
            self._awaited = max(self._awaited, self._replicas.responsive)
        else:
            self._retry_at = time.monotonic() + RETRY_SECONDS

    async def _read_replicas(self) -> None:
        (reply,) = await self._read([("INFO", "replication")])
        if not isinstance(reply, ResponseError):
            self._replicas = Replicas.parse(parse_info(reply))

    def _fail(self, reason: str) -> NoReturn:
        self._failure = reason
        error = SpillUnavailableError(reason)
        self._end(error)
        raise error


def _seconds_between(before: Reply, after: Reply) -> float:
    """Subtract two replies to TIME."""
    if isinstance(before, ResponseError) or isinstance(after, ResponseError):
        return 0.0
    return int(after[0]) - int(before[0]) + (int(after[1]) - int(before[1])) / 1e6
