"""Owns a node's durable subscriptions and the writer of its retained samples."""

import asyncio
import secrets
import time
from collections.abc import Callable, Iterator
from contextlib import suppress
from contextvars import copy_context
from dataclasses import dataclass

import structlog

from forebay.common.clock import Clock
from forebay.common.errors import AlreadyExistsError, ResourceExhaustedError, UnavailableError
from forebay.conduit.durable.block_cache import BlockCache
from forebay.conduit.durable.formats import SubscriptionId, SubscriptionState, retained_owner
from forebay.conduit.durable.recovery import Recovered, recover
from forebay.conduit.durable.retained_writer import RetainedWriter
from forebay.conduit.durable.subscription import DurableSubscription, no_such_subscription
from forebay.conduit.durable.table_writer import TableWriter
from forebay.conduit.errors import RETRY_SECONDS
from forebay.conduit.losses import LossReport
from forebay.protocols.conduit.declarations.events import DeclarationEvent
from forebay.protocols.conduit.errors import ConduitError
from forebay.protocols.conduit.reliability.waiters import Waiters
from forebay.protocols.conduit.transport.node_runtime import NodeRuntime
from forebay.protocols.conduit.transport.watches import until_clear
from forebay.protocols.conduit.uri.syntax import check_uri
from forebay.runtime.tasks import Supervisor
from forebay.spill import Spill, SpillError
from forebay.spill.pump import RETRY_DELAY, SHUTDOWN_TIMEOUT

INCARNATION_BYTES = 8
REDECLARE_DELAY = 5.0
"""Seconds that a durable subscription waits before it subscribes again after being refused."""

log = structlog.stdlib.get_logger(__name__)


@dataclass
class _Running:
    """A running durable subscription, with its background task and the ID of the subscriber that feeds it."""

    subscription: DurableSubscription
    task: asyncio.Task[None]
    subscriber: int | None = None
    retry: asyncio.TimerHandle | None = None


