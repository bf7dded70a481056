"""The primary's in-sync replica set: the mirrors that a commit waits for, and their record in the Lease.

Two invariants make a failover safe without relying on clocks:

- A commit waits for every mirror that the Lease may list. Only such a mirror can be elected, and it stops answering
  before it is, so a replaced primary confirms nothing.
- After the set has changed, nothing is committed until all remaining replicas have stored a checkpoint. Their positions
  are then above that of any replica that left, which is what an election without the Lease relies on.

A third keeps damage from spreading: from the moment that the primary has found any, no member is sent a change, nothing
is committed and nothing is delivered. Whatever the primary does with the unreadable messages stays on its own volume.
Without members it goes on, but sends other mirrors nothing until those messages are set aside; see `Repairs`.
"""

import asyncio
from collections.abc import Awaitable, Callable, Collection
from contextlib import suppress
from math import inf

import structlog

from forebay.msgstore.damage_log import DamageLog
from forebay.pb.store.v1 import mirror_pb2 as pb
from forebay.runtime.clock import Clock
from forebay.runtime.errors import LeaseError
from forebay.runtime.leases.lease import LeaseSettings
from forebay.store.errors import DeposedError
from forebay.store.replication.lease import LeaseState, Position, StoreLease
from forebay.store.replication.primary.delays import Delays
from forebay.store.replication.primary.link import Link
from forebay.store.replication.steps import Request, Step

log = structlog.stdlib.get_logger(__name__)

HEARTBEAT_SECONDS = 1.0
"""Interval of heartbeats, checkpoints and Lease renewals."""
REJOIN_SECONDS = 2.0
"""Time that commits wait for a member to reconnect and catch up before it is removed."""
LEASE_SAFE_FRACTION = LeaseSettings.safe_part
"""Fraction of the Lease's duration that a primary without in-sync mirrors relies on."""
MAX_WINDOW_BYTES = 32 << 20

Save = Callable[[Position, pb.ReplicaSetRecord], Awaitable[None]]


