"""Fakes of the spool and the window of a publisher that spills."""

from types import SimpleNamespace

from forebay.protocols.conduit.reliability.waiters import Obstacle, Waiters
from forebay.spill import Spool
from forebay.spill.errors import SpillFullError, SpillUnavailableError


class Entry:
    def __init__(self, number, data):
        self.id = str(number).encode()
        self.data = data


class FakeSpool:
    """Stores entries in order. A restarted owner reads from the checkpoint.

    Only the resend stream is read. The backlog is promoted when that stream is empty.
    """

    append_backlog = Spool.append_backlog
    read_backlog = Spool.read_backlog

    def __init__(self):
        self.resend, self.backlog = [], []
        self.cursor = 0
        self.settled = set()
        self.calls = []
        self.unavailable = False
        self.number = 0
        self.capacity = None

    @property
    def stored_entries(self):
        return self.resend + self.backlog

    @property
    def unread(self):
        return len(self.stored_entries) - self.cursor

    @property
    def state(self):
        return SimpleNamespace(resend=SimpleNamespace(entries=len(self.resend)))

    async def verify(self):
        """This fake loses nothing."""

    async def load(self):
        self._check("load")
        self.cursor = 0
        self.settled.clear()

    async def append(self, kind, batch):
        self._check("append")
        for appended, data in enumerate(batch):
            if len(self.stored_entries) == self.capacity:
                raise SpillFullError("Redis is full", appended)
            self.number += 1
            self.backlog.append(Entry(self.number, data))

    async def read(self, count):
        self._check("read")
        found = self.resend[self.cursor : self.cursor + count]
        self.cursor += len(found)
        return found

    async def promote(self, age):
        done = not self.resend and bool(self.backlog)
        if done:
            self.resend, self.backlog = self.backlog, []
        return SimpleNamespace(done=done)

    def ack(self, ids):
        self.settled.update(entry.id for entry in self.resend[: self.cursor] if entry.id in ids)

    async def checkpoint(self):
        self._check("checkpoint")
        while self.resend and self.resend[0].id in self.settled:
            self.resend.pop(0)
            self.cursor -= 1

    async def purge(self):
        self._check("purge")
        self.resend, self.backlog = [], []

    async def release(self):
        self._check("release")

    def _check(self, call):
        if self.unavailable:
            raise SpillUnavailableError("Redis is away")
        self.calls.append(call)


class Receipt:
    def __init__(self, window, number):
        self.window = window
        self.number = number

    @property
    def settled(self):
        return self.window.acknowledged >= self.number or self.lost

    @property
    def lost(self):
        return self.number in self.window.forfeited

    def obstacle(self):
        return None if self.settled else Obstacle(self.window.waiters, self.number)


class FakeWindow:
    """Accepts a limited number of samples. The test controls their acknowledgement."""

    def __init__(self):
        self.room = 0
        self.sent = []
        self.acknowledged = 0
        self.has_subscribers = True
        self.has_one_subscriber = True
        self.forfeited = range(0)
        self.voided = set()
        self.endings = 0
        self.waiters = Waiters()

    def send(self, samples):
        taken = samples[: self.room]
        self.sent += taken
        self.room -= len(taken)
        return len(taken)

    def receipt(self, position=None):
        return Receipt(self, len(self.sent))

    def void_positions(self, count):
        self.voided.update(range(len(self.sent), len(self.sent) + count))

    def ended(self):
        self.endings += 1


def numbered(count, first=0):
    return [str(number).encode() for number in range(first, first + count)]
