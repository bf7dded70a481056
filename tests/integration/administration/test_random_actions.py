"""Random administrator actions under traffic: every confirmed message is delivered, retained, or counted as deleted.

`ADMIN_ACTIONS` sets the number of actions, and `SEED` their sequence. A failure prints the actions so far.
"""

import asyncio
import os
import shutil
import signal
from contextlib import asynccontextmanager
from random import Random
from typing import NamedTuple

import pytest

from integration.cli.command import forebay
from support.common.environment import SCALE, SEED

pytestmark = pytest.mark.slow

ACTIONS = int(os.environ.get("ADMIN_ACTIONS", 20 * SCALE))
AUDIT_EVERY = 20
SOURCES = ("orders", "ordres", "bills", "expiring", "capped")
NAMES = (*SOURCES, "dead")
LIMITS = {"expiring": {"ttl": "1s"}, "capped": {"maxLength": 20}}
# Counters do not survive SIGKILL, so limits account for their messages by dead-lettering them. Every queue needs the
# address, because a message keeps its expiry time when its data is reattached.
QUEUE_FIELDS = {name: {"deadLetter": {"address": "dead"}, **LIMITS.get(name, {})} for name in SOURCES}


class Saved(NamedTuple):
    """A backup or a copy of the data directory, and the state of the model when it was begun."""

    path: object
    confirmed: dict
    moved: bool


