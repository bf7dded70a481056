"""Collects the primary's queue changes and replicates them to the mirrors with each group commit."""

from collections.abc import Callable, Sequence

import structlog

from forebay.msgstore import MessageStore, Put
from forebay.msgstore.wal.logged_index import LoggedIndex
from forebay.pb.store.v1 import mirror_pb2 as pb
from forebay.store.backing.queue_directory import queue_path
from forebay.store.replication import steps
from forebay.store.replication.primary import changes
from forebay.store.replication.primary.in_sync import InSyncSet
from forebay.store.replication.primary.local_write import LocalWrite
from forebay.store.replication.primary.repairs import Repairs

log = structlog.stdlib.get_logger(__name__)


class Followers:
    """Collects changes and sends them to the mirrors. It also holds what a mirror needs to catch up."""

    def __init__(
        self,
        in_sync: InSyncSet,
        bodies: MessageStore,
        queues: dict[str, list[LoggedIndex]],
        catalog: bytes,
        repairs: Repairs,
    ) -> None:
        self.in_sync = in_sync
        self.repairs = repairs
        self.queues = queues
        """The index of each priority level of every durable queue. That of a detached queue is closed, but readable."""
        self.catalog = catalog
        self.pending: list[pb.QueueChange] = []
        """Changes since the last commit."""
        self.catch_up_bytes = 0
        self.restarts = 0
        """Number of times that a queue was reopened after possibly losing changes that mirrors have."""
        self.has_lost_files = False
        """Files have vanished or reverted while their queue was closed, so no mirror may be matched to this replica."""
        self.local_write: LocalWrite | None = None
        """The commit that the primary is writing to its own disk."""
        self._bodies = bodies
        self._leading = True
        self._running: set[str] = set()
        self._writing: Sequence[Put] = ()
        self._on_shipped: list[Callable[[], None]] = []
        for indexes in queues.values():
            for index in indexes:
                index.replicated = True

    def attach(self, uid: str, indexes: list[LoggedIndex]) -> None:
        """Start replicating a queue that has been opened."""
        former = self.queues.get(uid, ())
        if len(former) == len(indexes) and not all(map(LoggedIndex.continues, indexes, former)):
            self._report_lost_files(uid)
        if uid in self._running:
            self.restarts += 1
            for link in self.in_sync.links.values():
                link.fail(f"queue {uid} was restarted")
        self._running.add(uid)
        _stop_replicating(self.queues.get(uid, ()))
        self.queues[uid] = indexes
        self.pending.append(changes.opened(uid, indexes))
        for level, index in enumerate(indexes):
            index.replicated = True
            index.set_follower(changes.LevelRecorder(uid, level, self.pending))

    def check_empty(self, uid: str) -> bool:
        """Return whether a closed queue whose files have no message may count as empty. If not, that is damage."""
        if any(index.has_written_entries() for index in self.queues.get(uid, ())):
            self._report_lost_files(uid)
            return False
        return True

    def _report_lost_files(self, uid: str) -> None:
        log.error("the files of a queue were deleted or replaced", uid=uid)
        self.has_lost_files = True
        self.restarts += 1
        self._bodies.damage.add(queue_path(uid), records=1)

    def detach(self, uid: str, *, clean: bool) -> None:
        """Note that a queue was closed. Mirrors keep it. `clean` means that it wrote all of its changes."""
        if clean:
            self._running.discard(uid)

    def forget(self, uid: str) -> None:
        """Make the mirrors erase a queue."""
        self._running.discard(uid)
        if (indexes := self.queues.pop(uid, None)) is not None:
            _stop_replicating(indexes)
            self.pending.append(changes.removed(uid))

    def ship(self, puts: Sequence[Put]) -> None:
        """Send the changes of a commit, with the bodies that it writes."""
        self._writing = list(puts)
        if self.pending or puts:
            sent = list(self.repairs.without_removals(self.pending)) if self.repairs.waiting else self.pending
            self.in_sync.broadcast(steps.Step(contents=self._writing, changes=sent))
            self.pending.clear()
        self.local_write = LocalWrite(self.in_sync.position.step)
        while self._on_shipped:
            self._on_shipped.pop()()

    def when_shipped(self, callback: Callable[[], None]) -> None:
        """Call back at the first instant when all changes have been sent: now, or in the next commit."""
        if self.pending:
            self._on_shipped.append(callback)
        else:
            callback()

    async def commit(self) -> None:
        """Return when every in-sync mirror has stored what was sent."""
        self._writing, self.local_write = (), None
        await self.in_sync.commit()

    def take_pause(self) -> float:
        """Return the longest pause of the publishers that an in-sync mirror has asked for since the last call."""
        longest = 0.0
        for link in self.in_sync.links.values():
            if link.pause_seconds > longest and link.in_sync:
                longest = link.pause_seconds
            link.pause_seconds = 0.0
        return longest

    @property
    def store_moves(self) -> bool:
        """Whether every mirror stores the removals of a move with it. One that is catching up may miss them."""
        return all(link.accepts_moves and link.in_sync for link in self.in_sync.links.values())

    def leads(self, resume: Callable[[], None]) -> bool:
        """See `InSyncSet.leads`."""
        return self._leading and self.in_sync.leads(resume)

    async def unfenced(self) -> None:
        """Wait while `InSyncSet.fenced` is true."""
        await self.in_sync.until(lambda: not self.in_sync.fenced)

    def stop_leading(self) -> None:
        """Make `leads` false for good, while commits go on."""
        self._leading = False

    @property
    def epoch(self) -> int:
        """The epoch of this primary."""
        return self.in_sync.term.epoch

    async def replicate_catalog(self, content: bytes) -> None:
        """Send the catalog, and return when every in-sync mirror has stored it."""
        self.catalog = content
        # New queues go with it, or a mirror that restarts before the next commit would report their data as missing.
        opened = [change for change in self.pending if change.HasField("opened")]
        self.in_sync.broadcast(steps.Step(pb.FollowRequest(catalog=content, changes=opened)))
        await self.in_sync.commit()

    def remove(self, ids: Sequence[bytes]) -> None:
        """See `Bodies`."""
        self._bodies.remove(ids)

    async def fetch(self, ids: Sequence[bytes]) -> list[bytes | None]:
        """Return bodies of messages that were sent, including those that wait for a full disk; see `Bodies`."""
        writing = self._writing
        found = await self._bodies.fetch(ids)
        if None not in found:
            return found
        wanted = set(ids)
        unwritten = {put.id: b"".join(put.parts) for put in writing if put.id in wanted}
        return [unwritten.get(id) if body is None else body for id, body in zip(ids, found, strict=True)]


def _stop_replicating(indexes: Sequence[LoggedIndex]) -> None:
    for index in indexes:
        index.replicated = False
        index.set_follower(None)
