"""Connects the Store client of a Spark job to a `SocketlessStore`."""

import asyncio
from types import SimpleNamespace


class FakeRoute:
    """A client's route and stub in one. It passes calls from the job's threads to the Store's handlers."""

    def __init__(self, store):
        self._store = store
        self._loop = asyncio.get_running_loop()
        self.ReadRangeSerialized = self.ReadRange

    def __getattr__(self, rpc):
        def call(request, **_):
            return asyncio.wrap_future(asyncio.run_coroutine_threadsafe(self._store.handle(rpc, request), self._loop))

        return call

    def run_call(self, call, endpoint, *, is_repeatable):
        return call(endpoint.stub)

    def endpoint(self):
        return SimpleNamespace(stub=self)

    async def close(self):
        pass
