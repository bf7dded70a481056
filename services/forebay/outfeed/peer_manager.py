"""Starts, updates and stops an outfeed's peers to match the configuration, and polls them."""

import asyncio
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import suppress

import structlog

from forebay.common.clock import Clock, wall_ms
from forebay.common.errors import FieldViolation, NotFoundError, Resource, UnavailableError
from forebay.msgstore import DiskFullError
from forebay.outfeed.article_storage import ArticleStorage
from forebay.outfeed.disk_space import DropPacer
from forebay.outfeed.errors import OutfeedError
from forebay.outfeed.incoming.routing import Routing
from forebay.outfeed.masterfeed import Masterfeed
from forebay.outfeed.peering.flow import PeerContext
from forebay.outfeed.peering.peer import Peer
from forebay.outfeed.peering.peer_options import PeerOptions
from forebay.runtime.tasks import Supervisor, finished
from forebay.spill import Change, Spill, SpillError, StateEvent

log = structlog.stdlib.get_logger(__name__)

DETACH_GRACE = 1.0
"""Seconds to wait for replies to the articles in flight when a peer is removed from the configuration."""
MIN_DROPPED_AGE_MS = 2000
"""Minimum age in milliseconds of an article that may be dropped to free disk space.

Newer articles are spared, so a peer that keeps up with the feed loses nothing.
"""
SCAN_BATCH = 2000
"""Feed log records to read at once when choosing the oldest articles."""


