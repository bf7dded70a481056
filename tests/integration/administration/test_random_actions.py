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
LIMITS = {"expiring": {"ttl": "1s"}, "capped": {"maxLength": 20, "overflow": "DropHead"}}
# Counters do not survive SIGKILL, so limits account for their messages by dead-lettering them. Every queue needs the
# address, because a message keeps its expiry time when its data is reattached.
QUEUE_FIELDS = {name: {"deadLetter": {"address": "dead"}, **LIMITS.get(name, {})} for name in SOURCES}


class Saved(NamedTuple):
    """A backup or a copy of the data directory, and the state of the model when it was begun."""

    path: object
    confirmed: dict
    moved: bool


class Administrator:
    def __init__(self, deployment):
        self.deployment, self.workload = deployment, deployment.workload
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
        names = self.with_target(names)
        self.deployment.children = {name: self.workload.child_spec(name) | self.fields.get(name, {}) for name in names}
        self.deployment.write()

    def with_target(self, names):
        """Keep the dead-letter target beside the length limit, which would set aside the letters that wait for it."""
        return [*names, "dead"] if self.fields and "capped" in names and "dead" not in names else names

    def some(self, names):
        return self.random.sample(sorted(names), self.random.randint(1, len(names)))

    @asynccontextmanager
    async def stopped(self, how=None):
        await self.deployment.stop(how or self.random.choice([signal.SIGTERM, signal.SIGKILL]))
        yield
        await self.deployment.start()

    async def do_apply_other_children(self):
        self.configure(self.some(NAMES))
        await self.deployment.apply()

    async def do_apply_some_files(self):
        names = self.with_target(self.some(self.deployment.children)[1:])
        await self.deployment.apply(only=["service", *names])

    async def do_merge(self):
        before = await self.workload.depths()
        await self.deployment.apply("--merge", only=self.with_target(self.some(self.deployment.children)))
        assert before.keys() <= (await self.workload.depths()).keys()

    async def do_rename(self):
        old, new = self.random.choice(sorted(self.deployment.children)), self.random.choice(NAMES)
        self.configure(sorted(self.deployment.children.keys() - {old} | {new}))
        await self.deployment.apply()

    async def do_reattach(self):
        pick, target, wanted = self.random.randrange(100), self.random.choice(SOURCES), self.random.random() < 0.5
        if wanted and (detached := await self.deployment.detached()):
            self.moved = True
            await self.deployment.command(
                "detached", "reattach", detached[pick % len(detached)]["id"], "--to", target, "--swap"
            )

    async def do_edit_while_stopped(self):
        async with self.stopped():
            self.configure(self.some(NAMES))

    async def do_sigterm(self):
        await self.deployment.restart()

    async def do_sigkill_during_apply(self):
        self.configure(self.some(NAMES))
        applying = asyncio.create_task(forebay("apply", "-f", self.deployment.files, "--data", self.deployment.data))
        await asyncio.sleep(self.random.uniform(0, 0.5))
        async with self.stopped(signal.SIGKILL):
            await applying

    async def do_apply_new_uids(self):
        self.deployment.new_uids()
        await self.deployment.apply()

    async def do_start_with_new_uids(self):
        async with self.stopped():
            self.deployment.new_uids()

    async def do_move_only_the_service_directory(self):
        deployment = self.deployment
        async with self.stopped():
            shutil.copytree(deployment.directory, deployment.root / "moving")
            shutil.rmtree(deployment.data)
            deployment.namespace, deployment.uid_prefix = self.random.choice(["default", "other"]), ""
            os.renames(deployment.root / "moving", deployment.directory)
            deployment.write()

    def _begin_saving(self, name):
        directory = self.deployment.root / "saved"
        shutil.rmtree(directory, ignore_errors=True)
        directory.mkdir()
        self.saved = Saved(directory / name, dict(self.workload.confirmed), self.moved)
        return self.saved.path

    async def do_back_up(self):
        await self.deployment.command("backup", self.workload.kind.lower(), self._begin_saving("backup.tar"))

    async def do_copy_the_directory(self):
        async with self.stopped():
            shutil.copytree(self.deployment.directory, self._begin_saving("copy"))

    async def do_restore(self):
        """Go back to the last backup or copy, with Redis left as it is. Later messages are given up on purpose."""
        deployment = self.deployment
        if self.saved is None:
            await self.do_back_up()
        async with self.stopped(), self.sending:
            shutil.rmtree(deployment.directory)
            if self.saved.path.is_dir():
                shutil.copytree(self.saved.path, deployment.directory)
            else:
                result = await forebay(
                    "restore", self.saved.path, "--data", deployment.data, "--name", f"{deployment.namespace}/main"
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
        deployment, workload, purged = self.deployment, self.workload, 0
        if self.random.random() < 0.2 and (detached := await deployment.detached()):
            purged = (await deployment.command("detached", "purge", detached[0]["id"], "--yes", "-o", "json")).json()[
                "messages"
            ]
        self.configure(NAMES)
        await deployment.apply()
        await workload.drain()
        for data in await deployment.detached():
            assert self.moved, f"not adopted by its name: {data}"
            await deployment.command("detached", "reattach", data["id"], "--to", "orders")
            await workload.drain()
        missing = {n: name for n, name in workload.confirmed.items() if not workload.received[n]}
        assert len(missing) <= purged, missing
        for n, name in () if self.moved else workload.confirmed.items():
            assert workload.received[n] <= {name, "dead" if self.fields and name in LIMITS else name}
        self.audited.update(workload.confirmed)
        self.purged += len(missing)
        workload.confirmed, self.moved = {}, False


@pytest.mark.timeout(300 + 10 * ACTIONS)
async def test_random_administrator_actions_lose_no_confirmed_message(deployment):
    admin = Administrator(deployment)
    if deployment.workload.kind == "Store":
        deployment.enable_amqp()
    admin.configure(NAMES)
    await deployment.start()
    actions = admin.actions()
    for first in range(0, ACTIONS, AUDIT_EVERY):
        async with admin.traffic():
            for number in range(first, min(first + AUDIT_EVERY, ACTIONS)):
                action = next(actions)
                print(number, action.__name__)  # noqa: T201
                await deployment.workload.send(*NAMES * 5)
                await action()
        await admin.audit()
        print(f"{len(admin.audited)} confirmed messages audited, {admin.purged} of them purged")  # noqa: T201
    assert admin.audited
    assert not [line for line in deployment.log().splitlines() if '"level": "error"' in line]
