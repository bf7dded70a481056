"""Fakes of gRPC between pods, and of the API server's Lease."""

import asyncio
import json
from collections import deque
from contextlib import suppress
from contextvars import Context

import grpc
from grpc.aio import EOF, AioRpcError, Metadata

from forebay.common.errors import LeaseError, ServiceError
from forebay.common.grpc.cancellation import failed
from forebay.common.grpc.status import as_status
from forebay.pb.store.v1 import mirror_pb2 as pb
from forebay.runtime.leases.kube_api import ApiResponse
from forebay.runtime.leases.kube_lease import NOTE

API = "api"
CONNECT_SECONDS = 5.0
API_SECONDS = 5.0


class Network:
    """Delivers in order after a delay. As with TCP, a partition holds data back until it heals."""

    def __init__(self, loop):
        self.loop = loop
        self.nodes = {}
        self.cut = set()
        """Pairs of names, from and to."""
        self.stale_names = {}
        """Names that resolve to another pod, which has got the address."""
        self.latency = {}
        """Additional seconds for everything that is sent to a pod, by its name."""
        self.calls = {}
        self.sent_bytes = 0

    def blocked(self, source, target):
        return (source, target) in self.cut

    def delay(self):
        return self.loop.random.expovariate(1000)

    def reset(self, process=None):
        """Break the calls of a process, or all calls."""
        for call in list(self.calls):
            if process in (None, call.client, call.server):
                call.reset()


class Pipe:
    """One direction of a call."""

    def __init__(self, network, source, target):
        self.received = asyncio.Queue()
        self._network, self._route = network, (source, target)
        self._in_flight = deque()

    def send(self, action):
        self._in_flight.append(action)
        if len(self._in_flight) == 1:
            self._schedule(self._network.delay() + self._network.latency.get(self._route[1], 0))

    def put(self, item):
        self.send(lambda: self.received.put_nowait(item))

    def _schedule(self, delay):
        self._network.loop.call_later(delay, self._arrive, context=Context())

    def _arrive(self):
        if self._network.blocked(*self._route):
            self._schedule(0.25)
            return
        while self._in_flight:
            self._in_flight[0]()
            self._in_flight.popleft()


class Call:
    """Both ends of a call: what the client gets from its stub, and the server's context."""

    def __init__(self, network, client, target, method):
        self.client, self.server = client, None
        target = network.stale_names.get(target, target)
        self._network, self._target, self._method = network, target, method
        self._up, self._down = Pipe(network, client.name, target), Pipe(network, target, client.name)
        self._task = None
        self._ended = False
        network.calls[self] = None
        if client.alive:
            self._up.send(self._accept)
        self._timer = network.loop.call_later(CONNECT_SECONDS, self._down.received.put_nowait, failed("timeout"))

    def _accept(self):
        self._timer.cancel()
        server = self._network.nodes[self._target].process
        if self._ended or not (server and server.listening):
            self._down.put(failed("connection refused"))
            return
        self.server = server
        self._task = server.spawn(self._serve())

    async def _serve(self):
        servicer = self.server.service._pod.servicer
        try:
            if self._method == "GetReplica":
                request = pb.GetReplicaRequest.FromString(await self._up.received.get())
                await self._respond(await servicer.GetReplica(request, _Context(None)))
            else:
                await getattr(servicer, self._method)(self._requests(), _Context(self._respond))
            end = EOF
        except ServiceError as error:
            status = as_status(error, "")
            end = AioRpcError(status.code, Metadata(), Metadata(*status.trailing_metadata), status.details)
        if self.server.alive:
            self._down.put(end)

    async def _requests(self):
        while True:
            yield pb.FollowRequest.FromString(await self._up.received.get())

    async def _respond(self, response):
        if self.server.alive:
            self._down.put(type(response).FromString(response.SerializeToString()))

    async def write(self, request):
        if self.client.alive:
            data = request if isinstance(request, bytes) else request.SerializeToString()
            self._network.sent_bytes += len(data)
            self._up.put(data)

    async def read(self):
        item = await self._down.received.get()
        if isinstance(item, Exception):
            raise item
        return item

    def cancel(self):
        self._timer.cancel()
        if self.client.alive:
            self._network.calls.pop(self, None)
            self._up.send(self._stop_server)

    def reset(self):
        self._network.calls.pop(self, None)
        self._up.send(self._stop_server)
        self._down.put(failed("connection reset"))

    def _stop_server(self):
        self._ended = True
        if self._task:
            self._task.cancel()


class _Context:
    def __init__(self, write):
        self.write = write

    def auth_context(self):
        return {}


class Channel:
    """A `ClientChannel` and its gRPC channel, for `MirrorServiceStub`."""

    def __init__(self, network, client, target):
        self._call = lambda path: Call(network, client, target, path.rpartition("/")[2])

    def get(self):
        return self

    async def close(self):
        pass

    def stream_stream(self, path, **_):
        return lambda: self._call(path)

    def unary_unary(self, path, **_):
        async def invoke(request, timeout):  # noqa: ASYNC109 - as gRPC names it
            call = self._call(path)
            try:
                await call.write(request)
                return await asyncio.wait_for(call.read(), timeout)
            except TimeoutError:
                raise failed("deadline exceeded", grpc.StatusCode.DEADLINE_EXCEEDED) from None
            finally:
                call.cancel()

        return invoke


class ApiServer:
    """Keeps one Lease, with compare-and-swap. A request that times out may still take effect later."""

    def __init__(self, network):
        self.lease = None
        self.members = []
        """The last in-sync set that was written, even if the Lease has been deleted since."""
        self.sent = []
        """The bodies of the writes that were sent since the last one succeeded."""
        self._network = network
        self._version = 0

    @property
    def lasting_members(self):
        """The members that no write on its way can remove."""
        possible = [body for body in self.sent if body["metadata"].get("resourceVersion") == str(self._version)]
        notes = [body["metadata"]["annotations"][NOTE] for body in possible]
        return [name for name in self.members if all(name in note.split(",") for note in notes if note)]

    def answer(self, method, body):
        if method != "POST" and self.lease is None:
            return ApiResponse(404, {})
        if method == "GET":
            return ApiResponse(200, _copy(self.lease))
        if self.lease and body["metadata"].get("resourceVersion") != str(self._version):
            return ApiResponse(409, {})
        self._version += 1
        self.sent = []
        self.lease = {**body, "metadata": {**body["metadata"], "resourceVersion": str(self._version)}}
        if note := body["metadata"]["annotations"][NOTE]:
            self.members = note.split(",")
        return ApiResponse(201 if method == "POST" else 200, _copy(self.lease))

    def restore(self, lease):
        """Replace the Lease with an earlier value of `lease`, or delete it."""
        self.lease = None
        if lease:
            self.answer("POST", lease)

    def client(self, process):
        return _ApiClient(self, self._network, process)


def _copy(body):
    return json.loads(json.dumps(body))


class _ApiClient:
    def __init__(self, server, network, process):
        self._server, self._network, self._process = server, network, process

    async def request(self, method, path, body=None):
        up, down = Pipe(self._network, self._process.name, API), Pipe(self._network, API, self._process.name)
        if self._process.alive:
            if body:
                self._server.sent.append(body)
            up.send(lambda: down.put(self._server.answer(method, body)))
        with suppress(TimeoutError):
            async with asyncio.timeout(API_SECONDS):
                return await down.received.get()
        raise LeaseError("the API server did not answer")
