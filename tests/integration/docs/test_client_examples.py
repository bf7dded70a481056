"""The Go and Node.js programs in examples/clients, against real services."""

import asyncio
import subprocess
from asyncio.subprocess import PIPE
from contextlib import AsyncExitStack, asynccontextmanager, contextmanager
from ipaddress import ip_address

import grpc
import pytest
from cryptography import x509

from forebay.pb.conduit.v1 import conduit_pb2, conduit_pb2_grpc
from support.announcer.server import AnnouncerServer
from support.common.certificate_authority import CertificateAuthority
from support.common.client_examples import (
    BUILD_COMMANDS,
    ENVIRONMENT,
    PROGRAMS,
    build_examples,
    has_failed_on_all_connections,
    results,
)
from support.common.eventually import eventually
from support.common.link_model import duplex
from support.common.lossy_proxy import TcpProxy
from support.common.processes import Running
from support.conduit.server import ConduitProcess
from support.outfeed.server import OutfeedServer
from support.peers.valkey import run_valkey
from support.router.server import RouterProcess
from support.store.server import StoreServer
from support.suite.cases import long_except

pytestmark = pytest.mark.slow

each_language = pytest.mark.parametrize("language", BUILD_COMMANDS)
each_program = pytest.mark.parametrize("program", PROGRAMS)


class Examples:
    """Runs the programs, and builds those of a language on first use."""

    def __init__(self, scratch):
        self._scratch = scratch
        self._built = {}

    def command(self, language, program):
        if language not in self._built:
            self._built[language] = build_examples(language, self._scratch / language)
        directory = self._built[language]
        return [directory / "bin" / program] if language == "Go" else ["node", directory / f"{program}.js"]

    async def run(self, language, program, *arguments):
        """Return the exit status, the output and the log."""
        command = [*self.command(language, program), *arguments]
        result = await asyncio.to_thread(
            subprocess.run, command, env=ENVIRONMENT, capture_output=True, text=True, check=False, timeout=120
        )
        return result.returncode, result.stdout, result.stderr

    @contextmanager
    def started(self, language, program, log, *arguments):
        running = Running([*self.command(language, program), *arguments], log, ENVIRONMENT)
        try:
            yield running
        finally:
            running.kill()


@pytest.fixture(scope="module")
def examples(tmp_path_factory):
    return Examples(tmp_path_factory.mktemp("examples"))


@pytest.fixture
async def server(program, tmp_path):
    """The program's service, not yet started."""
    async with AsyncExitStack() as stack:
        match program:
            case "store":
                server = StoreServer(tmp_path)
                server.queue("orders", bindings=["orders.#"])
            case "router":
                server = RouterProcess(tmp_path, "east")
            case "conduit":
                server = ConduitProcess(tmp_path, "press")
            case "outfeed":
                redis = await stack.enter_async_context(run_valkey())
                server = OutfeedServer(tmp_path, redis.url, watch=False)
            case "announcer":
                server = AnnouncerServer(tmp_path)
        stack.push_async_callback(server.close)
        yield server


def certify(server):
    """Give a service and its client certificates of a new CA, and return the client's mounted Secret."""
    authority = CertificateAuthority()
    names = x509.DNSName("localhost"), x509.IPAddress(ip_address("127.0.0.1"))
    server.server_tls = authority.write(server.directory / "server", "server", *names)
    server.operator_tls = authority.write(server.directory / "operator", "operator")
    secret = authority.write(server.directory / "client", "app")
    (secret / "FOREBAY_ADDRESS").write_text(f"localhost:{server.grpc_port}")
    return secret


async def until_output(running, check):
    await eventually(lambda: check(running.log.read_text()) or not running.running)
    assert running.running, running.tail()


async def until_next_result(running):
    before = len(results(running.log.read_text()))
    await until_output(running, lambda output: len(results(output)) > before)