class Administrator:
    def __init__(self, site):
        self.site, self.workload = site, site.workload
        self.random = Random(SEED)
        self.fields = QUEUE_FIELDS if self.workload.kind == "Store" else {}
        self.saved = None
        self.moved = False
        """Whether data was given another name since the last audit."""
        self.purged = 0
        self.audited = set()

    def actions(self):
        """Yield every kind of action once in each round, in random order."""
        actions = [getattr(self, name) for name in dir(self) if name.startswith("do_")]
        actions = [action for action in actions if self.workload.redis or "redis" not in action.__name__]
        while True:
            yield from self.random.sample(actions, len(actions))

    def configure(self, names):
        self.site.children = {name: self.workload.child_spec(name) | self.fields.get(name, {}) for name in names}
        self.site.write()

    def some(self, names):
        return self.random.sample(sorted(names), self.random.randint(1, len(names)))

    @asynccontextmanager
    async def stopped(self, how=None):
        await self.site.stop(how or self.random.choice([signal.SIGTERM, signal.SIGKILL]))
        yield
        await self.site.start()

    async def do_apply_other_children(self):
        self.configure(self.some(NAMES))
        await self.site.apply()

    async def do_apply_some_files(self):
        await self.site.apply(only=["service", *self.some(self.site.children)[1:]])

    async def do_merge(self):
        before = await self.workload.depths()
        await self.site.apply("--merge", only=self.some(self.site.children))
        assert before.keys() <= (await self.workload.depths()).keys()

    async def do_rename(self):
        old, new = self.random.choice(sorted(self.site.children)), self.random.choice(NAMES)
        self.configure(sorted(self.site.children.keys() - {old} | {new}))
        await self.site.apply()

    async def do_reattach(self):
        pick, target, wanted = self.random.randrange(100), self.random.choice(SOURCES), self.random.random() < 0.5
        if wanted and (detached := await self.site.detached()):
            self.moved = True
            await self.site.command(
                "detached", "reattach", detached[pick % len(detached)]["id"], "--to", target, "--swap"
            )

    async def do_edit_while_stopped(self):
        async with self.stopped():
            self.configure(self.some(NAMES))

    async def do_sigterm(self):
        await self.site.restart()

    async def do_sigkill_during_apply(self):
        self.configure(self.some(NAMES))
        applying = asyncio.create_task(forebay("apply", "-f", self.site.files, "--data", self.site.data))
        await asyncio.sleep(self.random.uniform(0, 0.5))
        async with self.stopped(signal.SIGKILL):
            await applying

    async def do_apply_new_uids(self):
        self.site.new_uids()
        await self.site.apply()

    async def do_start_with_new_uids(self):
        async with self.stopped():
            self.site.new_uids()

    async def do_move_only_the_service_directory(self):
        site = self.site
        async with self.stopped():
            shutil.copytree(site.directory, site.root / "moving")
            shutil.rmtree(site.data)
            site.namespace, site.uid_prefix = self.random.choice(["default", "other"]), ""
            os.renames(site.root / "moving", site.directory)
            site.write()

    def _begin_saving(self, name):
        directory = self.site.root / "saved"
        shutil.rmtree(directory, ignore_errors=True)
        directory.mkdir()
        self.saved = Saved(directory / name, dict(self.workload.confirmed), self.moved)
        return self.saved.path

    async def do_back_up(self):
        await self.site.command("backup", self.workload.kind.lower(), self._begin_saving("backup.tar"))

    async def do_copy_the_directory(self):
        async with self.stopped():
            shutil.copytree(self.site.directory, self._begin_saving("copy"))

    async def do_restore(self):
        """Go back to the last backup or copy, with Redis left as it is. Later messages are given up on purpose."""
        site = self.site
        if self.saved is None:
            await self.do_back_up()
        async with self.stopped(), self.sending:
            shutil.rmtree(site.directory)
            if self.saved.path.is_dir():
                shutil.copytree(self.saved.path, site.directory)
            else:
                result = await forebay(
                    "restore", self.saved.path, "--data", site.data, "--name", f"{site.namespace}/main"
                )
                assert result.status == 0, result
            self.workload.confirmed = {n: name for n, name in self.saved.confirmed.items() if n not in self.audited}
            self.moved |= self.saved.moved

    async def do_flush_redis(self):
        await self.workload.redis.command("FLUSHALL")

    async def do_kill_redis(self):
        await self.workload.redis.kill()
        await self.workload.redis.start()

    @asynccontextmanager
    async def traffic(self):
        """Publish steadily, and consume more slowly, so that there always is a backlog."""
        random, done = Random(self.random.random()), asyncio.Event()
        self.sending = asyncio.Lock()

        async def publish():
            while not done.is_set():
                async with self.sending:
                    await self.workload.send(*NAMES * 2)
                await asyncio.sleep(0.05)

        async def consume():
            while not done.is_set():
                await self.workload.receive(random.choice(NAMES))
                await asyncio.sleep(1)

        tasks = asyncio.gather(publish(), consume())
        try:
            yield
        finally:
            done.set()
            await tasks

    async def audit(self):
        """Bring back and deliver all that is retained, and compare it with what was confirmed."""
        site, workload, purged = self.site, self.workload, 0
        if self.random.random() < 0.2 and (detached := await site.detached()):
            purged = (await site.command("detached", "purge", detached[0]["id"], "-o", "json")).json()["messages"]
        self.configure(NAMES)
        await site.apply()
        await workload.drain()
        for data in await site.detached():
            assert self.moved, f"not adopted by its name: {data}"
            await site.command("detached", "reattach", data["id"], "--to", "orders")
            await workload.drain()
        missing = {n: name for n, name in workload.confirmed.items() if not workload.received[n]}
        assert len(missing) <= purged, missing
        for n, name in () if self.moved else workload.confirmed.items():
            assert workload.received[n] <= {name, "dead" if self.fields and name in LIMITS else name}
        self.audited.update(workload.confirmed)
        self.purged += len(missing)
        workload.confirmed, self.moved = {}, False


@pytest.mark.timeout(300 + 10 * ACTIONS)
async def test_no_confirmed_message_is_lost(site):
    admin = Administrator(site)
    admin.configure(NAMES)
    await site.start()
    actions = admin.actions()
    for first in range(0, ACTIONS, AUDIT_EVERY):
        async with admin.traffic():
            for number in range(first, min(first + AUDIT_EVERY, ACTIONS)):
                action = next(actions)
                print(number, action.__name__)  # noqa: T201
                await site.workload.send(*NAMES * 5)
                await action()
        await admin.audit()
        print(f"{len(admin.audited)} confirmed messages audited, {admin.purged} of them purged")  # noqa: T201
    assert admin.audited
    assert not [line for line in site.log().splitlines() if '"level": "error"' in line]
