"""Guards the confirmed writes of a Sentinel deployment against a planned failover.

After a replica's promotion, the old master accepts writes for about ten seconds, and then discards them. A write that
every promotable replica has is safe, and is confirmed in any state but the last. While such a replica lacks confirmed
writes, the service warns. The state decides what happens to a write that such a replica lacks:

| State        | When                                                   | The write is                               |
|--------------|--------------------------------------------------------|--------------------------------------------|
| STEADY       | No Sentinel reports a failover                         | Confirmed                                  |
| UNCERTAIN    | A replica has just left, and a Sentinel is not heard   | Held; STEADY follows after SPREAD_SECONDS  |
| FAILING_OVER | A Sentinel reports a failover, or did before a silence | Held; ENDED follows after HOLD_SECONDS     |
| ENDED        | There is another master, or the session has ended      | Failed; its service repeats it             |
"""

import asyncio
import math
import time
from collections import deque
from collections.abc import Callable, Collection, Sequence
from contextlib import suppress
from enum import Enum, auto
from typing import NoReturn

from redis.exceptions import ResponseError

from forebay.spill.errors import SpillUnavailableError
from forebay.spill.redis.address import Endpoint
from forebay.spill.redis.connection import Send
from forebay.spill.redis.replicas import Replica, Replication, ReplicaWait
from forebay.spill.redis.replies import Reply
from forebay.spill.redis.scripts import Command
from forebay.spill.redis.sentinel_reports import REPLACING, MasterReport, Stage, latest
from forebay.spill.redis.sentinels import Sentinels

TIMED_SURVEYS = 50
"""Number of recent surveys whose minimum duration is the Sentinels' round trip. A busy service inflates the mean."""
REPORT_SECONDS = 0.04
"""Time for which a report is used. A Sentinel shows a failover for two ticks of at least 50 ms before it promotes."""
SPREAD_SECONDS = 3.0
"""Time in which the news of a promotion reaches the Sentinels that did not lead it."""
HOLD_SECONDS = 10.0
"""Time after which a held write is reported as an outage."""
WATCH_SECONDS = 1.0


class State(Enum):
    """See the module's table."""

    STEADY = auto()
    UNCERTAIN = auto()
    FAILING_OVER = auto()
    ENDED = auto()


