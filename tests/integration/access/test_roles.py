"""Each role, with the real commands, clients and console, against real services that require client certificates."""

import asyncio
from contextlib import nullcontext
from ipaddress import ip_address

import pytest
import pytest_asyncio
from cryptography.x509 import DNSName, IPAddress

from forebay.client import Store
from forebay.client.conduitservice import ConduitClient
from forebay.client.router import Dropped, DroppedError, Flag, Process, UndeliveredError
from forebay.common.errors import PermissionDeniedError
from forebay.common.network.address import Address
from forebay.console.server import ConsoleServer
from forebay.console.source import Endpoint, Ref, Resource
from integration.cli.command import forebay
from integration.console.installation import Installation, queue, resource
from support.common.certificate_authority import CertificateAuthority
from support.common.client_commands import ARTICLE
from support.common.console import console_session
from support.common.eventually import eventually
from support.common.ports import free_port
from support.router.threads import Inbox

pytestmark = [pytest.mark.slow, pytest.mark.asyncio(loop_scope="module")]

ROLES = ("sender", "receiver", "viewer")
RULES = [
    {"principal": "@forebay"},
    *({"principal": f"{role}.default.client.forebay", "methods": [f"role/{role}"]} for role in ROLES),
]
KINDS = {"store": "Store", "outfeed": "Outfeed", "announcer": "Announcer", "router": "Router", "conduit": "ConduitNode"}
HASH = "01" * 20
QUEUES = ("commands", "jobs", "positions", "shown")


class Services(Installation):
    """One service of each kind, named as its group of commands."""

    def __init__(self, directory):
        super().__init__(directory)
        authority, local = CertificateAuthority(), IPAddress(ip_address("127.0.0.1"))
        self.tls = {
            name: authority.write(directory / name, name, DNSName(f"{name}.default.client.forebay"), local)
            for name in (*ROLES, "kubectl")
        }
        spill = {"spillRef": {"name": "main"}}
        self.service("Store", "store", access=RULES, storage={"freeLimit": "64MiB"})
        self.service("Outfeed", "outfeed", access=RULES, history={"rejectOld": False}, **spill)
        self.service("Announcer", "announcer", "http", "udp", access=RULES)
        self.service("Router", "router", access=RULES)
        self.service("ConduitNode", "conduit", "udp", access=RULES, **spill)
        for manifest in self.manifests:
            for listener in manifest["spec"]["listeners"].values():
                listener["address"] = "127.0.0.1"
        self.manifests += [
            resource("Spill", "main", managed={}),
            resource("Peerfeed", "east", outfeedRef={"name": "outfeed"}, hosts=["127.0.0.1"], port=free_port()),
            *(queue(name, "store") for name in QUEUES),
        ]

    def client(self, kind, service, role, *arguments):
        return kind.connect(self.address(service), *arguments, tls=self.tls[role])

    async def command(self, role, line):
        """Run a command at the service that its first word names."""
        service, _, words = line.partition(": ") if ": " in line else (line.split()[0], "", line)
        words = [ARTICLE if word == "ARTICLE" else word for word in words.split()]
        return await forebay(*words, "--address", self.address(service), "--tls", self.tls[role])

    async def output(self, role, line):
        result = await self.command(role, line)
        assert result.status == 0, result.err
        return result.out


class ViewerSource:
    """Gives the console the services and the viewer's certificate, as `kubectl forebay console` does."""

    title, interval = "test", 1.0

    def __init__(self, services):
        self._services = services

    async def resources(self):
        return [Resource(Ref(kind, "default", name), {}) for name, kind in KINDS.items()]

    def connect(self, service):
        return nullcontext(Endpoint(self._services.address(service.name), self._services.tls["viewer"]))

    def diagnose(self, service):
        return ""


@pytest_asyncio.fixture(scope="module", loop_scope="module")
async def services(tmp_path_factory):
    services = Services(tmp_path_factory.mktemp("roles"))
    async with services.up("--tls", services.tls["kubectl"], "--console", "127.0.0.1:0"):
        yield services


