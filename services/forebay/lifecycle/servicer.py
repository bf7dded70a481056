"""gRPC handlers of `forebay.lifecycle.v1.LifecycleService`."""

from collections.abc import Callable
from typing import Any

import grpc
from google.protobuf.duration_pb2 import Duration
from google.protobuf.timestamp_pb2 import Timestamp
from pydantic import ValidationError

from forebay.api.v1alpha1 import Reference
from forebay.api.violations import violations
from forebay.common.cancellation import shielded
from forebay.common.errors import UnavailableError, invalid_field
from forebay.lifecycle.catalog import DataState
from forebay.lifecycle.losses import Loss
from forebay.lifecycle.manager import LifecycleManager
from forebay.lifecycle.report import DetachedData
from forebay.pb.lifecycle.v1 import lifecycle_pb2 as pb
from forebay.pb.lifecycle.v1.lifecycle_pb2_grpc import LifecycleServiceServicer, add_LifecycleServiceServicer_to_server
from forebay.runtime.grpc.interceptor import current_client
from forebay.runtime.monitoring.audit import record_action

Context = grpc.aio.ServicerContext[Any, Any]

PAGE_SIZE = 1000
MAX_SOURCE_LENGTH = 253


def not_configured() -> UnavailableError:
    """Return the error for a call that arrives before the service has a valid configuration."""
    return UnavailableError("the service has no valid configuration yet", retry_after=5.0)


class LifecycleServicer(LifecycleServiceServicer):
    """The gRPC handlers for the data of removed queues or peers, and for the list of data losses.

    An operation that has begun completes even if its caller disconnects.
    """

    def __init__(self, manager: LifecycleManager, unavailable: Callable[[], UnavailableError] = not_configured) -> None:
        self._manager = manager
        self._unavailable = unavailable

    def register(self, server: grpc.aio.Server) -> str:
        """Add the service to a server, and return its full name."""
        add_LifecycleServiceServicer_to_server(self, server)
        return str(pb.DESCRIPTOR.services_by_name["LifecycleService"].full_name)

    async def ListDetached(self, request: pb.ListDetachedRequest, context: Context) -> pb.ListDetachedResponse:
        """Return one page of the data that the service still keeps for removed queues or peers."""
        if request.page_size or request.page_token:
            return self._page_by_id(request.page_token, min(request.page_size or PAGE_SIZE, PAGE_SIZE))
        found, end = self._active().list_detached(), request.offset + PAGE_SIZE
        page = map(self._message, found[request.offset : end])
        return pb.ListDetachedResponse(detached=page, next_offset=end if end < len(found) else 0)

    def _page_by_id(self, after: str, size: int) -> pb.ListDetachedResponse:
        """Return one page of the list of data that is kept for removed queues or peers.

        The page has up to `size` entries, with data IDs above `after`. It is sorted by ID rather than age, because IDs
        do not change between calls.
        """
        following = (data for data in self._active().list_detached() if data.entry.id > after)
        found = sorted(following, key=lambda data: data.entry.id)
        token = found[size - 1].entry.id if len(found) > size else ""
        return pb.ListDetachedResponse(detached=map(self._message, found[:size]), next_page_token=token)

    async def Reattach(self, request: pb.ReattachRequest, context: Context) -> pb.ReattachResponse:
        """Give the retained data of a removed queue or peer to the queue or peer named in the request."""
        _check(request.source, request.target)
        data, attached = await shielded(self._active().reattach(request.source, request.target, swap=request.swap))
        return pb.ReattachResponse(data=self._message(data), attached=attached)

    async def PurgeDetached(self, request: pb.PurgeDetachedRequest, context: Context) -> pb.PurgeDetachedResponse:
        """Permanently delete the retained data of a removed queue or peer."""
        _check(request.source)
        found = self._active().find(request.source)
        record_action("purging detached data", *current_client(), name=found.entry.name, id=found.entry.id)
        return pb.PurgeDetachedResponse(data=self._message(await shielded(self._active().purge(request.source))))

    async def ListLosses(self, request: pb.ListLossesRequest, context: Context) -> pb.ListLossesResponse:
        """Return the list of data that the service has found missing or damaged on its disk."""
        return pb.ListLossesResponse(losses=map(_loss_message, self._active().report.losses))

    async def ClearLosses(self, request: pb.ClearLossesRequest, context: Context) -> pb.ClearLossesResponse:
        """Clear the list of data that was found missing or damaged, and return the cleared entries."""
        manager = self._active()
        record_action("clearing losses", *current_client(), losses="; ".join(map(str, manager.report.losses)))
        return pb.ClearLossesResponse(losses=map(_loss_message, await shielded(manager.clear_losses())))

    def _active(self) -> LifecycleManager:
        if not self._manager.active:
            raise self._unavailable()
        return self._manager

    def _message(self, data: DetachedData) -> pb.DetachedData:
        report, entry = self._manager.report, data.entry
        return pb.DetachedData(
            id=entry.id,
            kind=report.kind,
            name=entry.name,
            messages=data.messages,
            retention_left=Duration(seconds=round(report.retention_left(data))),
            adoptable=bool(entry.name) and entry.state is DataState.MISSING,
            error=data.error,
        )


def _loss_message(loss: Loss) -> pb.Loss:
    return pb.Loss(**{**vars(loss), "time": Timestamp(seconds=loss.time)})


def _check(source: str, target: str = "") -> None:
    if not 0 < len(source) <= MAX_SOURCE_LENGTH:
        raise invalid_field(
            "source", f"has {len(source)} characters: specify a name or ID from `forebay detached list`"
        )
    if target:
        try:
            Reference(name=target)
        except ValidationError as error:
            raise invalid_field("target", f"is invalid: {violations(error, Reference)[0].description}") from error
