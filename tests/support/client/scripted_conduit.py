"""A fake conduit service whose responses the test supplies."""

import asyncio

from forebay.common.grpc.cancellation import failed
from forebay.pb.conduit.v1 import conduit_pb2 as pb

SHUTDOWN_ERROR = failed("the service is shutting down: attach again")


class QuietCall:
    """A stream that sends the client ID, and then nothing until it is canceled."""

    def __init__(self) -> None:
        self.sent_id = False
        self.cancelled = asyncio.Event()

    async def read(self) -> pb.AttachResponse:
        if not self.sent_id:
            self.sent_id = True
            return pb.AttachResponse(client=b"me", peer_id=b"node")
        await self.cancelled.wait()
        raise asyncio.CancelledError

    def cancel(self) -> None:
        self.cancelled.set()


class ScriptedCall(QuietCall):
    """A stream whose responses the test supplies."""

    def __init__(self, *responses) -> None:
        super().__init__()
        self.written = []
        self.responses = asyncio.Queue()
        for each in responses:
            self.responses.put_nowait(each)

    async def write(self, request) -> None:
        self.written.append(request)

    async def read(self):
        response = await self.responses.get()
        if isinstance(response, Exception):
            raise response
        return response

    async def __aiter__(self):
        while True:
            yield await self.read()


class ScriptedService:
    """A stub that records its calls. Declarations wait while `responding` is clear."""

    def __init__(self) -> None:
        self.attaches, self.streams, self.undeclared, self.drains = [], [], [], []
        self.declaring, self.responding = asyncio.Event(), asyncio.Event()
        self.responding.set()

    def Attach(self, request):  # noqa: N802
        self.attaches.append(ScriptedCall(pb.AttachResponse(client=b"%d" % len(self.attaches))))
        return self.attaches[-1]

    async def DeclareToken(self, request, **_):  # noqa: N802
        self.declaring.set()
        await self.responding.wait()
        return pb.DeclareTokenResponse(declaration=7)

    def Publish(self):  # noqa: N802
        self.streams.append(ScriptedCall())
        return self.streams[-1]

    async def DeclarePublisher(self, request, **options):  # noqa: N802
        number = (await self.DeclareToken(request, **options)).declaration
        return pb.DeclarePublisherResponse(declaration=number)

    DeclareSubscriber = DeclareToken
    Answer = Publish

    def Subscribe(self, request):  # noqa: N802
        return ScriptedCall()

    async def Undeclare(self, request, **_):  # noqa: N802
        self.undeclared.append((request.client, request.declaration))

    async def DrainPublisher(self, request):  # noqa: N802
        self.drains.append(request)
        return pb.DrainPublisherResponse()


def stall(owner, method):
    """Delay a method of the fake until the returned event is set."""
    may_answer, answer = asyncio.Event(), getattr(owner, method)

    async def stalled(*arguments, **options):
        await may_answer.wait()
        return await answer(*arguments, **options)

    setattr(owner, method, stalled)
    return may_answer