async def test_store_commands_send_and_receive(services):
    for body in ("first", "second"):
        await services.output("sender", f"store publish commands --body {body} --publisher {body}")
    assert "first" in await services.output("receiver", "store browse commands")
    assert "first" in await services.output("receiver", "store get commands")
    assert "second" in await services.output("receiver", "store consume commands --limit 1")


async def test_store_worker_handles_the_job_of_a_sender(services):
    jobs = asyncio.Queue()
    async with (
        services.client(Store, "store", "sender") as sender,
        services.client(Store, "store", "receiver") as store,
    ):
        await sender.publish("jobs", b"job")
        async with store.worker("jobs", jobs.put):
            assert (await jobs.get()).body == b"job"
        with pytest.raises(PermissionDeniedError):
            await sender.get("jobs")
        with pytest.raises(PermissionDeniedError):
            await store.publish("jobs", b"job")


async def test_store_receiver_reads_by_position(services):
    async with services.client(Store, "store", "receiver") as store:
        token = await store.claim("positions", "reader")
        await store.positions("positions", token)
        assert await store.release("positions") == "reader"


async def test_outfeed_and_announcer_commands_send(services):
    assert "accepted" in await services.output("sender", "outfeed offer ARTICLE")
    await services.output("sender", f"announcer announce {HASH} --left 0")
    assert HASH in await services.output("receiver", f"announcer scrape {HASH}")


async def test_router_process_receives_what_the_command_sends(services):
    inbox = Inbox()
    async with services.client(Process, "router", "receiver", "office") as process:
        await process.thread("desk", inbox)
        assert "delivered to desk" in await services.output("sender", "router send desk order")


async def echo(thread, request):
    thread.reply(request, "answer", request.body)


async def test_router_sender_gets_replies_and_nothing_else(services):
    inbox, prices = Inbox(), Inbox()
    async with (
        services.client(Process, "router", "sender", "till") as sender,
        services.client(Process, "router", "receiver", "office") as receiver,
        services.client(Process, "router", "kubectl", "admin") as admin,
    ):
        (await receiver.thread("clerk", echo)).join("clerks")
        (await receiver.thread("board", prices)).join("prices")
        await receiver.thread("joined")
        till, other = await sender.thread("till", inbox), await admin.thread("other", echo)
        assert (await till.request("clerks", "ask", b"1", balanced=True)).body == b"1"
        assert "price" in await services.output("sender", "router send clerk ask price --reply 30")
        await services.output("sender", "router send prices change --group")
        await prices.wait_for_messages(1)
        for attempt in (other.send_confirmed, other.request):
            with pytest.raises(DroppedError, match=r"skal-drop-denied: sender\..* add role/receiver"):
                await attempt("till", "secret")
        # The refused messages leave no gap before the reply.
        assert (await till.request("other", "ask", b"2")).body == b"2"
        await admin.flush()
        member = await sender.thread("member", inbox)
        member.join("prices")
        await eventually(member.ended.done)
        assert (await till.request("clerk", "ask", b"3")).body == b"3"
    assert inbox.messages == []


async def test_router_receiver_sends_nothing_but_replies(services):
    inbox, events = Inbox(), Inbox()
    async with (
        services.client(Process, "router", "receiver", "office") as receiver,
        services.client(Process, "router", "kubectl", "admin") as admin,
    ):
        safe = await admin.thread("safe", inbox)
        safe.join("safes")
        clerk = await receiver.thread("teller", echo, on_event=events.on_event)
        for recipient, balanced in (("safe", False), ("safes", True)):
            with pytest.raises(DroppedError, match="add role/sender"):
                await clerk.request(recipient, "open", balanced=balanced)
        clerk.send("safe", "open", flags=Flag.REPLY)
        clerk.multicast("safes", "open", flags=Flag.REPLY)
        [dropped] = await events.wait_for_events(Dropped)
        assert dropped.name == "skal-drop-denied"
        # Without `on_event`, neither a refusal that a caller gets nor an allowed loss makes the block raise.
        deaf = await receiver.thread("deaf")
        deaf.send("safe", "open", flags=Flag.NONE)
        deaf.multicast("safes", "open")
        with pytest.raises(DroppedError, match="add role/sender"):
            await deaf.send_confirmed("safe", "open")
        deaf.send("safe", "open")
        with pytest.raises(UndeliveredError, match=r"^1 sent message .* add role/sender"):
            await receiver.flush()
        assert (await safe.request("teller", "ask", b"1")).body == b"1"
        for line in ("safe open", "safes open --group"):
            result = await services.command("receiver", f"router send {line}")
            assert (result.status, "add role/sender" in " ".join(result.err.split())) == (1, True)
    assert inbox.messages == []


