"""Prevents a planned Sentinel failover from losing Redis writes that were reported as successful.

After a replica is promoted, the old master keeps accepting writes for about ten seconds, and then discards them. A
write is therefore safe only if every replica that could be promoted has it. A safe write is confirmed to its caller in
every state except ENDED. For any other write, the result depends on the state:

- STEADY: no Sentinel reports a failover. The write is confirmed. The service shows a warning for as long as a replica
  that could be promoted lacks confirmed writes.
- UNCERTAIN: a replica has just disconnected and a Sentinel does not answer, so that Sentinel may have promoted the
  replica. The write is delayed. If no failover is reported within `SPREAD_SECONDS`, the state returns to STEADY.
- FAILING_OVER: a Sentinel reports a failover, or did so before the Sentinels stopped answering. The write is delayed.
  After `HOLD_SECONDS`, the state becomes ENDED.
- ENDED: there is a new master, or the connection to this one has closed. The write fails, and the service repeats it.
"""

import asyncio
import math
import time
from collections import deque
from collections.abc import Callable, Collection, Sequence
from contextlib import suppress
from enum import Enum, auto
from typing import NamedTuple, NoReturn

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
"""Number of recent queries to the Sentinels from which their round-trip time is estimated.

The estimate is the shortest duration, because a busy service would inflate the mean.
"""
REPORT_SECONDS = 0.04
"""Seconds for which a Sentinel's report that no failover is in progress stays valid.

The round-trip time of the query is added to this. A Sentinel reports a failover for at least 100 ms (two of its timer
ticks) before it promotes a replica, so this time must be shorter than that.
"""
SPREAD_SECONDS = 3.0
"""Seconds allowed for all Sentinels to learn that the one leading a failover has promoted a replica."""
HOLD_SECONDS = 10.0
"""Maximum seconds that a write's confirmation is delayed during a Redis failover.

After that, the write fails as it would in an outage.
"""
WATCH_SECONDS = 1.0


class State(Enum):
    """The state of a possible Redis failover, as far as the Sentinels have reported it.

    It decides whether a write that a replica lacks is confirmed, delayed or failed; see the module docstring.
    """

    STEADY = auto()
    UNCERTAIN = auto()
    FAILING_OVER = auto()
    ENDED = auto()


class FailoverRisk(NamedTuple):
    """A reason why a planned failover could lose confirmed writes."""

    description: str
    """The cause and its remedy."""
    is_surplus_entry: bool = False
    """Whether the only risk is that a Sentinel counts an extra replica that the Redis master does not have.

    The extra entry may be a backup client or an old address. All actual replicas are up to date.
    """