@each_program
@each_language
async def test_example_exchanges_one_message_and_exits(examples, language, program, server):
    greeting = f"hello from {language}"
    expected = {
        "store": greeting,
        "router": greeting.upper(),
        "conduit": f"/plant/oven-1/temp {greeting}",
        "outfeed": f"OUTCOME_NO_PEER {greeting}",
        "announcer": "seeders: 1",
    }
    arguments = [f"localhost:{server.grpc_port}", certify(server)] if program == "router" else [server.address]
    await server.start()
    # A second run would see a seeder that the first has left behind.
    for _ in range(2 if program == "announcer" else 1):
        assert await examples.run(language, program, *arguments) == (0, f"{expected[program]}\n", "")
    if program == "store":
        await assert_queue_is_empty(server)


async def assert_queue_is_empty(server):
    async with server.client() as client:
        queue = await client.queue("orders")
    assert not queue.status.messages


@pytest.mark.parametrize("program", long_except(["store", "router"], PROGRAMS, "a further example that reconnects"))
@each_language
async def test_example_outlasts_a_restart_with_a_new_ca_and_stops_on_sigterm(
    examples, language, program, server, tmp_path
):
    secret = certify(server)
    await server.start()
    with examples.started(language, program, tmp_path / "output", "--loop", secret) as running:
        await until_next_result(running)
        await server.stop()
        await until_output(running, lambda output: has_failed_on_all_connections(program, output))
        certify(server)
        await server.start()
        await until_next_result(running)
        assert await asyncio.to_thread(running.stop) == 0, running.tail()
    numbers = set(results(running.log.read_text()))
    assert numbers >= set(range(1, max(numbers)))


@pytest.mark.parametrize("program", ["store"])
@each_language
async def test_example_fails_if_no_queue_takes_its_message(examples, language, server):
    server.queue("orders", bindings=["invoices.#"])
    await server.start()
    status, _, log = await examples.run(language, "store", "--loop", server.address)
    assert status == 1
    assert "OUTCOME_UNROUTED" in log


@pytest.mark.parametrize("program", ["router"])
@each_language
async def test_example_does_not_retry_denied_access(examples, language, server):
    secret = certify(server)
    server.spec["access"] = [{"principal": "another"}]
    await server.start()
    status, _, log = await examples.run(language, "router", "--loop", secret)
    assert status == 1
    assert "denied" in log.lower()


@pytest.mark.parametrize("program", ["store"])
async def test_go_job_runs_once_although_its_acknowledgement_is_cut_off(examples, server, tmp_path):
    await server.start()
    forward, backward = duplex()
    forward.delay = 0.5
    async with TcpProxy(("127.0.0.1", server.grpc_port), forward=forward, backward=backward) as proxy:
        with examples.started("Go", "store", tmp_path / "output", proxy.address) as running:
            await eventually(running.log.read_text)
            proxy.cut()
            forward.delay = 0
            assert await asyncio.to_thread(running.wait, 120) == 0, running.tail()
    assert running.log.read_text().count("hello from Go") == 1
    await assert_queue_is_empty(server)


@asynccontextmanager
async def running_callers(examples, language, address):
    """Yield functions that start concurrent calls of the example's publisher, and that wait for their outcomes."""
    command = await asyncio.to_thread(examples.command, language, "callers")
    process = await asyncio.create_subprocess_exec(*command, address, env=ENVIRONMENT, stdin=PIPE, stdout=PIPE)

    def start(*lines):
        process.stdin.write("".join(f"{line}\n" for line in lines).encode())

    async def outcomes(count):
        return dict([(await process.stdout.readline()).decode().split() for _ in range(count)])

    try:
        yield start, outcomes
    finally:
        process.kill()
        await process.wait()


async def bodies_in(server, queue):
    async with server.client() as client:
        return sorted([each.message.body.decode() async for each in client.browse(queue)])


