"""Creates the messages of a workload, and accounts for each of their copies."""

from collections.abc import Iterable, Sequence
from random import Random

from forebay.pb.store.v1 import store_pb2 as pb
from support.store.workload.plan import DEAD, LARGEST_BODY, Plan, Publishers

ID_BYTES, OFFSETS = 8, 4096
NOISE = Random(0).randbytes(LARGEST_BODY + OFFSETS)
OVERHEAD = 400
"""Upper bound of the bytes that a message has beside its body, as a dead letter too."""

Copy = tuple[str, int]
"""The queue that a message was routed to, and the message's ID."""


class Audit:
    """The IDs of messages by queue. A dead letter still counts for the queue that it came from."""

    def __init__(self, plan: Plan) -> None:
        self._plan = plan
        self._sizes: list[int] = []
        """Body sizes, by ID."""
        self._transient: set[int] = set()
        self._sent, self._confirmed, self._acked, self._settled, self._excused = (
            {queue: set[int]() for queue in plan.queues} for _ in range(5)
        )
        self._primary_changed = False
        self.deliveries = 0

    @property
    def sent(self) -> int:
        return len(self._sizes)

    @property
    def confirmed(self) -> int:
        return sum(map(len, self._confirmed.values()))

    def fill(self, request: pb.PublishRequest, publishers: Publishers, count: int) -> range:
        """Add new messages to a request, and return their IDs."""
        ids, size, add = range(self.sent, self.sent + count), publishers.size, request.messages.add
        self._sizes += [size] * count
        for each in ids:
            message = add(address=publishers.address, priority=each % publishers.priorities)
            if size:
                offset = each % OFFSETS
                message.body = each.to_bytes(ID_BYTES) + NOISE[offset : offset + size - ID_BYTES]
            else:
                message.headers["id"] = str(each)
            if publishers.transient:
                message.transient = True
        if publishers.transient:
            self._transient.update(ids)
        for queue in self._plan.targets(publishers.address):
            self._sent[queue].update(ids)
        return ids

    def confirm(self, address: str, ids: Sequence[int]) -> None:
        for queue in self._plan.targets(address):
            self._confirmed[queue].update(ids)

    def receive(self, queue: str, message: pb.Message) -> Copy:
        """Check a delivery, and return which copy it is."""
        body = message.body
        each = int.from_bytes(body[:ID_BYTES]) if body else int(message.headers["id"])
        origin = message.deaths[-1].queue if queue == DEAD else queue
        assert each in self._sent[origin], f"{queue} delivered message {each}, which was not published to {origin}"
        is_intact = len(body) == self._sizes[each] and NOISE.startswith(body[ID_BYTES:], each % OFFSETS)
        assert is_intact, f"{queue} delivered message {each} with another body"
        # A stop between its two steps duplicates a dead letter, and the original may be consumed as well.
        if each in self._settled[origin] and not self._primary_changed:
            raise AssertionError(f"{queue} delivered message {each} after its acknowledgement was settled")
        self.deliveries += 1
        return origin, each

    def acknowledge(self, copy: Copy) -> None:
        self._acked[copy[0]].add(copy[1])

    def settle(self, copy: Copy) -> None:
        self._settled[copy[0]].add(copy[1])

    def purged(self, queue: str) -> None:
        self._excused[queue] |= self._sent[queue]

    def primary_changed(self) -> None:
        """Excuse what a restart or failover may lose."""
        self._primary_changed = True
        for queue, spec in self._plan.queues.items():
            if not spec.get("durable", True):
                self._excused[queue] |= self._sent[queue]
            elif spec.get("alwaysPersistent") is False:
                self._excused[queue] |= self._transient

    def owed(self) -> dict[str, set[int]]:
        """Return the messages that the Store must still have, for the queues that have any."""
        owed = {queue: ids - self._acked[queue] - self._excused[queue] for queue, ids in self._confirmed.items()}
        return {queue: ids for queue, ids in owed.items() if ids}

    def check_status(self, queues: Sequence[pb.QueueStatus]) -> None:
        """Assert that the reported totals lie between what the Store must have and what it can have."""
        count = sum(each.ready + each.unacked + each.delayed + each.dead_letters_pending for each in queues)
        size = sum(each.ready_bytes + each.unacked_bytes for each in queues)
        min_count, min_size = self._totals(self.owed().values())
        max_count, max_size = self._totals(ids - self._settled[queue] for queue, ids in self._sent.items())
        assert count >= min_count, f"the queues report {count} messages, but must have {min_count}"
        if not any(each.delayed or each.dead_letters_pending for each in queues):
            assert size >= min_size, f"the queues report {size} bytes, but must have {min_size}"
        if not self._primary_changed and not any(each.dead_letters_pending for each in queues):
            assert count <= max_count, f"the queues report {count} messages, but can have only {max_count}"
            assert size <= max_size + max_count * OVERHEAD, f"the queues report {size} bytes for bodies of {max_size}"

    def unsettled_bytes(self) -> int:
        """Return an upper bound of the live data, given that all else has been consumed."""
        count, size = self._totals(ids - self._acked[queue] for queue, ids in self._confirmed.items())
        return size + count * OVERHEAD

    def _totals(self, groups: Iterable[set[int]]) -> tuple[int, int]:
        sizes = [self._sizes[each] for ids in groups for each in ids]
        return len(sizes), sum(sizes)