class ReplicatedWriteGuard:
    """Guards the writes of one session. Its coroutines raise `SpillUnavailableError`."""

    def __init__(
        self, sentinels: Sentinels, master: Endpoint, read: Send, end: Callable[[SpillUnavailableError], None]
    ) -> None:
        """`read` sends unguarded commands to the master, and `end` ends the session."""
        self._sentinels = sentinels
        self._master = master
        self._read = read
        self._end = end
        self._state = State.STEADY
        self._end_reason = ""
        self._wait = ReplicaWait()
        self._replication = Replication()
        self._reports: list[MasterReport] = []
        """The last reports about this master. They outlast a silence of all Sentinels."""
        self._heard = 0
        """Number of Sentinels that answered the last survey."""
        self._replica_left_at = -math.inf
        self._steady_until = -math.inf
        self._survey_seconds: deque[float] = deque(maxlen=TIMED_SURVEYS)
        self._asking = asyncio.Lock()
        self._watching: asyncio.Task[None] | None = None

    @property
    def risk(self) -> str:
        """Why a planned failover could lose confirmed writes at present, with the remedy; or ""."""
        if not self._wait.is_permitted:
            return "the Redis user may not run WAIT: grant it +wait"
        if not self._heard:
            return f"no Sentinel answers and knows the master {self._master}: restore the Sentinels"
        excluded = {replica for each in self._reports for replica in each.excluded or ()}
        if not self._could_promote_another(self._wait.holders(self._replication, excluded)):
            return ""
        if any(each.excluded is None for each in self._reports):
            return (
                f"a replica of {self._master} lags or is gone, and the service cannot check whether a Sentinel could "
                "promote it: grant the Sentinels' user +sentinel|replicas, let the replica catch up, "
                "or run SENTINEL RESET on each Sentinel if it is gone"
            )
        problem = f"a replica of {self._master} lags, is being synchronized or is cut off"
        return f"{problem}, and a Sentinel could promote it: let it catch up, or stop it"

    async def open(self) -> None:
        """Learn of the replicas, and keep watching them and the Sentinels."""
        await self._refresh()
        if self._state is State.FAILING_OVER and self._could_promote_another(self._replication.responsive):
            self._fail(REPLACING.format(self._master))  # Every write would be held.
        self._watching = asyncio.create_task(self._watch())

    async def close(self, reason: str) -> None:
        """Stop watching, and fail the writes that are held with `reason`."""
        self._state, self._end_reason = State.ENDED, self._end_reason or reason
        if self._watching:
            self._watching.cancel()
            await asyncio.wait([self._watching])

    async def run(self, send: Send, commands: Sequence[Command]) -> list[Reply]:
        """Send commands that write, and return their replies once they may be confirmed."""
        awaited = self._wait.awaited
        online = self._replication.having()
        try:
            replies, copies = await self._wait.send(send, commands, len(online))
        except ResponseError as error:
            self._sentinels.note_failover()
            self._fail(f"Redis rejected WAIT: {error}")
        # Even a replica that is down counts here, because it can return and be promoted between two surveys.
        known = max([len(self._replication.replicas), *(each.replicas for each in self._reports)])
        if copies < awaited:
            await self._skip_replicas(copies)
        elif copies < known:
            await self._update_state()
        if self._state is not State.STEADY:
            await self._hold(copies, online)
        return replies

    async def _skip_replicas(self, copies: int) -> None:
        """Go on with fewer replicas, after asking every Sentinel whether one was promoted."""
        await self._read_replication()
        async with self._asking:
            if len(self._replication.having()) < self._wait.awaited:
                self._replica_left_at = time.monotonic()
            await self._survey(include_silent=True)
            self._wait.reduce(copies)

    async def _hold(self, copies: int, online: Collection[Replica]) -> None:
        """Wait until every promotable replica has a write that `copies` of `online` have, or the state is STEADY."""
        deadline = time.monotonic() + HOLD_SECONDS
        await self._read_replication()
        # A replica that has reconnected shows the offset 0 until its next report, so it counts as one that has left.
        offsets = {each.endpoint: each.offset for each in self._replication.replicas}
        left = [each for each in online if offsets.get(each.endpoint, -1) < each.offset]
        offset = self._replication.acknowledged_by(copies - len(left))
        while self._could_promote_another(self._replication.having(offset)):
            if self._state is State.FAILING_OVER:
                self._sentinels.note_failover()
                if time.monotonic() > deadline:
                    self._fail(REPLACING.format(self._master))
            await asyncio.sleep(REPORT_SECONDS)
            await self._update_state()
            if self._state is State.STEADY:
                return
            await self._read_replication()

    def _could_promote_another(self, holders: Collection[Replica]) -> bool:
        return any(self._replication.could_promote_another(each, holders) for each in self._reports)

    async def _update_state(self) -> None:
        now = time.monotonic()
        if self._state is State.STEADY and now < self._steady_until:
            return
        async with self._asking:
            if self._state is not State.STEADY or now >= self._steady_until:
                await self._survey(include_silent=False)

    async def _survey(self, *, include_silent: bool) -> None:
        self._raise_if_ended()
        asked_at = time.monotonic()
        reports = await self._sentinels.survey(include_silent=include_silent)
        self._survey_seconds.append(time.monotonic() - asked_at)
        self._raise_if_ended()
        report = latest(reports)
        if report and report.endpoint != self._master:
            self._sentinels.note_failover()
            self._fail(f"the Sentinels have replaced the master {self._master} with {report.endpoint}")
        own = [each for each in reports if each.endpoint == self._master]
        self._reports, self._heard = own or self._reports, len(own)
        self._state = self._next_state(report)
        # A distant Sentinel's report must not expire on its way, or each write would wait for another.
        self._steady_until = asked_at + min(self._survey_seconds) + REPORT_SECONDS

    def _next_state(self, report: MasterReport | None) -> State:
        if report is None:
            return State.FAILING_OVER if self._state is State.FAILING_OVER else State.STEADY
        if report.stage is not Stage.SETTLED:
            return State.FAILING_OVER
        # The master cannot tell a promoted replica from a dead one.
        is_one_unheard = any(each.sentinels > self._heard for each in self._reports)
        if is_one_unheard and time.monotonic() < self._replica_left_at + SPREAD_SECONDS:
            return State.UNCERTAIN
        return State.STEADY

    async def _watch(self) -> None:
        with suppress(SpillUnavailableError):  # The session has ended.
            while True:
                await asyncio.sleep(WATCH_SECONDS)
                await self._refresh()

    async def _refresh(self) -> None:
        await self._read_replication()
        await self._wait.resume(self._read, self._replication)
        await self._update_state()

    async def _read_replication(self) -> None:
        (reply,) = await self._read([("INFO", "replication")])
        self._replication = Replication.parse(reply)

    def _raise_if_ended(self) -> None:
        if self._state is State.ENDED:
            raise SpillUnavailableError(self._end_reason)

    def _fail(self, reason: str) -> NoReturn:
        self._state, self._end_reason = State.ENDED, reason
        error = SpillUnavailableError(reason)
        self._end(error)
        raise error
