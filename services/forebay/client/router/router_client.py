"""Administrative client of a router: status, threads, alarms and message traces."""

from collections.abc import AsyncIterator

from forebay.client.channels import service_errors
from forebay.client.service_client import ServiceClient
from forebay.common.grpc.limits import MESSAGE_LIMIT
from forebay.pb.router.v1 import router_pb2 as pb
from forebay.pb.router.v1.router_pb2_grpc import RouterServiceStub

TIMEOUT = 30.0
"""Deadline of a unary call in seconds. Streams have no deadline."""
PAGE_SIZE = 1000


class RouterClient(ServiceClient):
    """Inspects a router and clears its alarms. To send messages, use `Process`.

    Example:

        async with RouterClient.connect("127.0.0.1:7720") as client:
            async for thread in client.threads():
                ...
    """

    async def router(self) -> pb.GetRouterResponse:
        """Get the router's status.

        Returns:
            Its processes, links, routes and counters.

        Raises:
            ServiceError: The call failed.
        """
        with service_errors(self._channel):
            return await self._stub().GetRouter(pb.GetRouterRequest(), timeout=TIMEOUT)

    async def threads(self, prefix: str = "") -> AsyncIterator[pb.ThreadStatus]:
        """List the Router threads (named message endpoints) of all routers in this router's domain.

        They are fetched page by page.

        Args:
            prefix: List only threads whose names start with this.

        Yields:
            The threads, sorted by name.

        Raises:
            ServiceError: A call failed.
        """
        request = pb.ListThreadsRequest(prefix=prefix, page_size=PAGE_SIZE)
        while True:
            with service_errors(self._channel):
                response = await self._stub().ListThreads(request, timeout=TIMEOUT)
            for thread in response.threads:
                yield thread
            if not response.next_page_token:
                return
            request.page_token = response.next_page_token

    async def alarms(self) -> list[pb.Alarm]:
        """List the active alarms.

        Returns:
            The alarms, oldest first.

        Raises:
            ServiceError: A call failed.
        """
        alarms: list[pb.Alarm] = []
        while True:
            with service_errors(self._channel):
                response = await self._stub().ListAlarms(pb.ListAlarmsRequest(offset=len(alarms)), timeout=TIMEOUT)
            alarms += response.alarms
            if not response.more:
                return alarms

    async def watch_alarms(self) -> AsyncIterator[pb.Alarm]:
        """Watch the alarms of the domain.

        Yields:
            The active alarms, and then every alarm that is raised, changed or cleared.

        Raises:
            ServiceError: The stream failed.
        """
        call = self._stub().WatchAlarms(pb.WatchAlarmsRequest())
        try:
            with service_errors(self._channel):
                async for response in call:
                    for alarm in response.alarms:
                        yield alarm
        finally:
            call.cancel()

    async def clear_alarm(self, name: str, origin: str) -> pb.Alarm:
        """Clear an alarm.

        Args:
            name: Name of the alarm.
            origin: The thread, process or router that raised it.

        Returns:
            The cleared alarm.

        Raises:
            ServiceError: The alarm is not active (`NotFoundError`), or the call failed.
        """
        request = pb.ClearAlarmRequest(name=name, origin=origin)
        with service_errors(self._channel):
            return (await self._stub().ClearAlarm(request, timeout=TIMEOUT)).alarm

    async def trace(self, address: str = "") -> AsyncIterator[pb.TraceResponse]:
        """Stream a trace of the messages that pass through the router.

        Args:
            address: Trace only messages from or to this thread or group, as `name@domain`. By default, trace all.

        Yields:
            Batches of messages. The first, which may be empty, confirms that tracing has started.

        Raises:
            ServiceError: The stream failed.
        """
        call = self._stub().Trace(pb.TraceRequest(address=address, max_response_bytes=MESSAGE_LIMIT, heartbeats=True))
        is_first = True
        try:
            with service_errors(self._channel):
                async for response in call:
                    if is_first or response.messages or response.missed:
                        yield response
                    is_first = False
        finally:
            call.cancel()

    def _stub(self) -> RouterServiceStub:
        return RouterServiceStub(self._channel.get())
