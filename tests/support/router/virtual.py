"""Real routers, processes and subscribers of one domain on a virtual clock. Only their gRPC calls are fakes."""

import asyncio
from contextlib import AsyncExitStack, suppress
from functools import partial, wraps
from inspect import Signature, signature
from random import Random
from types import SimpleNamespace
from unittest.mock import patch

import grpc

from forebay.client.router import Process, ProcessSettings
from forebay.client.router.stream import RouterStream
from forebay.common.errors import ServiceError, UnavailableError
from forebay.pb.router.v1 import router_pb2 as pb
from forebay.protocols.router.endpoint import handlers
from forebay.router.gateway import sending
from forebay.router.links.dialer import LinkDialer
from forebay.router.links.settings import LinksSettings
from forebay.router.node import RouterNode
from forebay.router.servicer import RouterServicer
from forebay.router.settings import RouterSettings
from forebay.runtime import DrainSettings, Supervisor
from support.router.routers import DEFAULT_RETRY
from support.store.simulation.loop import VirtualLoop

LATENCY = 0.001
"""Seconds that a message takes in each direction of a call."""
LIMIT = 300
"""Virtual seconds after which a scenario has stalled."""
CALL_TIMEOUT = 30
CONTEXT = {"auth_context": dict, "peer": str}
_END = object()


class FakeWire:
    """One direction of a stream, which delivers in order after a delay."""

    def __init__(self, latency):
        self.latency = latency
        self._items = asyncio.Queue()

    def put(self, item):
        self._items.put_nowait((asyncio.get_running_loop().time() + self.latency, item))

    def __aiter__(self):
        return self

    async def __anext__(self):
        arrival, item = await self._items.get()
        if (delay := arrival - asyncio.get_running_loop().time()) > 0:
            await asyncio.sleep(delay)
        if item is _END:
            self.put(_END)
            raise StopAsyncIteration
        return item


class FakeCall:
    """A streaming call to a real servicer."""

    def __init__(self, router, method, latency=LATENCY):
        self.method = method
        self.error = None
        self.may_write = asyncio.Event()
        """Cleared while the servicer's writes block."""
        self.may_write.set()
        self.requests, self.responses = FakeWire(latency), FakeWire(latency)
        self._serving = asyncio.create_task(self._serve(router, method))
        self._serving.add_done_callback(lambda _: self.responses.put(_END))
        router.calls.append(self)

    async def _serve(self, router, method):
        async def write(response):
            await self.may_write.wait()
            self.responses.put(_copy(response))

        try:
            if not router.is_up or method in router.refused:
                raise UnavailableError("connection refused")
            serving = getattr(router.servicer, method)(self.requests, SimpleNamespace(write=write, **CONTEXT))
            if method == "Link":
                async for response in serving:
                    await write(response)
            else:
                await serving
        except ServiceError as error:
            self.error = error
        except Exception as error:  # noqa: BLE001 it fails the test
            asyncio.get_running_loop().call_exception_handler({"exception": error})

    async def write(self, request):
        self.requests.put(_copy(request))

    async def done_writing(self):
        self.requests.put(_END)

    async def read(self):
        response = await anext(self.responses, grpc.aio.EOF)
        if response is grpc.aio.EOF and self.error:
            raise grpc.aio.AioRpcError(self.error.code, grpc.aio.Metadata(), grpc.aio.Metadata(), str(self.error))
        return response

    def cancel(self):
        if self._serving.cancel():
            self.error = UnavailableError("the connection was closed")


def _copy(message):
    return type(message).FromString(message.SerializeToString())


class FakeChannel:
    """Opens the streaming calls of one router."""

    target = "router"
    has_worked = secure = uses_machine_cas = False

    def __init__(self, router, latency=LATENCY):
        self._router, self._latency = router, latency

    def get(self):
        return self

    def stream_stream(self, path, *_, **__):
        return lambda: FakeCall(self._router, path.rpartition("/")[2], self._latency)

    unary_unary = unary_stream = stream_stream

    def renew(self):
        pass

    async def close(self):
        pass


class VirtualRouter:
    """A router with default settings."""

    def __init__(self, name, peers):
        loop = asyncio.get_running_loop()
        self.is_up = True
        self.refused = set()
        """The methods whose calls fail although the router is up."""
        self.calls = []
        self._tasks = Supervisor(loop)
        links = LinksSettings(peers=peers, retry=DEFAULT_RETRY)
        self.node = RouterNode(RouterSettings(router=name), links, loop, self._tasks)
        self.servicer = RouterServicer()
        self.servicer.node, self.servicer.grace = self.node, DrainSettings().calls

    def send(self, recipient, *names, **options):
        """Start a `Send` call with a message of each name."""
        request = pb.SendRequest(recipient=recipient, messages=[pb.Message(name=name) for name in names], **options)
        return asyncio.create_task(self.servicer.Send(request, SimpleNamespace(**CONTEXT)))

    def request(self, recipient, name, **options):
        """Start a `Request` call."""
        request = pb.RequestRequest(recipient=recipient, message=pb.Message(name=name), **options)
        return asyncio.create_task(self.servicer.Request(request, SimpleNamespace(**CONTEXT)))

    def hold_links(self, seconds):
        """Let the incoming links write nothing for a while, as with a congested network."""
        for call in self.calls:
            if call.method == "Link":
                call.may_write.clear()
                asyncio.get_running_loop().call_later(seconds, call.may_write.set)

    async def stop(self):
        """Stop as after SIGTERM, and return the seconds that it took."""
        began = now()
        if self.is_up:
            self.servicer.stop()
            await self.servicer.stopped()
            await self.kill()
        return now() - began

    async def kill(self):
        self.is_up = False
        for call in self.calls:
            call.cancel()
        await self.node.close()
        await self._tasks.close()


