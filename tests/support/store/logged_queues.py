"""Queue indexes on one write-ahead log, with a model of what they must hold."""

from contextlib import asynccontextmanager
from copy import deepcopy
from itertools import count

from forebay.msgstore import Put, QueueEntry
from forebay.msgstore.bodies import slab_index
from forebay.msgstore.queue_index import segment
from forebay.msgstore.wal import young_entries
from forebay.store.storage import Storage
from support.common.fake_clock import FakeClock

NAMES = ("queues/a", "queues/b")


def use_small_parts(monkeypatch):
    """Make a few messages fill several segments."""
    monkeypatch.setattr(segment, "ENTRIES", 8)
    monkeypatch.setattr(young_entries, "MAX_SPAN", 6)
    monkeypatch.setattr(slab_index, "SHARDS", 4)
    monkeypatch.setattr(slab_index, "_SHARD_MASK", 3)


class Queues:
    """Indexes on one log, with the state that they should have."""

    def __init__(self, storage, names):
        self.storage = storage
        self.indexes = {name: self.open(name) for name in names}
        self.expected = {name: {} for name in names}
        self.puts = []
        self.released = []
        self.numbers = count(1)

    def open(self, name):
        return self.storage.environment.open_index(self.storage.disk, name)

    def publish(self, *names, body=None):
        number = next(self.numbers)
        body = body or b"body %d" % number
        if len(names) > 1:
            self.puts.append(Put(number.to_bytes(16), (body,), len(names)))
        for name in names:
            index = self.indexes[name]
            self.expected[name][index.next_seq] = body, 0
            self.expected[name]["mark"] = number
            embedded = body if len(names) == 1 else None
            index.publish([QueueEntry(index.next_seq, number.to_bytes(16), len(body), body=embedded)])
            index.mark(b"mark", number)

    def deliver(self, name, seq):
        body, times = self.expected[name][seq]
        self.expected[name][seq] = body, times + 1
        self.indexes[name].deliver(range(seq, seq + 1), times + 1)

    def acknowledge(self, name, seq):
        body, _ = self.expected[name].pop(seq)
        self.released.append(int(body.split()[1]).to_bytes(16))
        self.indexes[name].acknowledge(range(seq, seq + 1))

    def commit(self, *, sync=True):
        self.storage.wal.append([index for index in self.indexes.values() if index.take()], self.puts, sync=sync)
        self.storage.bodies.remove(self.released)
        self.puts = []
        self.released = []

    async def found(self):
        state = {}
        for name, index in self.indexes.items():
            state[name] = {mark.decode(): value for mark, value in index.marks().items()}
            for entry in index.read(range(index.next_seq)):
                body = entry.body or (await self.storage.persistent.fetch([entry.id]))[0]
                state[name][entry.seq] = body, entry.deliveries
        return state

    async def bodies(self, name):
        return [value[0] for key, value in (await self.found())[name].items() if key != "mark"]


@asynccontextmanager
async def opened(disk, names=NAMES):
    storage = await Storage.open_on(disk, FakeClock())
    try:
        queues = Queues(storage, names)
        if names == NAMES and storage.recount_needed:
            await storage.recount(list(queues.indexes.values()), [])
        yield queues
        storage.preloaded.update(queues.indexes)
    finally:
        await storage.close()


async def run_workload(queues, chance, allowed, commits):
    """Keep in `allowed` the states that a power loss may leave."""
    for step in range(commits):
        committed = deepcopy(queues.expected)
        for _ in range(chance.randint(1, 3)):
            queues.publish(*chance.sample(NAMES, chance.randint(1, 2)))
        if step % 3 == 1:  # with entries that are not logged yet
            await queues.storage.trimmer.trim()
        elif chance.random() < 0.3:
            queues.indexes[chance.choice(NAMES)].checkpoint(taken_only=True)
        for name in NAMES:
            for seq in sorted(committed[name].keys() - {"mark"}):
                chance.choice([queues.deliver, queues.acknowledge, queues.acknowledge])(name, seq)
        allowed.append(deepcopy(queues.expected))
        queues.commit()
        del allowed[:-1]


async def check_recovery(disk, allowed):
    async with opened(disk) as queues:
        found = await queues.found()
        assert found in allowed
        assert not queues.storage.wal.report.damaged
        for name, index in queues.indexes.items():
            assert not index.incomplete
            assert index.recovered_bytes == sum(map(len, await queues.bodies(name)))
    async with opened(disk) as queues:
        assert await queues.found() == found
