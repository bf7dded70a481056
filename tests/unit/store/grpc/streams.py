"""The client side of a stream: requests that a test sends, and the responses received."""

import asyncio


class Requests:
    """An async request iterator like gRPC's, controlled with `send` and `end`."""

    def __init__(self, *requests):
        self.waiting = asyncio.Queue()
        self.read = 0
        for request in requests:
            self.send(request)

    def send(self, request):
        self.waiting.put_nowait(request)

    def end(self):
        self.waiting.put_nowait(None)

    def __aiter__(self):
        return self

    async def __anext__(self):
        request = await self.waiting.get()
        if request is None:
            raise StopAsyncIteration
        self.read += 1
        return request


class Reader:
    """Reads responses while `free` is set."""

    def __init__(self, responses):
        self.received = []
        self.free = asyncio.Event()
        self.free.set()
        self.task = asyncio.ensure_future(self.run(responses))

    async def run(self, responses):
        async for response in responses:
            self.received.append(response)
            await self.free.wait()