class PeerManager:
    """The running peers, by name."""

    def __init__(
        self, storage: ArticleStorage, masterfeed: Masterfeed, spill: Spill, tasks: Supervisor, clock: Clock
    ) -> None:
        self._storage = storage
        self._masterfeed = masterfeed
        self._spill = spill
        self._tasks = tasks
        self._clock = clock
        self._shared = PeerContext(
            storage.feedlog,
            masterfeed.fan_out,
            storage.bodies,
            storage.outcomes,
            lambda: wall_ms(clock),
            storage.store.damage,
        )
        self._peers: dict[str, Peer] = {}
        self._names: dict[str, str] = {}
        """The most recent name of each peer that this process has run, by the ID of its stored articles."""
        self._pausing = asyncio.Lock()
        self._pacer = DropPacer()
        self._cutoff = 0
        """The feed log sequence number below which articles have been dropped to free disk space.

        The next search for articles to drop starts here, because any older ones that remain could not be dropped. It is
        reset to 0 when a peer starts.
        """
        self._purge_needed = False
        self._purge: asyncio.Task[None] | None = None
        spill.on_state(self._spill_changed)

    def __iter__(self) -> Iterator[Peer]:
        return iter([self._peers[name] for name in sorted(self._peers)])

    def __len__(self) -> int:
        return len(self._peers)

    def __getitem__(self, name: str) -> Peer:
        """Return a peer. Raises `NotFoundError`."""
        try:
            return self._peers[name]
        except KeyError:
            raise NotFoundError(
                f"peer {name} not found: list peers with `forebay outfeed peers`", resource=Resource("Peerfeed", name)
            ) from None

    @property
    def checkpoints(self) -> Mapping[int, int]:
        """For each peer number, the feed log sequence number up to which its articles are finished or in Redis."""
        return {peer.number: peer.feed.checkpoint for peer in self._peers.values()}

    async def apply(self, wanted: Sequence[PeerOptions]) -> dict[str, FieldViolation]:
        """Run these peers and stop all others, keeping the articles of the stopped peers.

        Return the errors, by peer name, of the peers that could not be registered in the feed log. Those peers do not
        run.
        """
        feedlog = self._storage.feedlog
        violations = await self._register(wanted)
        options = [option for option in wanted if option.name not in violations]
        numbers = feedlog.peers
        # No await until the new peers run: an article is routed by the old configuration or by the new one.
        leaving = self._remove_all_but(options)
        self._masterfeed.routing = Routing([option.rules(numbers[option.data_id]) for option in options])
        self._masterfeed.name_peers({option.name: numbers[option.data_id] for option in options})
        feedlog.set_attached(numbers[option.data_id] for option in options)
        busy = {peer.options.data_id for peer in leaving}
        self._run([option for option in options if option.data_id not in busy], numbers)
        if leaving:
            await asyncio.gather(self._masterfeed.written(), *(peer.detach(DETACH_GRACE) for peer in leaving))
            # A renamed peer could not start while its old instance held the spool.
            self._run(options, numbers)
        self._purge_needed = True
        return violations

    async def set_paused(self, peer: Peer, is_paused: bool) -> None:
        """Pause or resume a peer, also for later runs of the service. Raises `UnavailableError` if the disk fails."""
        try:
            # A cancelled call must not leave the peer in another state than the stored one.
            await finished(self._store_pause(peer.options.data_id, is_paused))
        except OSError as error:
            problem = f"the {'pause' if is_paused else 'end of the pause'} cannot be stored ({error.strerror})"
            raise UnavailableError(f"peer {peer.options.name}: {problem}: check the Outfeed's volume") from error

    async def _store_pause(self, data_id: str, is_paused: bool) -> None:
        paused = self._storage.paused
        async with self._pausing:
            await asyncio.to_thread(paused.add if is_paused else paused.discard, data_id)
            for peer in self._peers.values():  # A new configuration may have replaced the peer meanwhile.
                if peer.options.data_id == data_id:
                    (peer.pause if is_paused else peer.resume)()

    def stored(self) -> list[str]:
        """Return the storage IDs of all peers in the feed log, including the peers that no longer run."""
        return list(self._storage.feedlog.peers)

    def name_of(self, data_id: str) -> str:
        """Return the name of the peer whose articles are stored under `data_id`.

        If that peer has not run in this process, its name is unknown and `data_id` is returned.
        """
        return self._names.get(data_id, data_id)

    def count(self, data_id: str) -> int:
        """Return the number of articles that are kept for a peer."""
        number = self._storage.feedlog.peers.get(data_id)
        return 0 if number is None else self._storage.feedlog.count_owed(number)

    async def erase(self, data_id: str) -> None:
        """Delete the stored articles of a peer that no longer runs.

        Its Redis streams are deleted once Redis is available. Raises `DiskFullError`.
        """
        if data_id in self._storage.paused:
            await self._store_pause(data_id, is_paused=False)
        if data_id in self._storage.feedlog.peers:
            async for keys in self._storage.feedlog.remove_peer(data_id):
                self._storage.store.remove(keys)
            self._names.pop(data_id, None)
            self._purge_needed = True

    async def _register(self, options: Sequence[PeerOptions]) -> dict[str, FieldViolation]:
        """Register the peers in the feed log, which gives each a number for the log's bitmaps.

        Return the error of each peer that could not be registered, by peer name.
        """
        # Register all in one write; one write per peer is too slow for hundreds. The loop reports failures.
        with suppress(OutfeedError, DiskFullError):
            await self._storage.feedlog.add_peers([option.data_id for option in options])
        violations = {}
        for option in options:
            try:
                await self._storage.feedlog.add_peer(option.data_id)
            except (OutfeedError, DiskFullError) as error:
                violations[option.name] = FieldViolation("spec", str(error))
        return violations

    def _remove_all_but(self, options: Iterable[PeerOptions]) -> list[Peer]:
        staying = {option.name: option.data_id for option in options}
        leaving = [peer for name, peer in self._peers.items() if staying.get(name) != peer.options.data_id]
        for peer in leaving:
            del self._peers[peer.options.name]
            self._storage.feedlog.advance(peer.number, peer.feed.checkpoint)
            log.info("peer removed", peer=peer.options.name)
        return leaving

    def _run(self, options: Iterable[PeerOptions], numbers: Mapping[str, int]) -> None:
        for option in options:
            self._names[option.data_id] = option.name
            peer = self._peers.get(option.name)
            if peer is None:
                peer = Peer(option, numbers[option.data_id], self._shared, self._spill, self._clock)
                peer.paused_by_call = option.data_id in self._storage.paused
                self._peers[option.name] = peer
                self._cutoff = 0  # a reattached peer may need articles before it
                peer.start(self._tasks)
                log.info("peer added", peer=option.name, number=peer.number, owed=peer.feed.counters.owed)
            elif peer.options != option:
                log.info("peer changed", peer=option.name)
                peer.change(option)
        self._masterfeed.peerfeeds = {peer.number: peer.feed for peer in self._peers.values()}

    async def poll(self) -> None:
        """Run the periodic checks of every peer. Call this once per second.

        If Redis is available, also start deleting any streams that removed peers have left there.
        """
        for peer in self._peers.values():
            peer.poll()
        if self._purge_needed and self._spill.available and (self._purge is None or self._purge.done()):
            # A separate task, because it may have to wait for a lease.
            self._purge = self._tasks.spawn("purge orphaned spools", self._purge_orphaned_spools)

    async def flush(self) -> None:
        """Make the peers' progress durable, and release the bodies that none of them needs any more."""
        await self._storage.flush(self.checkpoints)

    async def make_room(self) -> None:
        """Drop the oldest articles of all peers if the disk is nearly full. Call once per second, after a flush."""
        storage = self._storage
        feeds = [peer.feed for peer in self._peers.values()]
        # Until the last cutoff is applied, another would make up the same shortfall again.
        if any(feed.trimmer.cutoff for feed in feeds):
            self._pacer.postpone()
            return
        stats = storage.store.stats
        # Detached peers' articles cannot be dropped, so they count like other files on the volume.
        droppable = min(stats.live_bytes, sum(feed.kept_bytes for feed in feeds))
        size = self._pacer.poll(storage.disk_free, droppable, stats.garbage_bytes)
        # While deletion is held, dropping would free nothing.
        if not size or stats.holds:
            return
        self._cutoff = await self._next_cutoff(size)
        for peer in self._peers.values():
            peer.feed.trimmer.cutoff = self._cutoff
            peer.backlog.wake()
        await storage.reclaim()

    async def _next_cutoff(self, size: int) -> int:
        """Return the sequence number before which all articles must be dropped to free `size` more bytes.

        Articles newer than `MIN_DROPPED_AGE_MS` are spared, so less may be freed.
        """
        feedlog, fan_out_head = self._storage.feedlog, self._masterfeed.fan_out.head
        latest = self._shared.now() - MIN_DROPPED_AGE_MS
        firsts = (next(feedlog.owed(peer.number, self._cutoff), fan_out_head) for peer in self._peers.values())
        position = min(firsts, default=fan_out_head)
        while position < fan_out_head:
            tokens, position = feedlog.read_oldest(position, SCAN_BATCH)
            for token in tokens:
                if size <= 0 or token.arrival > latest:
                    return min(token.seq, fan_out_head)
                size -= token.size
            await asyncio.sleep(0)
        return fan_out_head

    async def _purge_orphaned_spools(self) -> None:
        """Delete the Redis streams of peers that have been removed from the feed log.

        Those streams hold no article data, only references to articles that the feed log no longer keeps for those
        peers.
        """
        self._purge_needed = False
        try:
            owners = await self._spill.owners()
            known = self._storage.feedlog.peers
            for owner in owners:
                if owner not in known:
                    spool = self._spill.spool(owner)
                    await spool.load()
                    if owner in self._storage.feedlog.peers:
                        # The peer was added again meanwhile; its supervisor reloads the spool.
                        continue
                    await spool.purge()
                    log.info("deleted the Redis streams of a removed peer", uid=owner)
        except SpillError as error:
            self._purge_needed = True
            log.warning("cannot delete the Redis streams of removed peers; will retry", reason=str(error))

    def _spill_changed(self, event: StateEvent) -> None:
        if event.change is Change.UNAVAILABLE:
            log.warning("Redis is unavailable", server=event.server, reason=event.reason)
        elif event.change is Change.FULL:
            log.warning("Redis is full", server=event.server, reason=event.reason)
        else:
            log.info("Redis state changed", state=event.change.value, server=event.server, empty=event.empty)
            for peer in self._peers.values():
                peer.on_redis_available()

    async def stop(self, grace: float) -> None:
        """Stop all peers, allowing `grace` seconds for articles in flight to be answered."""
        await asyncio.gather(*(peer.stop(grace) for peer in self._peers.values()))
