"""Server side of Trace streams."""

import asyncio
import time
from collections.abc import AsyncGenerator

from forebay.common.errors import ResourceExhaustedError, ServiceError
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.runtime.flag import Flag
from forebay.store.access.principal import Principal
from forebay.store.broker.queue import Queue
from forebay.store.queueing.selection.matching import Matcher
from forebay.store.queueing.selection.trace import Trace

MAX_TRACES = 8
MAX_TRACES_PER_USER = 2
"""Maximum number of traces of a user with restricted permissions."""
REST_FACTOR = 9
"""After each step, a trace rests this many times as long, for each running trace. All thus get a tenth of the CPU."""


class TraceStreams:
    """Serves and limits the Trace streams of a Store."""

    def __init__(self) -> None:
        self._users: dict[Trace, str] = {}

    def end(self, error: ServiceError) -> None:
        """End all streams with an error."""
        for trace in self._users:
            trace.fail(error)

    async def run(
        self, queue: Queue, request: pb.TraceRequest, principal: Principal
    ) -> AsyncGenerator[pb.TraceResponse]:
        """Yield the responses of one stream, until it is cancelled or its queue stops."""
        self._check_room(principal)
        wakeup = Flag()
        trace = Trace(Matcher(request.selector), wakeup.set, bodies=request.bodies)
        with queue.tracing(trace):
            self._users[trace] = principal.name
            try:
                yield pb.TraceResponse()
                while trace.has_news or not trace.failure:
                    if not trace.has_news:
                        wakeup.clear()
                        trace.is_reader_idle = True
                        await wakeup.wait()
                        trace.is_reader_idle = False
                    started = time.thread_time()
                    response = trace.take()
                    rest = (time.thread_time() - started) * REST_FACTOR * len(self._users)
                    if response.events or response.missed:
                        yield response
                    await asyncio.sleep(rest)
                raise trace.failure
            finally:
                del self._users[trace]

    def _check_room(self, principal: Principal) -> None:
        if principal.restricted and list(self._users.values()).count(principal.name) >= MAX_TRACES_PER_USER:
            problem = f"user '{principal.name}' already has {MAX_TRACES_PER_USER} traces"
        elif len(self._users) >= MAX_TRACES:
            problem = f"the Store already has {MAX_TRACES} traces"
        else:
            return
        raise ResourceExhaustedError(f"{problem}: end one of them", reason="TOO_MANY_TRACES")