async def test_conduit_commands_send_and_receive_durably(services):
    await services.output("receiver", "conduit subscriptions create orders /orders/**")
    await services.output("sender", "conduit pub /orders/one rope --durable")
    assert "rope" in await services.output("receiver", "conduit sub /orders/** --durable orders --limit 1")


async def test_conduit_clients_publish_and_subscribe(services):
    async with (
        services.client(ConduitClient, "conduit", "sender") as sender,
        services.client(ConduitClient, "conduit", "receiver") as receiver,
        sender.attach("sender") as sending,
        receiver.attach("receiver") as receiving,
    ):
        await sending.resource("/meters/one")
        await sending.token("/meters/alive")
        await receiving.selection("/meters/**")
        subscription = await receiving.subscribe("/meters/one")
        await (await sending.publisher("/meters/one")).deliver([b"7"])
        assert (await anext(subscription)).samples == [b"7"]
        with pytest.raises(PermissionDeniedError):
            await sending.subscribe("/meters/one")
        with pytest.raises(PermissionDeniedError):
            await receiving.publisher("/meters/one")


@pytest.mark.parametrize(
    "line",
    [
        "store status",
        "store queue shown",
        "store top --once",
        "store: detached list",
        "store: losses list",
        "store: status",
        "outfeed peers",
        "outfeed dead-letters east",
        "outfeed explain ARTICLE",
        "announcer swarms",
        "router threads",
        "router alarms",
        "conduit declarations",
        "conduit subscriptions list",
    ],
)
async def test_viewer_runs_the_commands_that_only_show(services, line):
    result = await services.command("viewer", line)
    # `status` also exits with 1 if the service has a problem.
    assert ("may not call" in result.out + result.err, result.status in (0, 1), bool(result.out)) == (False, True, True)


@pytest.mark.parametrize(
    ("role", "line", "method"),
    [
        ("viewer", "store consume shown", "Consume"),
        ("viewer", "store browse shown", "Browse"),
        ("viewer", "outfeed pause east", "Pause"),
        ("viewer", f"announcer announce {HASH}", "Announce"),
        ("viewer", "router send desk order", "Attach"),
        ("viewer", "conduit sub /orders/** --limit 1", "Attach"),
        ("receiver", "outfeed offer ARTICLE", "Offer"),
        ("receiver", "conduit subscriptions delete orders", "DeleteSubscription"),
        ("sender", "store purge shown --yes", "Purge"),
        ("sender", "router trace", "Trace"),
    ],
)
async def test_command_outside_the_role_is_refused(services, role, line, method):
    result = await services.command(role, line)
    assert result.status == 1
    assert f"Service/{method}: add a rule" in " ".join(result.err.split())


async def test_console_of_a_viewer_shows_every_service_and_changes_nothing(services):
    server = ConsoleServer(Address("127.0.0.1", 0), lambda: ViewerSource(services))
    async with server, console_session(await server.start()) as console:
        await services.output("kubectl", "store publish shown --body kept")
        await console.sees("/r/StoreQueue/default/shown", "Ready 1")
        await console.sees("/r/Peerfeed/default/east", "east")
        for name, kind in KINDS.items():
            state = "degraded" if kind == "Outfeed" else "ready"  # Its peer is not running.
            text = await console.sees(f"/r/{kind}/default/{name}", f"{name} {state}")
            assert "may not call" not in text
        assert "may not call" not in await console.text("/problems")
        assert (await console.submit("/r/StoreQueue/default/shown/purge", confirm="shown"))[0] == 403
        assert (await console.submit("/r/StoreQueue/default/shown/publish", address="shown"))[0] == 403
