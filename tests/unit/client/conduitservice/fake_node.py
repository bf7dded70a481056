"""A fake of a ConduitNode's stub, which answers at once unless a test scripts something else."""

import asyncio
from collections import deque

from forebay.common.grpc.cancellation import failed
from forebay.pb.conduit.v1 import conduit_pb2 as pb
from support.client.scripted_conduit import SHUTDOWN_ERROR, ScriptedCall, ScriptedService
from support.common.eventually import eventually


class FakeStream(ScriptedCall):
    """Like a gRPC call, it fails the next read once it is cancelled."""

    def __init__(self, *responses, on_write=lambda _: None):
        super().__init__(*responses)
        self.is_half_closed = False
        self._on_write = on_write

    def send(self, *responses):
        for each in responses:
            self.responses.put_nowait(each)

    async def write(self, request):
        self.written.append(request)
        self._on_write(request)

    async def done_writing(self):
        self.is_half_closed = True

    def cancel(self):
        super().cancel()
        self.responses.put_nowait(failed("the call was cancelled"))


class FakeNode(ScriptedService):
    def __init__(self):
        super().__init__()
        self._position = 0
        self.batches = []
        """The published samples, joined for each batch."""
        self.results = deque()
        """The outcomes of the next batches. None withholds one, and the default accepts it."""
        self.drain_results = deque()
        self.status = pb.GetPublisherResponse(matched=True)
        self.status_calls = 0
        self.reports_status = asyncio.Event()
        self.reports_status.set()
        self.subscribers, self.responders = [], []
        self.undeclare_response = pb.UndeclareResponse()

    async def restart(self, attachment):
        """End the attachment, and wait until the client has repeated its declarations."""
        attachments = attachment.attachments
        self.attaches[-1].send(SHUTDOWN_ERROR)
        await eventually(lambda: attachment.attachments > attachments, every=0)
        await attachment.token("/attached")

    def report(self, **result):
        self.streams[-1].send(pb.PublishResponse(results=[pb.BatchResult(count=1, **result)]))

    def _publish_all(self, request):
        for batch in (request, *request.more):
            self._publish(batch)

    def _lacks_audience(self, request):
        is_matched = self.status.durable if request.audience.durable else self.status.matched
        return request.HasField("audience") and not is_matched

    def _publish(self, request):
        result = {"accepted": len(request.samples)}
        if self._lacks_audience(request):
            result = {"refused": len(request.samples), "reason": "NO_AUDIENCE"}
        elif request.samples:
            self.batches.append(b"".join(request.samples))
            result = self.results.popleft() if self.results else result
        if result is not None:
            self.report(**{"position": self._position, **result})
            self._position += result.get("accepted", 0)

    def Attach(self, request):  # noqa: N802
        self.attaches.append(FakeStream(pb.AttachResponse(client=b"%d" % len(self.attaches), peer_id=b"node")))
        return self.attaches[-1]

    def Publish(self):  # noqa: N802
        self._position = 0
        self.streams.append(FakeStream(on_write=self._publish_all))
        return self.streams[-1]

    def Subscribe(self, request):  # noqa: N802
        self.subscribers.append(FakeStream())
        return self.subscribers[-1]

    def Answer(self):  # noqa: N802
        self.responders.append(FakeStream(pb.AnswerResponse()))
        return self.responders[-1]

    async def GetPublisher(self, request, **_):  # noqa: N802
        self.status_calls += 1
        status = self.status
        await self.reports_status.wait()
        return status

    async def DrainPublisher(self, request):  # noqa: N802
        self.drains.append(request)
        result = self.drain_results.popleft() if self.drain_results else {"taken": 1000}
        if isinstance(result, Exception):
            raise result
        return pb.DrainPublisherResponse(**result)

    async def Undeclare(self, request, **_):  # noqa: N802
        await super().Undeclare(request)
        return self.undeclare_response