@pytest.mark.parametrize("program", ["store"])
@each_language
async def test_concurrent_callers_get_their_own_outcomes_through_a_killed_store(examples, language, server):
    await server.start()
    forward, backward = duplex()
    orders = [f"order-{number}" for number in range(100)]

    async def is_stored():
        return "unanswered" in await bodies_in(server, "orders")

    async with (
        TcpProxy(("127.0.0.1", server.grpc_port), forward=forward, backward=backward) as proxy,
        running_callers(examples, language, proxy.address) as (start, outcomes),
    ):
        start("publish first orders.new")
        assert await outcomes(1) == {"first": "OUTCOME_CONFIRMED"}

        backward.delay = 3600
        start("publish unanswered orders.new")
        await eventually(is_stored)
        start("publish cancelled orders.new", "publish stray nowhere", "publish invalid orders.new")
        start(*(f"publish {order} orders.new" for order in orders), "cancel cancelled")
        assert await outcomes(2) == {"cancelled": "error", "invalid": "error"}
        async with server.client() as client:
            await client.publish("orders.new", b"later")  # Its confirm shows that the earlier message is on disk.

        await server.kill()
        backward.delay = 0
        proxy.cut()
        await server.start()
        expected = dict.fromkeys(orders, "OUTCOME_CONFIRMED")
        assert await outcomes(102) == expected | {"unanswered": "OUTCOME_DUPLICATE", "stray": "OUTCOME_UNROUTED"}
    assert await bodies_in(server, "orders") == sorted(["first", "unanswered", "later", *orders])
    # The waiting callers needed one request, after the one that was repeated.
    assert (await server.metrics())["forebay_grpc_calls_total", "OK", "forebay.store.v1.StoreService/Send"] == 2


@pytest.mark.parametrize("program", ["store"])
@each_language
async def test_repeated_item_reaches_only_the_queue_that_refused_it(examples, language, server):
    server.queue("small", bindings=["orders.#"], maxLength=1)
    await server.start()
    async with running_callers(examples, language, server.address) as (start, outcomes), server.client() as client:
        for name, outcome in {"a": "OUTCOME_CONFIRMED", "b": "OUTCOME_REFUSED", "c": "OUTCOME_REFUSED"}.items():
            start(f"publish {name} orders.new")
            assert await outcomes(1) == {name: outcome}
        await client.purge("small")
        start("publish b orders.new", "publish stray nowhere")
        assert await outcomes(2) == {"b": "OUTCOME_CONFIRMED", "stray": "OUTCOME_UNROUTED"}
    assert await bodies_in(server, "orders") == ["a", "b", "c"]
    assert await bodies_in(server, "small") == ["b"]


class FakeStoppingNode(conduit_pb2_grpc.ConduitServiceServicer):
    """Sends `last`, which a real node does only for a subscriber that is behind, and ends no call."""

    cancelled = 0

    async def Attach(self, request, context):  # noqa: N802
        yield conduit_pb2.AttachResponse(client=b"client")
        await asyncio.Event().wait()

    async def DeclarePublisher(self, request, context):  # noqa: N802
        await asyncio.Event().wait()

    async def DeclareSubscriber(self, request, context):  # noqa: N802
        return conduit_pb2.DeclareSubscriberResponse(declaration=1)

    async def Subscribe(self, request, context):  # noqa: N802
        await context.write(conduit_pb2.SubscribeResponse())
        try:
            await context.write(conduit_pb2.SubscribeResponse(last=True))
            await asyncio.Event().wait()
        finally:
            self.cancelled += 1


@each_language
async def test_subscriber_cancels_after_the_last_response_and_subscribes_again(examples, language, tmp_path):
    node = FakeStoppingNode()
    server = grpc.aio.server()
    conduit_pb2_grpc.add_ConduitServiceServicer_to_server(node, server)
    port = server.add_insecure_port("127.0.0.1:0")
    await server.start()
    try:
        with examples.started(language, "conduit", tmp_path / "output", "--loop", f"127.0.0.1:{port}") as running:
            await until_output(running, lambda _: node.cancelled >= 2)
    finally:
        await server.stop(None)


@pytest.mark.long("an outage in real time")
@pytest.mark.parametrize("program", ["router"])
@each_language
async def test_idle_receiver_notices_a_silent_connection_and_receives_again(examples, language, server, tmp_path):
    await server.start()
    with examples.started(language, "router", tmp_path / "output", "--loop", server.address) as running:
        await until_next_result(running)
        server.freeze()
        await until_output(running, lambda output: "receiver failed" in output)
        server.thaw()
        await until_next_result(running)
