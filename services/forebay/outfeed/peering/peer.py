"""A running peer: wires together its peerfeed, connection pool and backlog, and owns their tasks."""

import asyncio
from contextlib import suppress
from functools import partial

from forebay.common.backoff import BackoffSettings
from forebay.common.clock import Clock
from forebay.outfeed.article_ref import HEADER_BYTES
from forebay.outfeed.peering.backlog import PeerBacklog
from forebay.outfeed.peering.connection_pool import ConnectionPool
from forebay.outfeed.peering.flow import PeerContext
from forebay.outfeed.peering.loss_reporter import LossReporter
from forebay.outfeed.peering.omitted_ids import restore_message_ids
from forebay.outfeed.peering.peer_options import PeerOptions
from forebay.outfeed.peering.peer_queue import PeerQueue
from forebay.outfeed.peering.peerfeed import Peerfeed
from forebay.outfeed.peering.poison import PoisonDetector
from forebay.outfeed.peering.spool_supervisor import SpoolSupervisor
from forebay.runtime.tasks import Supervisor
from forebay.spill import EntryLayout, Spill, SpillError, SpillFullError

PAUSED_BY_SPEC = "spec.pause is set"
OUTSIDE_HOURS = "outside spec.hours"
PAUSED_BY_CALL = "paused through the API"
CLOSE_GRACE = 10.0
"""Seconds to wait for replies to articles in flight when a connection is closed."""
RESTART = BackoffSettings(first=0.5, max_delay=30.0)


class Peer:
    """Runs the feed to one peer (a receiving news server): its queue, connections and Redis backlog.

    Call `start` to begin, and either `stop` or `detach` to finish.
    """

    def __init__(self, options: PeerOptions, number: int, context: PeerContext, spill: Spill, clock: Clock) -> None:
        spec = options.spec
        self.options = options
        self.number = number
        queue = PeerQueue(spec.queue.size, spec.queue.spill_fraction)
        poison = PoisonDetector(options.dead_letter_policy)
        self.feed = Peerfeed(options.name, options.uid, number, queue, poison, context, options.flow)
        self.pool = self.feed.pool = ConnectionPool(options.name, self.feed, options.pool, clock)
        self.spool = spill.spool(options.data_id, options.spool)
        restore = partial(restore_message_ids, context.feedlog, number, self.feed.settler.drop_unreadable)
        self.spool.layout = EntryLayout(HEADER_BYTES, restore)
        self.backlog = self.feed.backlog = PeerBacklog(self.feed, self.spool, options.deferral, context.now)
        self.supervisor = SpoolSupervisor(self.feed, self.backlog, context.feedlog)
        self.losses = LossReporter(options.name, self.feed.counters, clock.monotonic)
        self.paused_by_call = False
        self._clock = clock
        self._reason = ""
        """Reason that sending is currently paused; empty otherwise."""
        self._tasks: list[asyncio.Task[None]] = []

    def start(self, tasks: Supervisor) -> None:
        """Start the peer's tasks."""
        name = self.options.name
        self._tasks = [
            tasks.spawn(f"peer {name}: feed log", self.feed.follow, RESTART),
            tasks.spawn(f"peer {name}: backlog", self.supervisor.run, RESTART),
        ]
        self.poll()

    def change(self, options: PeerOptions) -> None:
        """Apply new options. Connections stay open unless their settings changed."""
        spec = options.spec
        self.options = options
        self.feed.queue.size = spec.queue.size
        self.feed.queue.spill_fraction = spec.queue.spill_fraction
        self.feed.settler.poison.limits = options.dead_letter_policy
        self.feed.flow = options.flow
        self.spool.settings = options.spool
        self.backlog.deferral_backoff = options.deferral
        self.pool.renew(options.pool, CLOSE_GRACE)
        self._hold()

    def on_redis_available(self) -> None:
        """Resume using the backlog after Redis has recovered."""
        if isinstance(self.backlog.error, SpillFullError):
            self.backlog.error = None
        self.supervisor.on_redis_available()
        self.backlog.wake()

    def pause(self) -> None:
        """Stop sending until `resume`."""
        self.paused_by_call = True
        self._hold()

    def resume(self) -> None:
        """Undo `pause`."""
        self.paused_by_call = False
        self._hold()

    def poll(self) -> None:
        """Run the peer's periodic checks. Call this once per second.

        This pauses or resumes sending as needed, for example for the weekly schedule. It also polls the peer's queue
        and reports lost articles.
        """
        if self._reason_to_hold() != self._reason:
            self._hold()
        self.feed.poll()
        self.losses.poll()

    def _reason_to_hold(self) -> str:
        if self.options.problem:
            return f"misconfigured: {self.options.problem}"
        if self.options.spec.pause:
            return PAUSED_BY_SPEC
        if self.paused_by_call:
            return PAUSED_BY_CALL
        hours = self.options.hours
        return OUTSIDE_HOURS if hours and not hours.is_open(self._clock.wall()) else ""

    @property
    def hold_reason(self) -> tuple[str, str]:
        """Return why sending to the peer is paused or delayed, as a Peerfeed field name and a description.

        The field name is empty if no field is the cause. Both strings are empty if sending is neither paused nor
        delayed.
        """
        fields = {PAUSED_BY_SPEC: "pause", OUTSIDE_HOURS: "hours"}
        if reason := self._reason_to_hold():
            return fields.get(reason, ""), f"held: {reason}"
        delay = self.options.flow.delay
        return ("delay", f"delayed by {delay:g} s") if delay else ("", "")

    def _hold(self) -> None:
        self._reason = self._reason_to_hold()
        if self._reason:
            self.pool.hold(self._reason, CLOSE_GRACE)
        elif self.pool.held:
            self.pool.release()

    async def flush(self) -> int:
        """Write the articles in the peer's memory queue to Redis, and return their number once they are saved.

        This does nothing if the peer's backlog is disabled. The articles then still survive a shutdown, because they
        are in the feed log.
        """
        if not self.feed.flow.keeps_backlog:
            return 0
        queue = self.feed.queue
        queue.spill_all()
        count = len(queue.spilling)
        self.backlog.wake()
        await self.backlog.settled()
        return count

    async def stop(self, grace: float) -> None:
        """Wait up to `grace` seconds for the articles in flight, then stop the peer.

        If Redis accepts writes, also move the queued articles there, unless the backlog is disabled, and release the
        lease of the peer's streams.
        """
        self.pool.hold("the service is shutting down", grace)
        await self.pool.wait_closed()
        # The feed log still owns what Redis does not take.
        with suppress(SpillError, TimeoutError):
            if self.backlog.writable:
                async with asyncio.timeout(grace):
                    await self.flush()
                    await self._end_tasks()
                    await self.spool.release()
        await self._end_tasks()

    async def detach(self, grace: float) -> None:
        """Close the connections and release the lease in Redis. The feed log keeps the unanswered articles."""
        self.pool.hold("the peer was detached", grace)
        await self.pool.wait_closed()
        await self._end_tasks()
        # Otherwise the lease expires by itself.
        with suppress(SpillError, TimeoutError):
            async with asyncio.timeout(grace):
                await self.spool.release()

    async def _end_tasks(self) -> None:
        for task in self._tasks:
            task.cancel()
        await asyncio.gather(*self._tasks, return_exceptions=True)
        self._tasks = []
