"""Who may make a gRPC call with a password, and what becomes of its connection."""

import asyncio
from base64 import b64encode
from contextlib import asynccontextmanager
from types import SimpleNamespace

import pytest

from forebay.common.errors import ServiceError
from forebay.common.grpc.login_metadata import login_metadata
from forebay.runtime import GrpcSettings, Host, HostSettings
from forebay.runtime.grpc.socket_context import GrpcServerInfo
from forebay.runtime.state import Phase
from forebay.store.access.authenticator import FREE_GUESSES
from forebay.store.access.grpc_callers import SERVICE, GrpcCallers
from forebay.store.listeners.connections import IDLE_SECONDS
from support.store.socketless import EVERYTHING, PASSWORD
from unit.store.permissions.clients import Amqp, RefusedError

REMOTE, LOCAL = "ipv4:192.0.2.1:1000", "ipv4:127.0.0.1:1000"
APP = login_metadata("app", PASSWORD, None)


class Server:
    """The checks of a gRPC server without TLS, as `forebay up --listen` runs it."""

    def __init__(self, store):
        settings = GrpcSettings(requires_login=True)
        host = Host(store.service, HostSettings(grpc=settings))
        host.state.phase = Phase.READY
        self.store = store
        self._guard = host._call_guard
        store.service.listening(GrpcServerInfo(settings, 0, self._guard))

    @asynccontextmanager
    async def call(self, metadata, peer=REMOTE, method=f"{SERVICE}/Get", *, streaming=False):
        """Yield the principal of a call. A refusal is a `RefusedError` with the status."""

        async def abort(status):
            raise RefusedError(f"{status.code.name} {status.details}")

        context = SimpleNamespace(
            invocation_metadata=lambda: metadata,
            peer=lambda: peer,
            auth_context=dict,
            time_remaining=lambda: None,
            code=lambda: None,
            abort_with_status=abort,
        )
        async with self._guard.around(method, streaming, context):
            yield self.principal()

    def principal(self):
        return GrpcCallers.principal(self.store.service._callers, None)

    async def identify(self, *arguments):
        try:
            async with self.call(*arguments) as principal:
                return principal.name or "unrestricted"
        except RefusedError as error:
            return str(error).split()[0]

    async def stream(self, metadata, peer=REMOTE):
        """Return the task of an open stream."""
        opened = asyncio.Event()

        async def run():
            async with self.call(metadata, peer, f"{SERVICE}/Consume", streaming=True):
                opened.set()
                await asyncio.Event().wait()

        task = asyncio.create_task(run())
        await opened.wait()
        return task

    async def listed(self, user=None):
        return [(each.user, each.virtual_host) for each in (await self.store.call("ListConnections", user)).connections]


@pytest.fixture
async def server(store):
    store.spec = {"virtualHosts": [{"name": "shop"}, {"name": "other"}]}
    store.user("app", EVERYTHING, EVERYTHING | {"virtualHost": "shop"}, passwords=[PASSWORD, "second"])
    store.user("local", EVERYTHING, loopbackOnly=True)
    store.user("single", EVERYTHING, limits={"maxConnections": 1})
    store.user("admin", EVERYTHING, tags=["administrator"])
    async with store.running():
        yield Server(store)


def basic(credentials):
    return [("authorization", f"Basic {b64encode(credentials).decode()}")]


LOGINS = [
    (APP, REMOTE, "app"),
    (APP, LOCAL, "app"),
    (login_metadata("app", "second", "shop"), REMOTE, "app"),
    ([("authorization", dict(APP)["authorization"].replace("Basic", "BASIC "))], LOCAL, "app"),
    (login_metadata("app", PASSWORD, "other"), REMOTE, "PERMISSION_DENIED"),
    (login_metadata("app", PASSWORD, "missing"), REMOTE, "NOT_FOUND"),
    (login_metadata("app", "wrong", None), LOCAL, "UNAUTHENTICATED"),
    (login_metadata("stranger", PASSWORD, None), LOCAL, "UNAUTHENTICATED"),
    (login_metadata("local", PASSWORD, None), REMOTE, "UNAUTHENTICATED"),
    (login_metadata("local", PASSWORD, None), LOCAL, "local"),
    ([*login_metadata("local", PASSWORD, None), ("forebay-origin", LOCAL)], REMOTE, "UNAUTHENTICATED"),
    (basic(b"app:"), LOCAL, "UNAUTHENTICATED"),
    (basic(b"app"), LOCAL, "UNAUTHENTICATED"),
    (basic(b"\xff:secret"), LOCAL, "UNAUTHENTICATED"),
    ([("authorization", "Basic !")], LOCAL, "UNAUTHENTICATED"),
    ([("authorization", "Bearer token")], REMOTE, "UNAUTHENTICATED"),
    (login_metadata(None, None, "shop"), REMOTE, "UNAUTHENTICATED"),
    (login_metadata(None, None, "missing"), LOCAL, "NOT_FOUND"),
    ((), REMOTE, "UNAUTHENTICATED"),
    ((), LOCAL, "unrestricted"),
]