class DurableManager:
    """Owns a node's durable subscriptions and retained samples in Redis. Call `start` once, and `close` at shutdown."""

    def __init__(
        self, spill: Spill, node: str, runtime: NodeRuntime, losses: LossReport, clock: Clock, tasks: Supervisor
    ) -> None:
        """Create the manager. `node` is a name that identifies the node across restarts."""
        self.retained_writer: RetainedWriter | None = None
        self._spill = spill
        self._node = node
        self._runtime = runtime
        self._losses = losses
        self._clock = clock
        self._tasks = tasks
        self._blocks = BlockCache()
        self._context = copy_context()
        self._recovered = False
        self._unreadable = ""
        self._running: dict[str, _Running] = {}
        self._other_tasks: list[asyncio.Task[None]] = []
        spill.on_lease_lost(self._check_leases)

    def __iter__(self) -> Iterator[tuple[str, DurableSubscription]]:
        """Yield the subscriptions with their names, in order."""
        return ((name, self._running[name].subscription) for name in sorted(self._running))

    @property
    def retained_problem(self) -> str:
        """Why the samples kept for late subscribers are not being stored in Redis, or "" if no problem is known."""
        return self.retained_writer.problem if self.retained_writer else self._unreadable

    def start(self, recovered: Recovered | None, on_restored: Callable[[], None]) -> None:
        """Resume the durable subscriptions that were found in Redis at startup, which `recovered` lists.

        If `recovered` is None, Redis could not be read. A background task then keeps trying to read them.
        """

        async def keep_looking() -> None:
            while True:
                with suppress(SpillError):
                    return self._adopt(await recover(self._spill, self._node), on_restored)
                await self._clock.sleep(RETRY_DELAY)

        if recovered:
            self._adopt(recovered, on_restored)
        else:
            self._other_tasks.append(self._tasks.spawn("subscription recovery", keep_looking))

    def check_recovered(self) -> None:
        """Raise `UnavailableError` while it is unknown which subscriptions exist."""
        if not self._recovered:
            raise self._unavailable(self._spill.problem or "the subscriptions are being loaded")

    def get(self, name: str) -> DurableSubscription:
        """Return a subscription. Raises `NotFoundError`, `UnavailableError`."""
        self.check_recovered()
        if name not in self._running:
            raise no_such_subscription(name)
        return self._running[name].subscription

    def create(self, name: str, uri: str, state: SubscriptionState, limit: int) -> DurableSubscription:
        """Return the subscription of this name, creating it if necessary. Raises `ServiceError`, `InvalidUriError`."""
        self.check_recovered()
        check_uri(uri, self._runtime.core.settings.max_uri)
        if name in self._running:
            existing = self.get(name)
            if existing.identity.uri != uri:
                problem = f"subscription {name} exists for {existing.identity.uri}, not {uri}"
                raise AlreadyExistsError(f"{problem}: delete it or choose another name", reason="OTHER_URI")
            return existing
        if len(self._running) >= limit:
            problem = f"the node has {len(self._running)} subscriptions and limits.durableSubscriptions is {limit}"
            raise ResourceExhaustedError(f"{problem}: delete some or raise the limit", reason="TOO_MANY_SUBSCRIPTIONS")
        if not self._spill.available or self._spill.full:
            raise self._unavailable(self._spill.problem or "Redis is full")
        return self._start(name, self._spill, SubscriptionId(name, secrets.token_hex(INCARNATION_BYTES), uri), state)

    async def delete(self, name: str) -> DurableSubscription:
        """Delete a subscription with its samples, and return it. Raises `NotFoundError`, `UnavailableError`."""
        subscription = self.get(name)

        def stop() -> None:
            running = self._running.pop(name)
            running.task.cancel()
            self._undeclare(running)

        try:
            await subscription.delete(stop)
        except SpillError as error:
            raise self._unavailable(str(error)) from error
        log.info("subscription deleted", subscription=name, samples=subscription.log.samples)
        return subscription

    async def stored(self, rid: int, on_disk: bool) -> None:
        """Wait until Redis has the samples that were published on this node to the resource `rid`.

        This applies only if the resource is persistent, or has a durable subscription on this node. If Redis fails,
        only the subscriptions that may not drop samples keep the call waiting. With `on_disk`, it also waits for the
        disk sync that a confirmation needs. The caller must then first wait until the subscriptions have its samples.
        """
        core = self._runtime.core
        handlers = (target.handler for target in core.declarations.own.targets(rid).own)
        subscriptions = [handler for handler in handlers if isinstance(handler, DurableSubscription)]
        if subscriptions and not on_disk:
            await until_clear(lambda: core.local_obstacle(rid), Waiters())
        for subscription in subscriptions:
            await (subscription.confirmed() if on_disk else subscription.stored())
        if self.retained_writer and core.declarations.histories.is_persistent(rid):
            await self.retained_writer.written()

    def refused(self, event: DeclarationEvent) -> None:
        """React to the refusal of one of this node's declarations, such as a subscriber.

        Each durable subscription to the refused URI tries to subscribe again after a delay.
        """
        for running in self._running.values():
            if running.subscription.identity.uri == event.uri:
                self._declare_later(running, event.reason)

    async def close(self) -> None:
        """Refuse further samples, store those in memory and release the leases."""
        for running in self._running.values():
            running.subscription.closed = True
            if running.retry:
                running.retry.cancel()
        tasks = [*self._other_tasks, *(item.task for item in self._running.values())]
        for task in tasks:
            task.cancel()
        await asyncio.gather(*tasks, return_exceptions=True)
        await asyncio.gather(*map(self._close, self._writers()))

    async def _close(self, writer: TableWriter) -> None:
        try:
            async with asyncio.timeout(SHUTDOWN_TIMEOUT if self._spill.available else 0):
                await writer.close()
        except (SpillError, TimeoutError) as error:
            log.warning("cannot write the remaining samples to Redis", problem=str(error) or self._spill.problem)

    def _adopt(self, recovered: Recovered, on_restored: Callable[[], None]) -> None:
        for spill, identity in recovered.subscriptions:
            # A restored backup can bring back a deleted subscription whose name has been reused.
            name = f"{identity.name}.{identity.incarnation}" if identity.name in self._running else identity.name
            self._start(name, spill, identity, None)
        self._recovered, self._unreadable = True, recovered.problem
        if recovered.problem:
            log.warning("cannot read the retained samples", problem=recovered.problem)
            return
        retained = self._runtime.core.declarations.histories.retained
        self.retained_writer = RetainedWriter(
            recovered.retained_in.redis_table(retained_owner(self._node)), retained, self._clock
        )
        for delivery in recovered.retained:
            retained.restore(delivery.uri, delivery.samples)
        on_restored()
        self._other_tasks.append(self._tasks.spawn("retained samples", self.retained_writer.run))

    def _start(
        self, name: str, spill: Spill, identity: SubscriptionId, state: SubscriptionState | None
    ) -> DurableSubscription:
        subscription = DurableSubscription(
            identity, state, spill, self._node, self._runtime, self._losses, self._clock, self._blocks
        )
        # The task outlives the request that creates it, and must not log under that request's ID.
        task = self._context.run(self._tasks.spawn, "subscription", subscription.run)
        running = self._running[name] = _Running(subscription, task)
        self._declare(running)
        return subscription

    def _declare(self, running: _Running) -> None:
        subscription = running.subscription
        subscription.refusal, running.retry = "", None
        try:
            # Declare before withdrawing the old subscriber, so that peers see no gap.
            number = self._runtime.participant.declare_subscriber(
                subscription.identity.uri, subscription, time.monotonic()
            )
        except ConduitError as error:
            self._declare_later(running, str(error))
        else:
            self._forget_subscriber(running)
            running.subscriber = number
        self._runtime.advance()

    def _declare_later(self, running: _Running, reason: str) -> None:
        running.subscription.refusal = reason
        if running.retry is None:
            log.warning("subscription refused", subscription=running.subscription.identity.name, reason=reason)
            running.retry = asyncio.get_running_loop().call_later(REDECLARE_DELAY, self._declare, running)

    def _undeclare(self, running: _Running) -> None:
        if running.retry:
            running.retry.cancel()
        self._forget_subscriber(running)
        self._runtime.advance()

    def _forget_subscriber(self, running: _Running) -> None:
        if running.subscriber is not None:
            self._runtime.participant.forget_subscriber(running.subscriber, time.monotonic())

    def _writers(self) -> list[TableWriter]:
        subscriptions = [running.subscription for running in self._running.values()]
        return [*subscriptions, self.retained_writer] if self.retained_writer else [*subscriptions]

    def _check_leases(self) -> None:
        for writer in self._writers():
            writer.check_lease()

    def _unavailable(self, problem: str) -> UnavailableError:
        return UnavailableError(
            f"the Spill cannot be used: {problem}", reason="SPILL_UNAVAILABLE", retry_after=RETRY_SECONDS
        )
