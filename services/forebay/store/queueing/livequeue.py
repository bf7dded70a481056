"""A queue at work: messages in, to consumers, and out; its part in the rounds; and its chores."""

import asyncio
from collections.abc import Callable, Iterable, Sequence, Set
from math import inf

import structlog

from forebay.runtime.clock import Clock
from forebay.runtime.errors import UnavailableError
from forebay.runtime.responsesize import exceeds_receive_limit
from forebay.store.backing.arrivals import Arrivals
from forebay.store.backing.protocol import BackingQueue, Batch
from forebay.store.backing.run import Run, spans_of, total
from forebay.store.queueing import admission, deadletters
from forebay.store.queueing.admission import Admission
from forebay.store.queueing.dead_letter_publisher import Forward, Letterbox
from forebay.store.queueing.dedup import Numbers
from forebay.store.queueing.delivery_dispatcher import Delivering
from forebay.store.queueing.group_committer import Call, Rounds, Waiter
from forebay.store.queueing.incoming_batch import Intake
from forebay.store.queueing.length_limiter import Trimming
from forebay.store.queueing.pending_confirm import CONFIRMED, DUPLICATE, REFUSED, Share, Ticket
from forebay.store.queueing.queue_status import Counters
from forebay.store.queueing.queuecore import QueueCore
from forebay.store.queueing.responses import ENVELOPE_BYTES
from forebay.store.queueing.spec import QueueSpec
from forebay.store.queueing.timer import Timer

log = structlog.stdlib.get_logger(__name__)

MAX_GET_BYTES = 16 << 20
"""Bytes of a response to Get, whatever the client accepts; a single message may be larger."""