async def test_each_login_gives_exactly_its_identity(server):
    assert [await server.identify(*row[:2]) for row in LOGINS] == [row[2] for row in LOGINS]


@pytest.mark.parametrize("peer", [REMOTE, LOCAL])
async def test_password_allows_no_service_that_ignores_permissions(server, peer):
    admin = login_metadata("admin", PASSWORD, None)
    for method in (
        "config.v1.ConfigService/Apply",
        "backup.v1.BackupService/Backup",
        "store.v1.MirrorService/Replicate",
    ):
        assert await server.identify(admin, peer, f"forebay.{method}") == "PERMISSION_DENIED"


async def test_guesses_are_throttled_by_address_and_their_cause_is_only_in_the_events(server):
    for number in range(FREE_GUESSES):
        await server.identify(login_metadata("app", f"guess-{number}", None))
    assert await server.identify(APP, "ipv4:192.0.2.1:2000") == "UNAUTHENTICATED"
    assert await server.identify(APP, "ipv4:192.0.2.2:1000") == "app"
    events = await server.store.call("ListClientEvents")
    assert events.events[0].reason == "LOGIN_THROTTLED"
    assert "guess-" not in str(events)


async def test_right_password_gets_in_while_two_outdated_ones_alternate(server):
    for password in ("spring", "summer") * FREE_GUESSES:
        assert await server.identify(login_metadata("app", password, None)) == "UNAUTHENTICATED"
    assert await server.identify(APP) == "app"


async def test_password_is_hashed_only_for_the_first_call_of_a_connection(server, monkeypatch):
    await server.identify(APP)
    monkeypatch.delattr("forebay.store.access.user.PasswordHash.accepts")
    assert await server.identify(APP) == "app"


async def test_removed_password_ends_only_its_own_calls_and_is_not_remembered(server):
    second = login_metadata("app", "second", None)
    kept, revoked = await server.stream(APP), await server.stream(second)
    async with server.call(second):
        server.store.user("app", EVERYTHING, EVERYTHING | {"virtualHost": "shop"})
        await server.store.apply()
        with pytest.raises(ServiceError, match="StoreUser has changed"):  # Its request may arrive only now.
            server.principal()
    with pytest.raises(RefusedError, match="StoreUser has changed"):
        await revoked
    assert [await server.identify(second), kept.done()] == ["UNAUTHENTICATED", False]
    kept.cancel()


async def test_connection_is_listed_until_it_has_been_idle_for_a_while(server):
    await server.identify(login_metadata("app", PASSWORD, "shop"))
    anonymous = await server.stream((), LOCAL)
    assert await server.listed() == [("app", "shop"), ("", "")]
    assert [await server.listed(user) for user in ("app", "admin")] == [[("app", "shop")], []]
    server.store.clock.advance(IDLE_SECONDS)
    assert await server.listed() == [("", "")]
    anonymous.cancel()


async def test_only_its_user_or_an_administrator_closes_a_connection(server):
    stream = await server.stream(APP)
    with pytest.raises(ServiceError, match="no connection matches"):
        await server.store.call("CloseConnections", "local", user="app")
    await server.store.call("CloseConnections", "admin", connection="192.0.2.1:1000")
    with pytest.raises(RefusedError, match="an administrator has closed"):
        await stream
    assert [await server.listed(), await server.identify(APP)] == [[], "app"]


async def test_limit_counts_grpc_and_amqp_connections_together_but_idle_ones_give_way(server):
    single, elsewhere = login_metadata("single", PASSWORD, None), "ipv4:192.0.2.1:2000"
    async with server.call(single):
        assert await server.identify(single, elsewhere) == "RESOURCE_EXHAUSTED"
        with pytest.raises(RefusedError, match="limit of 1 connection:"):
            await Amqp(server.store).login("single")
    assert await server.identify(single, elsewhere) == "single"
    await Amqp(server.store).login("single")
    assert await server.identify(single) == "RESOURCE_EXHAUSTED"


async def test_call_is_charged_to_its_virtual_host(server):
    async with server.call(login_metadata("app", PASSWORD, "shop")):
        call = server._guard.current_call()
    assert (call.tenant, call.is_administrator) == ("shop", False)
    assert "Basic" not in repr(call)
