"""Tracks the Router threads that each peer router has announced, and resolves duplicate names."""

from collections.abc import Callable

from forebay.pb.router.v1 import router_pb2 as pb
from forebay.protocols.router.skal import ALARM_DUPLICATE_THREAD
from forebay.router.output_queue import OutputQueue
from forebay.router.registry import ThreadRecord
from forebay.router.switch import Switch

Evict = Callable[[ThreadRecord, str | None], None]


class PeerThreads:
    """Updates the registry from the Router thread names that its peer routers announce.

    After a network partition, several routers may announce the same name. Those routers resolve the conflict
    themselves, and the loser withdraws its announcement. Every other router simply uses the latest announcement, and
    falls back to an earlier one if the latest is withdrawn.
    """

    def __init__(self, switch: Switch, evict: Evict) -> None:
        self._switch = switch
        self._evict = evict
        self._claims: dict[OutputQueue, dict[str, ThreadRecord]] = {}
        """The threads that each connected peer router has announced."""
        switch.on_vacated = self._fall_back

    def apply(self, output_queue: OutputQueue, router: str, changes: pb.ThreadChanges) -> None:
        """Apply the thread changes that a peer router has sent. `output_queue` is the output queue to that router."""
        if changes.complete:
            self._claims[output_queue] = {}
            named = {entry.name for entry in changes.added}
            gone = [entry.name for entry in self._switch.registry.at(output_queue) if entry.name not in named]
        else:
            gone = list(changes.removed)
        claims = self._claims.setdefault(output_queue, {})
        for name in gone:
            claims.pop(name, None)
            self._switch.forget_thread(name, output_queue)
        for added in changes.added:
            entry = ThreadRecord(added.name, added.incarnation, output_queue, added.process, router, added.since_ms)
            claims[entry.name] = entry
            self._learn(entry)
        for name in changes.moving:
            claims.pop(name, None)
            self._switch.forget_thread(name, output_queue)

    def distrust(self, output_queue: OutputQueue) -> None:
        """Forget which endpoint names a peer router has announced, because its connection was lost.

        If another router withdraws one of these names, the name is then not reassigned to the disconnected peer. The
        peer's endpoints stay in the registry, and it sends a complete new list when it reconnects.
        """
        self._claims.pop(output_queue, None)

    def _fall_back(self, name: str) -> None:
        for claims in self._claims.values():
            if entry := claims.get(name):
                self._switch.learn_thread(entry)
                return

    def _learn(self, entry: ThreadRecord) -> None:
        switch = self._switch
        known = switch.registry.entries.get(entry.name)
        if known is None or known.output_queue not in switch.output_queues or self._yields(known, entry):
            switch.learn_thread(entry)
        else:
            # Announce the local thread again: the peer may have heard of it before its own registered, and not compared
            # them.
            switch.add_thread(known)

    def _yields(self, ours: ThreadRecord, theirs: ThreadRecord) -> bool:
        """Resolve a conflict between a local Router thread and another router's thread of the same name.

        Remove the local thread, and return True, if it has moved to that router or was registered later.
        """
        is_ours_earlier = (ours.since_ms, ours.router) < (theirs.since_ms, theirs.router)
        if ours.incarnation == theirs.incarnation:
            if is_ours_earlier:
                self._evict(ours, None)
            return is_ours_earlier
        if is_ours_earlier:
            return False
        problem = f"an older thread {ours.name} runs in process {theirs.process} at router {theirs.router}"
        address = f"{ours.name}@{self._switch.settings.domain}"
        self._switch.alarms.raise_(ALARM_DUPLICATE_THREAD, address, pb.SEVERITY_WARNING, problem)
        self._evict(ours, f"{problem}: choose another name")
        return True