class InSyncSet:
    """Broadcasts steps and decides when they are committed. `run` has to be running."""

    def __init__(
        self, lease: StoreLease, save: Save, damage: DamageLog, clock: Clock, on_copies: Callable[[int], None]
    ) -> None:
        """`lease` has just been written by this pod. `save` stores a checkpoint on the local replica.

        `on_copies` is called with `copies` whenever it may have changed, before any commit can depend on that.
        """
        self.term = lease.record
        """This primary's name, epoch and cluster."""
        self.links: dict[str, Link] = {}
        self.window_bytes = MAX_WINDOW_BYTES
        """Commits slow down to the pace of a mirror that is catching up once it is this far behind."""
        self.delays = Delays(clock)
        self._on_copies = on_copies
        self._lease = lease
        self._save = save
        self._damage = damage
        self._clock = clock
        self._awaited = dict.fromkeys(self.term.members[1:], clock.monotonic() + REJOIN_SECONDS)
        """The mirrors that commits wait for, each with the time at which it is removed if it is not connected."""
        self._listed = self.term.members
        """The members of the last stable checkpoint."""
        self._floor = self.term.floor
        self._step = self._last_change = self._last_membership = self._saved = self._stable = 0
        self._checkpoint = pb.FollowRequest()
        self._uncommitted_bytes = 0
        self._unverified_until = 0
        """After the Lease was lost: the checkpoint that proves that no member follows a newer primary."""
        self._valid_until = clock.monotonic() + lease.seconds * LEASE_SAFE_FRACTION
        self._vouched_until = -inf
        """No member stands for election before this time, because all have answered a heartbeat."""
        self._heartbeat: tuple[int, float] | None = None
        """The step and the time of the oldest heartbeat that is not answered yet."""
        self._waiting_to_lead: dict[Callable[[], None], None] = {}
        self._handed_over = self._closed = False
        self._changed = asyncio.Event()
        self._lease_due = asyncio.Event()
        self._save_due = asyncio.Event()
        self._writing = asyncio.Lock()
        self._change_membership()

    @property
    def position(self) -> Position:
        """The last step sent."""
        return Position(self.term.epoch, self._step)

    @property
    def members(self) -> tuple[str, ...]:
        """This pod, and the connected mirrors that could be elected now."""
        recorded = self._lease.record.members
        return self.term.holder, *(name for name in recorded if name in self.links and self.links[name].in_sync)

    @property
    def copies(self) -> int:
        """The number of replicas that hold every commit, and that the Lease lists."""
        recorded = self._lease.record.members
        return 1 + sum(name in recorded for name in self._listed[1:])

    @property
    def has_successor(self) -> bool:
        """Whether the Lease lists a mirror."""
        return len(self._lease.record.members) > 1

    @property
    def fenced(self) -> bool:
        """Whether this replica is damaged while a member may be intact. Without members, it has to go on."""
        return self._damage.pending and (bool(self._awaited) or self._handed_over)

    @property
    def can_commit(self) -> bool:
        """Whether mirrors or a valid Lease vouch for this primary."""
        return bool(self._awaited) or self._clock.monotonic() < self._valid_until

    def leads(self, resume: Callable[[], None] | None = None) -> bool:
        """Return whether no successor can have been elected yet. If not, call `resume` once that is certain again."""
        stopped = self._handed_over or (self._damage.pending and self.fenced)
        if not stopped and self._clock.monotonic() < max(self._valid_until, self._vouched_until):
            return True
        if resume:
            self._waiting_to_lead[resume] = None
        return False

    def _update_lead(self) -> None:
        if self._heartbeat and self._awaited and self._is_acknowledged(self._heartbeat[0]):
            self._vouched_until = self._heartbeat[1] + self._lease.seconds * LEASE_SAFE_FRACTION
            self._heartbeat = None
        if self._waiting_to_lead and self.leads():
            for resume in self._waiting_to_lead:
                asyncio.get_running_loop().call_soon(resume)
            self._waiting_to_lead.clear()

    # Steps
    def send(self, link: Link, step: Step) -> None:
        """Send a step to one mirror."""
        self._send(self._receivers([link]), step)

    def query(self, links: Collection[Link], step: Step) -> int:
        """Send a step that changes nothing, and return its number."""
        return self._send(links, step)

    def broadcast(self, step: Step) -> None:
        """Send a step to all mirrors. The next commit includes it."""
        self._last_change = self._send(self._receivers(self.links.values()), step)
        self._uncommitted_bytes += max((link.last_step_bytes for link in self.links.values()), default=0)

    def _receivers(self, links: Collection[Link]) -> Collection[Link]:
        """Return the links that may be sent a change.

        A member that misses one is either elected or removed, which ends its link. The others start again.
        """
        if not (self.fenced or self._damage.new_messages):
            return links
        for link in links:
            if not link.complete_at:
                link.fail("the primary's data is damaged")
        return ()

    def _send(self, links: Collection[Link], step: Step) -> int:
        self._step += 1
        step.last.step = self._step
        encoded: dict[bool, list[Request]] = {}
        for link in links:
            if link.accepts_pieces not in encoded:
                encoded[link.accepts_pieces] = step.encode(pieces=link.accepts_pieces)
            link.send(self._step, encoded[link.accepts_pieces])
        return self._step

    async def commit(self) -> None:
        """Return when every member has stored all changes so far. After a handover, wait for `close`."""
        step, began = self._last_change, self._clock.monotonic()
        size, self._uncommitted_bytes = self._uncommitted_bytes, 0
        waited: dict[str, float] = {}
        while not (self._closed or self._is_committed(step)):
            behind = [name for name, link in self.links.items() if self._holds_up(link, step)]
            await self._changed.wait()
            waited.update(dict.fromkeys(behind, self._clock.monotonic() - began))
        self.delays.record(waited, size)

    def _holds_up(self, link: Link, step: int) -> bool:
        return link.unanswered_bytes > self.window_bytes or (link.answered < step and link.name in self._awaited)

    def _is_committed(self, step: int) -> bool:
        return (
            not (self._handed_over or self.fenced)
            and self._stable >= self._last_membership
            and self._is_acknowledged(step)
            and self.can_commit
            and all(link.failure or link.unanswered_bytes <= self.window_bytes for link in self.links.values())
        )

    def _is_acknowledged(self, step: int) -> bool:
        links = map(self.links.get, self._awaited)
        return all(link and link.in_sync and link.answered >= step for link in links)

    async def until(self, condition: Callable[[], bool]) -> None:
        """Wait for a condition that depends on the links or on the set."""
        while not condition():
            await self._changed.wait()

    def notify(self) -> None:
        """Take note of a change, and wake everything that waits in `until`."""
        step = self._checkpoint.step
        if self._stable < step <= self._saved and self._is_acknowledged(step):
            if self._stable < self._last_membership:
                self._lease_due.set()
            self._stable, self._floor = step, Position(self.term.epoch, step)
            self._listed = tuple(self._checkpoint.checkpoint.members)
        self._update_lead()
        self._on_copies(self.copies)
        self._changed.set()
        self._changed = asyncio.Event()

    # Membership
    def join(self, link: Link) -> None:
        """Add a mirror that has caught up. Commits wait for it before it learns that it is complete."""
        self._awaited[link.name] = float("inf")
        self._change_membership(link)

    def disconnected(self, name: str, *, may_rejoin: bool) -> None:
        """Note that the link to a mirror has ended, or could not be made."""
        self.links.pop(name, None)
        if name in self._awaited:
            deadline = self._clock.monotonic() + (REJOIN_SECONDS if may_rejoin else 0.0)
            self._awaited[name] = min(self._awaited[name], deadline)
            self._lease_due.set()
        self.notify()

    def _change_membership(self, joining: Link | None = None) -> None:
        self._send_checkpoint(joining)
        self._last_membership = self._step

    def _send_checkpoint(self, joining: Link | None = None) -> None:
        record = pb.ReplicaSetRecord(members=[self.term.holder, *self._awaited], floor=self._floor.message())
        self._checkpoint = pb.FollowRequest(checkpoint=record)
        step = self._send([link for link in self.links.values() if link is not joining], Step(self._checkpoint))
        if joining:
            joining.complete_at = step
            joining.send(step, Step(pb.FollowRequest(checkpoint=record, step=step, complete=True)).encode())
        self._save_due.set()

    async def run(self) -> None:
        """Send heartbeats, store checkpoints and renew the Lease. Raises `DeposedError`, in a group."""
        async with asyncio.TaskGroup() as group:
            for work in (self._send_heartbeats, self._save_checkpoints, self._keep_lease):
                group.create_task(work())

    async def _send_heartbeats(self) -> None:
        while True:
            await self._clock.sleep(HEARTBEAT_SECONDS)
            if self._checkpoint.step == self._stable < self._last_change:
                self._send_checkpoint()
            else:
                self._send(self.links.values(), Step())
            self._heartbeat = self._heartbeat or (self._step, self._clock.monotonic())

    async def _save_checkpoints(self) -> None:
        while True:
            await self._save_due.wait()
            self._save_due.clear()
            request = self._checkpoint
            await self._save(Position(self.term.epoch, request.step), request.checkpoint)
            self._saved = request.step
            if any(deadline <= self._clock.monotonic() for deadline in self._awaited.values()):
                self._lease_due.set()
            self.notify()

    # The Lease
    async def _keep_lease(self) -> None:
        while True:
            self._lease_due.clear()
            async with self._writing:
                if self._handed_over:
                    return
                await self._renew()
            now = self._clock.monotonic()
            deadlines = [deadline - now for deadline in self._awaited.values() if deadline > now]
            with suppress(TimeoutError):
                async with asyncio.timeout(min([HEARTBEAT_SECONDS, *deadlines])):
                    await self._lease_due.wait()

    async def _renew(self) -> None:
        """Write the Lease without the failed members. Only once that has succeeded do commits stop waiting for them."""
        began = self._clock.monotonic()
        # While its own disk holds commits up, the primary gains nothing by a removal, and may lose its successors.
        saved = self._saved == self._checkpoint.step
        failed = [name for name, deadline in self._awaited.items() if saved and deadline <= began]
        try:
            recorded = await self._write(failed)
        except LeaseError as error:
            log.warning("the Lease could not be renewed", problem=str(error))
            recorded = False
        if recorded:
            self._valid_until = began + self._lease.seconds * LEASE_SAFE_FRACTION
            self._remove(failed)
            self.notify()
        elif overdue := [
            name for name in failed if self._clock.monotonic() > self._awaited[name] + self._lease.seconds
        ]:
            # A mirror that reaches the API server can take over once the heartbeats stop.
            raise DeposedError(f"{', '.join(overdue)} cannot be removed from the in-sync set in the Lease")

    async def _write(self, failed: Collection[str]) -> bool:
        """Write the Lease, and return whether it lists the members."""
        while True:
            verified = self._stable >= self._unverified_until
            members = tuple(name for name in self._listed if name not in failed) if verified else ()
            if await self._lease.write(self.term._replace(members=members, floor=self._floor)):
                return verified
            self._check(await self._lease.read())

    def _check(self, found: LeaseState) -> None:
        """Handle a Lease that has changed. Raises `DeposedError` if it belongs to a successor."""
        ours = self.term
        if (found.holder, found.epoch, found.cluster) == (ours.holder, ours.epoch, ours.cluster):
            return
        if found.epoch >= ours.epoch or (found.holder and found.cluster != ours.cluster):
            raise DeposedError(f"the primary's Lease is now held by {found.holder or 'nobody'} in epoch {found.epoch}")
        log.warning("the Lease was deleted or reverted; it is restored once all in-sync mirrors have answered")
        self._change_membership()
        self._unverified_until = self._step

    def _remove(self, names: Collection[str]) -> None:
        for name in names:
            del self._awaited[name]
            if (link := self.links.get(name)) and link.complete_at:  # it rejoined during the write
                link.fail("it was removed from the in-sync set")
            log.warning("mirror left the in-sync set", mirror=name)
        if names:
            self._listed = tuple(name for name in self._listed if name not in names)
            self._change_membership()

    async def hand_over(self, successor: str = "") -> None:
        """Stop committing, and release the Lease so that a mirror is elected at once: `successor`, if given."""
        self._handed_over = True
        async with self._writing:
            try:
                found = await self._lease.read()
                if (found.holder, found.epoch) == (self.term.holder, self.term.epoch):
                    members = (found.holder, successor) if successor in found.members else found.members
                    await self._lease.write(found._replace(holder="", members=members))
            except LeaseError as error:
                log.warning("the Lease could not be released, and will expire", problem=str(error))

    def close(self) -> None:
        """Let commits pass without mirrors, for a shutdown with no client left."""
        self._closed = True
        self.notify()
