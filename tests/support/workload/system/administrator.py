"""What an administrator does to a running installation. Each action is a method."""

import signal
from collections.abc import Awaitable
from functools import partial
from itertools import count
from random import Random

from forebay.client import PermissionDeniedError, UnauthenticatedError
from forebay.client.shovel import ShovelClient
from forebay.pb.shovel.v1 import shovel_pb2 as pb
from support.workload.system.archive import Archive
from support.workload.system.clients import AmqpClient, log_in
from support.workload.system.installation import TENANTS, Callback, Installation, Manifest, until


class Administrator:
    def __init__(self, site: Installation, archive: Archive | None, random: Random) -> None:
        self._site = site
        self._archive = archive
        self._random = random
        self._numbers = count()
        self._follow_ups: list[Callback] = []
        site.define_queue("shop", "payroll")
        site.define_user("intern", "shop", read="^drafts$")
        site.define_user("leaver", "shop")

    async def follow_up(self) -> None:
        """Complete the step's action, now that its clients have disconnected."""
        while self._follow_ups:
            await self._follow_ups.pop()()

    async def apply(self) -> None:
        """Add a queue, and a policy that sets a generous limit on the tenants' queues."""
        number = next(self._numbers)
        self._site.add_to_store("StoreQueue", f"added-{number}")
        policy = {"virtualHost": self._random.choice(TENANTS), "pattern": ".*", "priority": number, "operator": True}
        self._site.add_to_store("StorePolicy", f"cap-{number}", **policy, maxLength=10_000 - number)
        await self._site.apply()

    async def narrow(self) -> None:
        """Take the right to declare queues from a tenant's applications, which must keep working."""
        tenant = self._random.choice(TENANTS)

        async def allow(pattern: str, *, declares: bool) -> None:
            self._permission(tenant)["configure"] = pattern
            await self._site.apply()
            async with AmqpClient(self._site, tenant) as client:
                allowed = await client.is_allowed("queue_declare", "scratch")
            assert allowed == declares, f"the permission {pattern} of {tenant} is not in effect"
            async with log_in(self._site, tenant) as store:
                allowed = await _is_allowed(store.declare_queue("scratch", durable=False))
            assert allowed == declares, f"the permission {pattern} of {tenant} is not in effect for gRPC"

        await allow("^amq[.]", declares=False)
        self._follow_ups.append(partial(allow, ".*", declares=True))

    async def reload_invalid(self) -> None:
        """Reload files that have a misspelled field, and that move a permission from one user to another."""

        async def is_revoked() -> None:
            assert not await self._reads_payroll("leaver"), "a rejected reload has not revoked access"

        assert await self._reads_payroll("leaver"), "a corrected configuration has not restored access"
        self._swap_readers()
        self._site.add_to_store("StoreQueue", "misspelled", maxLenght=1)
        self._site.write()
        self._site.process.send(signal.SIGHUP)
        await until(is_revoked)
        assert not await self._reads_payroll("intern"), "a rejected reload has granted access"
        self._swap_readers()
        del self._site.manifests["StoreQueue", "misspelled"]
        await self._site.apply()

    async def rotate(self) -> None:
        """Replace a tenant's password as the manual describes."""
        tenant = self._random.choice(TENANTS)
        user, old, new = (
            self._site.spec("StoreUser", tenant),
            self._site.passwords[tenant],
            f"new-{next(self._numbers)}",
        )
        self._site.add({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": new}, "stringData": {"key": new}})
        user["secondPasswordFrom"] = {"secretRef": {"name": new, "key": "key"}}
        await self._site.apply()
        self._site.passwords[tenant] = new

        async def revoke_old() -> None:
            user.pop("passwordHashFrom", None)
            user["passwordFrom"] = user.pop("secondPasswordFrom")
            await self._site.apply()
            async with AmqpClient(self._site, tenant) as client:
                assert not await client.accepts(old), f"the old password of {tenant} still works"
            async with log_in(self._site, tenant, password=old) as store:
                assert not await _is_allowed(store.queues()), f"the old password of {tenant} still works for gRPC"

        self._follow_ups.append(revoke_old)

    async def pause(self) -> None:
        await self._set_paused(paused=True)
        await self._set_paused(paused=False)

    async def restart(self) -> None:
        await self._site.stop()
        await self._site.start()

    async def kill(self) -> None:
        await self._site.kill()
        await self._site.start()

    async def kill_redis(self) -> None:
        """Kill the embedded servers, which `forebay up` then restarts."""
        servers = [child for child in self._site.children() if "valkey" in child.name()]
        assert servers, "`forebay up` runs no Valkey server"
        for server in servers:
            server.kill()

    async def back_up(self) -> None:
        await self._site.command("restore", await self._back_up("main"), "--verify-only")

    async def hand_over(self) -> None:
        await self._site.replace_primary(kill=False)

    async def kill_primary(self) -> None:
        await self._site.replace_primary(kill=True)

    async def roll_out(self) -> None:
        """Restart one pod at a time, and the primary last, as the operator does."""
        await self._site.replace_mirrors()
        await self.hand_over()

    async def restore(self) -> None:
        """Replace the volume of every Store with its backup."""
        await self._set_paused(paused=True)
        backups = [await self._back_up(name) for name in self._site.names("Store")]
        await self._site.kill()
        (self._site.data / "store").rename(self._site.directory / f"lost-{next(self._numbers)}")
        for file in backups:
            await self._site.command("restore", file, "--data", self._site.data)
        await self._site.start()
        await self._set_paused(paused=False)

    async def compact(self) -> None:
        await self._site.command("spark", "compact", "-f", self._site.file, "--data", self._site.data, "--cores", 1)

    async def backfill(self) -> None:
        await self._archive.backfill()

    async def replay(self) -> None:
        await self._archive.replay()

    async def _back_up(self, store: str) -> str:
        file = str(self._site.directory / f"backup-{next(self._numbers)}.tar")
        await self._site.command("backup", "store", file, "--address", self._site.address(store))
        return file

    async def _set_paused(self, *, paused: bool) -> None:
        async def is_in_effect(name: str) -> None:
            async with ShovelClient.connect(self._site.address(name, "Shovel")) as client:
                state = (await client.status()).state
            assert (state == pb.SHOVEL_STATE_PAUSED) == paused, f"Shovel {name} is {pb.ShovelState.Name(state)}"

        for name in self._site.names("Shovel"):
            self._site.spec("Shovel", name)["pause"] = paused
        await self._site.apply()
        for name in self._site.names("Shovel"):
            await until(partial(is_in_effect, name))

    def _permission(self, user: str) -> Manifest:
        return self._site.spec("StoreUser", user)["permissions"][0]

    def _swap_readers(self) -> None:
        intern, leaver = self._permission("intern"), self._permission("leaver")
        intern["read"], leaver["read"] = leaver["read"], intern["read"]

    async def _reads_payroll(self, user: str) -> bool:
        async with AmqpClient(self._site, "shop", user=user) as client:
            allowed = await client.is_allowed("basic_get", "payroll")
        async with log_in(self._site, "shop", user=user) as store:
            assert await _is_allowed(store.get("payroll")) == allowed, f"gRPC and AMQP disagree about {user}"
        return allowed


async def _is_allowed(call: Awaitable[object]) -> bool:
    try:
        await call
    except PermissionDeniedError, UnauthenticatedError:
        return False
    return True