class ReplicatedWriteGuard:
    """Delays or fails the writes to a Redis master if a Sentinel failover could lose them.

    One guard serves one `RedisSession`. Its async methods can raise `SpillUnavailableError`.
    """

    def __init__(
        self, sentinels: Sentinels, master: Endpoint, read: Send, end: Callable[[SpillUnavailableError], None]
    ) -> None:
        """Create the guard that keeps a Sentinel failover from losing confirmed writes.

        `read` sends commands to the Redis master directly, without this protection. `end` is called with an error to
        close the connections to that master.
        """
        self._sentinels = sentinels
        self._master = master
        self._read = read
        self._end = end
        self._state = State.STEADY
        self._end_reason = ""
        self._wait = ReplicaWait()
        self._replication = Replication()
        self._reports: list[MasterReport] = []
        """The Sentinels' latest reports about this Redis master. They are kept while no Sentinel answers."""
        self._heard = 0
        """Number of Sentinels that reported on this Redis master when they were last asked."""
        self._replica_left_at = -math.inf
        self._steady_until = -math.inf
        self._survey_seconds: deque[float] = deque(maxlen=TIMED_SURVEYS)
        self._asking = asyncio.Lock()
        self._watching: asyncio.Task[None] | None = None

    @property
    def risk(self) -> FailoverRisk | None:
        """The reason that a planned Sentinel failover could currently lose confirmed writes, or None if it is safe."""
        if not self._wait.is_permitted:
            return FailoverRisk("the Redis user may not run WAIT: grant it +wait")
        if not self._heard:
            return FailoverRisk(f"no Sentinel answers and knows the master {self._master}: restore the Sentinels")
        excluded = {replica for report in self._reports for replica in report.excluded or ()}
        replication = self._replication.without_backups()
        holders = [held for held in self._wait.holders(self._replication, excluded) if held in replication.replicas]
        unsafe = [report for report in self._reports if replication.could_promote_another(report, holders)]
        if not unsafe:
            return None
        if any(report.excluded is not None for report in unsafe):
            problem = f"a replica of {self._master} lags, is being synchronized or is cut off"
            return FailoverRisk(f"{problem}, and a Sentinel could promote it: let it catch up, or stop it")
        unchecked = (
            "the service cannot check whether a Sentinel could promote it: "
            "grant the Sentinels' user +sentinel|replicas, or run SENTINEL RESET on each Sentinel"
        )
        if len(holders) < max(len(replication.replicas), self._sentinels.most_replicas):
            problem = f"a replica of {self._master} lags or is gone"
            return FailoverRisk(f"{problem}, and {unchecked} if it is gone. Otherwise, let it catch up")
        problem = f"a Sentinel counts a replica that {self._master} does not have, such as a backup or an old address"
        return FailoverRisk(f"{problem}, and {unchecked}", is_surplus_entry=True)

    async def open(self) -> None:
        """Query the master's replicas and the Sentinels, and start watching them in the background."""
        await self._refresh()
        if self._state is State.FAILING_OVER and self._could_promote_another(self._replication.responsive):
            self._fail(REPLACING.format(self._master))  # Every write would be held.
        self._watching = asyncio.create_task(self._watch())

    async def close(self, reason: str) -> None:
        """Stop watching, and fail with `reason` the writes whose confirmation is being delayed."""
        self._state, self._end_reason = State.ENDED, self._end_reason or reason
        if self._watching:
            self._watching.cancel()
            await asyncio.wait([self._watching])

    async def run(self, send: Send, commands: Sequence[Command]) -> list[Reply]:
        """Send write commands to the Redis master, and return their replies.

        During a possible failover, the replies are delayed until the failover cannot lose the writes.
        """
        awaited = self._wait.awaited
        online = self._replication.having()
        try:
            replies, copies = await self._wait.send(send, commands, len(online))
        except ResponseError as error:
            self._sentinels.note_failover()
            self._fail(f"Redis rejected WAIT: {error}")
        # Even a replica that is down counts here, because it can return and be promoted between two surveys.
        known = max([len(self._replication.replicas), *(report.replicas for report in self._reports)])
        if copies < awaited:
            await self._skip_replicas(copies)
        elif copies < known:
            await self._update_state()
        if self._state is not State.STEADY:
            await self._hold(copies, online)
        return replies

    async def _skip_replicas(self, copies: int) -> None:
        """Make later writes wait for only `copies` replicas, because the others have not kept up.

        First ask every Sentinel for the failover state, since a replica also stops acknowledging writes when it is
        promoted.
        """
        await self._read_replication()
        async with self._asking:
            if len(self._replication.having()) < self._wait.awaited:
                self._replica_left_at = time.monotonic()
            await self._survey(include_silent=True)
            self._wait.reduce(copies)

    async def _hold(self, copies: int, online: Collection[Replica]) -> None:
        """Wait until a write is safe from being lost in a failover.

        It is safe once every replica that a Sentinel could promote has it, or once no failover is in progress. `online`
        lists the replicas that were online when the write was sent, and `copies` of them have acknowledged it.
        """
        deadline = time.monotonic() + HOLD_SECONDS
        await self._read_replication()
        # A replica that has reconnected shows the offset 0 until its next report, so it counts as one that has left.
        offsets = {replica.endpoint: replica.offset for replica in self._replication.replicas}
        left = [replica for replica in online if offsets.get(replica.endpoint, -1) < replica.offset]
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
        return any(self._replication.could_promote_another(report, holders) for report in self._reports)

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
        own = [seen for seen in reports if seen.endpoint == self._master]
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
        is_one_unheard = any(seen.sentinels > self._heard for seen in self._reports)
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
        # SENTINEL RESET lowers the number, so that a replica that was removed on purpose is no longer expected.
        expected = self._sentinels.most_replicas
        listed = max((report.replicas for report in self._reports), default=expected)
        self._sentinels.most_replicas = max(min(expected, listed), self._replication.without_backups().count_alive())

    def _raise_if_ended(self) -> None:
        if self._state is State.ENDED:
            raise SpillUnavailableError(self._end_reason)

    def _fail(self, reason: str) -> NoReturn:
        self._state, self._end_reason = State.ENDED, reason
        error = SpillUnavailableError(reason)
        self._end(error)
        raise error