class Worker:
    """A caller of `Subscribe` that subscribes at the next router when its stream fails.

    `seconds` gives the time that it needs for a message of each name. It acknowledges none with another name.
    It waits `pause` seconds before it subscribes again.
    """

    def __init__(self, routers, seconds, *, is_sequential=False, pause=0, **subscription):
        self.received, self.handled, self.responses = [], [], []
        """The first two have the messages."""
        self.rejected = set()
        """The names of the messages that it rejects."""
        self.router = self.call = None
        self._seconds, self._pause = seconds, pause
        self._turn = asyncio.Semaphore(1 if is_sequential else 10_000)
        self._start = pb.SubscribeRequest(start=pb.Subscription(**subscription))
        self.running = asyncio.create_task(self._run(routers))

    @property
    def names(self):
        return [message.name for message in self.received]

    @property
    def deliveries(self):
        return [delivery for response in self.responses for delivery in response.deliveries]

    async def _run(self, routers):
        for router in routers:
            self.call = FakeCall(router, "Subscribe")
            await self.call.write(self._start)
            jobs = []
            try:
                with suppress(grpc.RpcError):
                    while (response := await self.call.read()) is not grpc.aio.EOF:
                        self.router = router
                        self.responses.append(response)
                        self.received += [delivery.message for delivery in response.deliveries]
                        jobs += [asyncio.create_task(self._work(self.call, each)) for each in response.deliveries]
                    return
            finally:
                for job in jobs:
                    job.cancel()
            await asyncio.sleep(self._pause)

    async def _work(self, call, delivery):
        async with self._turn:
            await asyncio.sleep(self._seconds.get(delivery.message.name, 10 * LIMIT))
        self.handled.append(delivery.message)
        rejection = "invalid" if delivery.message.name in self.rejected else ""
        ack = pb.Ack(id=delivery.id, reply=pb.Message(name="done"), rejection=rejection)
        await call.write(pb.SubscribeRequest(acks=[ack]))

    async def drain(self):
        await self.call.write(pb.SubscribeRequest(drain=True))


class Domain:
    """Linked routers, and the clients that a scenario starts."""

    def __init__(self, size, stack):
        self.routers = [VirtualRouter(f"r{index}", [f"r{each}:1" for each in range(index)]) for index in range(size)]
        self._stack = stack

    def connect(self, name, *routers, latency=LATENCY, **settings):
        """Return a process for `async with`, which tries some routers in turn, by default all."""
        process = Process(name, (), None, ProcessSettings(sockets=False, **settings), asyncio.get_running_loop())
        process._stream = RouterStream(process, [FakeChannel(each, latency) for each in routers or self.routers])
        return process

    async def process(self, name, *, at=-1, **settings):
        """Start a process that lasts as long as the scenario. It tries the router with the index `at` first."""
        process = await self.connect(name, *self.routers[at:], *self.routers[:at], **settings).__aenter__()
        self._stack.push_async_callback(process.__aexit__, None, asyncio.CancelledError(), None)
        return process

    async def thread(self, name, handler=None, *, at=-1, **options):
        """Start a thread in a process of its own."""
        process = await self.process(name, at=at)
        thread = await process.thread(name, handler, **options)
        await settle()
        return thread

    async def worker(self, seconds, *routers, **options):
        """Start a `Worker` for some routers, by default all."""
        worker = Worker(routers or self.routers, seconds, **options)
        await settle()
        return worker


def now():
    return asyncio.get_running_loop().time()


async def settle():
    """Let the messages that are on their way arrive, and their receipts."""
    await asyncio.sleep(0.1)


def run(scenario, routers=1):
    """Run `scenario` with a `Domain` whose routers are linked and past their grace periods, and return its result."""
    errors = []

    async def main():
        loop = asyncio.get_running_loop()
        loop.set_exception_handler(lambda _, context: errors.append(context))
        async with asyncio.timeout(LIMIT), AsyncExitStack() as stack:
            domain = Domain(routers, stack)

            def dial(_, address):
                return FakeChannel(domain.routers[int(address[1:-2])])

            stack.enter_context(patch.object(LinkDialer, "_channel", dial))
            stack.enter_context(patch.object(handlers, "time", loop))
            stack.enter_context(patch.object(sending, "time_remaining", lambda: CALL_TIMEOUT))
            for router in domain.routers:
                await router.node.start()
                stack.push_async_callback(router.kill)
            await settle()
            for router in domain.routers:
                router.node.switch.unknown_recipients._until = 0.0  # saves the ticks of eight seconds
            return await scenario(domain)

    with asyncio.Runner(loop_factory=lambda: VirtualLoop(Random(1))) as runner:
        result = runner.run(main())
    assert not errors
    return result


def scenario(routers=1):
    """Turn a coroutine function whose first parameter is a `Domain` into a test."""

    def decorate(function):
        @wraps(function)
        def test(**arguments):
            run(partial(function, **arguments), routers)

        del test.__wrapped__
        test.__signature__ = Signature(list(signature(function).parameters.values())[1:])
        return test

    return decorate