class LiveQueue:
    """One queue from its start to its end or its crash; a `Member` of the rounds.

    What goes wrong in a call of the rounds, a timer or a dead letter ends in `crash`. Other calls raise it: their
    caller has to `crash` it then.
    """

    def __init__(
        self,
        spec: QueueSpec,
        backing: BackingQueue,
        counters: Counters,
        clock: Clock,
        rounds: Rounds,
        forward: Forward,
    ) -> None:
        self._rounds = rounds
        self._stirred = asyncio.Event()
        self._failure: Exception | None = None
        self._ended = False
        self._numbers = Numbers(backing.mark)
        self._letters_arrived = self._letters_taken = False
        """Dead letters are synced in every fsync mode, because their source is about to delete the originals."""
        self._round: list[Waiter] = []
        self._taken = (0, 0)
        """Messages and octets that the round has, of those that arrived."""
        self._used = clock.monotonic()
        self._duration = inf
        self._timer = Timer(clock, self._stirred.set)
        self.core = QueueCore(
            spec,
            backing,
            counters,
            clock,
            touched=lambda: rounds.add(self),
            touched_soon=lambda: rounds.add_soon(self),
            stirred=self._stirred.set,
        )
        self.letterbox = Letterbox(self.core, forward, self._guarded)
        self._trimming = Trimming(self.core, self.letterbox)
        self.delivering = Delivering(self.core, self.letterbox, self._trimming.trim)

    async def recover(self) -> None:
        """Learn from the disk which messages of named publishers it has."""
        backing = self.core.backing
        origins = [deadletters.origin(content) for run in await backing.unmarked() for content in run.contents or ()]
        self._numbers.restore(backing.marks(), [(name, number) for name, number in origins if name])
        self._trimming.largest = backing.octets
        self._stirred.set()

    def change(self, spec: QueueSpec) -> None:
        """It is to be another from now on; what came in keeps its expiry."""
        if spec.bindings != self.core.spec.bindings:
            self._numbers.interrupt()
        self.core.spec = spec
        self.delivering.consumers.set_single(spec.single_active_consumer)
        self._trimming.trim()
        self.delivering.serve()
        self._stirred.set()

    # In
    def admit(self, intake: Intake, positions: Sequence[int], name: bytes, first: int) -> Admission:
        """Say what would become of messages of a batch; changes nothing."""
        core = self.core
        known = self._numbers.known(name, first, positions) if name else frozenset()
        takers = self.delivering.consumers.takers
        return admission.admit(core.spec, intake, positions, known=known, standing=core.standing, takers=takers)

    def enter(self, arrivals: Arrivals, admitted: Admission, intake: Intake, ticket: Ticket) -> None:
        """Take in what was admitted, and tell the ticket of all."""
        core, counters = self.core, self.core.counters
        if self._unused_for() >= 0:
            # It was emptied, or had nothing to lose: from here on it is a fresh one.
            self.use()
        if arrivals:
            core.backing.publish(arrivals)
            self._letters_arrived |= intake.letters
            core.arriving += len(arrivals)
            core.arriving_octets += sum(arrivals.sizes)
            self._trimming.largest = max(self._trimming.largest, intake.largest)
            counters.published += len(arrivals)
            self._promise(ticket, admitted.kept, CONFIRMED)
        if admitted.duplicates:
            counters.duplicates += len(admitted.duplicates)
            self._promise(ticket, admitted.duplicates, DUPLICATE)
        if admitted.expired:
            counters.published += len(admitted.expired)
            counters.expired += len(admitted.expired)
            ticket.note(admitted.expired, CONFIRMED)
        if admitted.refused:
            counters.refused += len(admitted.refused)
            ticket.note(admitted.refused, REFUSED, admitted.reason)
            if core.spec.overflow == "reject-publish-dead-letter":
                self._pass_on(intake, admitted.refused, ticket)

    def number(self, name: bytes, first: int, stream_first: int, admitted: Admission, oversized: Iterable[int]) -> None:
        """Note which messages of a named publisher were admitted, before they enter; see `Numbers.take`."""
        if refused := [*admitted.refused[-1:], *oversized]:
            self._numbers.refuse(name, first + max(refused))
        taken = sorted([*admitted.kept, *admitted.expired]) if admitted.expired else admitted.kept
        self._numbers.take(name, first, taken, stream_first)
        self.core.touch()

    def _promise(self, ticket: Ticket, positions: Sequence[int], outcome: int) -> None:
        """An outcome that is true after the next round. A duplicate waits too: the first may not be safe yet."""
        ticket.note(positions, outcome)
        ticket.wait()
        self.core.wait(Share(ticket, positions))

    def _pass_on(self, intake: Intake, positions: Sequence[int], ticket: Ticket) -> None:
        """Dead-letter refused messages. Where that fails, their sender still has them."""

        def done(failed: Set[int]) -> None:
            ticket.broken.update(positions[at] for at in failed)
            ticket.close()

        ticket.wait()
        self.letterbox.forward_refused([intake.contents[position] for position in positions], done)

    # Rounds
    def take(self) -> Batch | None:
        """See `Member`."""
        batch: Batch | None = None

        def work() -> None:
            nonlocal batch
            core = self.core
            self._mark_numbers()
            self._round += core.waiting
            core.waiting = []
            self._taken = (core.arriving, core.arriving_octets)
            self._letters_taken |= self._letters_arrived
            self._letters_arrived = False
            batch = core.backing.take()

        self._guarded(work)
        return batch

    def mark_numbers(self) -> None:
        """See `Member`."""
        self._guarded(self._mark_numbers)

    def _mark_numbers(self) -> None:
        for name, number in self._numbers.news().items():
            self.core.backing.mark(name, number)

    def write(self, batch: Batch, *, sync: bool) -> None:
        """See `Member`."""
        self.core.backing.write(batch, sync=sync or self._letters_taken)

    def settle(self, batch: Batch | None) -> None:
        """See `Member`."""
        self._guarded(lambda: self._settle(batch))

    def _settle(self, batch: Batch | None) -> None:
        core = self.core
        self.delivering.expire()
        became_ready = core.backing.settle(batch) if batch else 0
        count, octets = self._taken
        core.arriving -= count
        core.arriving_octets -= octets
        self._taken = (0, 0)
        self._letters_taken = False
        told, self._round = self._round, []
        for waiter in told:
            waiter.kept()
        if became_ready:
            self.delivering.expire()
            self._trimming.trim()
            self.delivering.serve()
            self._arm()

    @property
    def unsynced(self) -> bool:
        """See `Member`."""
        return self.core.backing.unsynced

    def sync(self) -> None:
        """See `Member`."""
        self.core.backing.sync()

    @property
    def checkpoint_due(self) -> bool:
        """See `Member`."""
        return not (self._failure or self._ended) and self.core.backing.checkpoint_due

    def checkpoint(self) -> None:
        """See `Member`."""
        self.core.backing.checkpoint()

    @property
    def failed(self) -> bool:
        """It has crashed, and is about to end."""
        return self._failure is not None

    # The end
    def crash(self, error: Exception) -> None:
        """An exception came out of this queue: `work` ends with it."""
        if self._failure is None:
            self._failure = error
        self._rounds.leave(self)
        self._stirred.set()

    def end(self, reason: str) -> None:
        """Tell all who wait that they wait in vain."""
        self._ended = True
        self._timer.cancel()
        self._rounds.leave(self)
        told, self._round, self.core.waiting = [*self._round, *self.core.waiting], [], []
        for waiter in told:
            waiter.failed(reason)

    def _guarded(self, work: Callable[[], None]) -> None:
        if self._failure is None and not self._ended:
            try:
                work()
            except Exception as error:  # noqa: BLE001 - the failure is the queue's alone
                self.crash(error)

    def pace(self, duration: float) -> None:
        """Renew the averages; keep in memory what comes and goes in so many seconds."""
        self._guarded(lambda: self._pace(duration))

    def _pace(self, duration: float) -> None:
        self.core.backing.update_rates()
        if duration != self._duration:
            self._duration = duration
            self.core.backing.set_target(duration)
            self.core.touch()

    # Calls
    def use(self) -> None:
        """Somebody uses the queue."""
        self._used = self.core.clock.monotonic()

    async def committed(self) -> None:
        """Wait until everything so far is durable. Raises `UnavailableError` if the queue ends first."""
        call = Call(asyncio.get_running_loop().create_future())
        if self._ended:
            call.failed(f"queue {self.core.spec.name} stopped: try again")
        else:
            self.core.wait(call)
        await call.future

    async def get(self, count: int, receive_limit: int) -> list[Run]:
        """Take messages from the head; they are acknowledged, which is safe after the next round.

        Raises `FailedPreconditionError` if the first message exceeds the client's receive limit, in bytes.
        """
        octets = min(receive_limit, MAX_GET_BYTES) - count * ENVELOPE_BYTES
        self.use()
        core, taken = self.core, list[Run]()
        try:
            while total(taken) < count and octets > 0 and len(core.backing):
                self.delivering.expire()
                if core.backing.cold:
                    await core.backing.warm()
                    continue
                size = head.octets if (head := core.backing.head()) else 0
                if taken and size > octets:
                    break
                if size + ENVELOPE_BYTES > receive_limit:
                    raise exceeds_receive_limit(size + ENVELOPE_BYTES, receive_limit)
                runs = core.backing.fetch(count - total(taken), octets, counted=False)
                octets -= sum(run.octets for run in runs)
                taken += self.delivering.redelivery.within_limit(runs)
        except asyncio.CancelledError:
            core.backing.requeue(spans_of(taken))
            self.delivering.serve()
            raise
        if self._ended or self._failure:
            raise self._failure or UnavailableError(f"queue {core.spec.name} stopped: try again")
        core.counters.delivered += total(taken)
        core.counters.acked += total(taken)
        core.ack(spans_of(taken))
        return taken

    async def purge(self) -> int:
        """Remove the messages that no consumer holds; return their number."""
        removed = await self.core.backing.purge()
        delayed = self.delivering.redelivery.take_delayed(inf)
        self.core.ack(delayed)
        removed += sum(span.count for span in delayed) + self.letterbox.purge()
        self.core.counters.purged += removed
        self.core.touch()
        return removed

    # Chores
    async def work(self) -> None:
        """Do what has to wait for the disk or for a time, for ever. Raises what the queue crashes by."""
        while True:
            await self._stirred.wait()
            self._stirred.clear()
            if self._failure:
                raise self._failure
            self.delivering.run_timers()
            await self._expire_deep()
            await self._trimming.trim_deep()
            await self.letterbox.send()
            await self._warm()
            await self._empty_unused()
            self._arm()

    async def _expire_deep(self) -> None:
        core = self.core
        self.delivering.expire()
        now = core.now_ms
        if 0 < core.backing.next_expiry() <= now and not self.letterbox.busy:
            runs = await core.backing.expire_deep(now)
            core.counters.expired += total(runs)
            self.letterbox.lose(runs, deadletters.EXPIRED)
            self._stirred.set()

    async def _warm(self) -> None:
        backing = self.core.backing
        if (backing.cooling or backing.cold) and len(self.delivering.consumers):
            await backing.warm()
            self.delivering.serve()

    async def _empty_unused(self) -> None:
        """A queue that nobody uses loses its messages; the queue itself stays."""
        core = self.core
        if len(self.delivering.consumers):
            self.use()
        elif self._unused_for() >= 0 and len(core.backing):
            core.counters.expired += await core.backing.purge()
            core.touch()
            self.use()
            log.info("queue was not used and is emptied", queue=core.spec.name)

    def _unused_for(self) -> float:
        """Seconds since it is to be emptied; below 0: it is not yet."""
        expires = self.core.spec.expires_ms
        return -1.0 if expires is None else self.core.clock.monotonic() - self._used - expires / 1000

    def _arm(self) -> None:
        """Wake up when the next thing is due."""
        core = self.core
        if (next_expiry := core.backing.next_expiry()) and not self.letterbox.busy:
            self._timer.set((next_expiry + 1) / 1000 - core.clock.wall())
        for seconds in (self.letterbox.retry_in(), self.delivering.due_in()):
            if seconds is not None:
                self._timer.set(seconds)
        if core.spec.expires_ms is not None and len(core.backing) and not len(self.delivering.consumers):
            self._timer.set(max(0.0, -self._unused_for()))
