"""The gRPC client for one service pod."""

import asyncio
import time
from collections.abc import Container, Sequence
from contextlib import suppress
from dataclasses import replace
from typing import Any

from grpc import StatusCode
from grpc.aio import AioRpcError, Channel

from forebay.common.errors import UnavailableError
from forebay.common.grpc.cancellation import cancellable
from forebay.common.grpc.channel import ClientChannel
from forebay.common.grpc.status import from_rpc_error
from forebay.pb.announcer.v1 import announcer_pb2
from forebay.pb.announcer.v1.announcer_pb2_grpc import AnnouncerServiceStub
from forebay.pb.conduit.v1 import conduit_pb2
from forebay.pb.conduit.v1.conduit_pb2_grpc import ConduitServiceStub
from forebay.pb.config.v1 import config_pb2
from forebay.pb.config.v1.config_pb2_grpc import ConfigServiceStub
from forebay.pb.outfeed.v1 import outfeed_pb2
from forebay.pb.outfeed.v1.outfeed_pb2_grpc import OutfeedServiceStub
from forebay.pb.router.v1 import router_pb2
from forebay.pb.router.v1.router_pb2_grpc import RouterServiceStub
from forebay.pb.shovel.v1 import shovel_pb2
from forebay.pb.shovel.v1.shovel_pb2_grpc import ShovelServiceStub
from forebay.pb.store.v1 import store_pb2
from forebay.pb.store.v1.store_pb2_grpc import StoreServiceStub
from forebay.runtime import ConfigDocument
from forebay.runtime.config.document import encode
from forebay.runtime.config.parts import Part
from forebay.runtime.grpc.handlers import LOCAL
from forebay_operator.pods.pod_view import PodView, build_view

STATUS_SECONDS = 5.0
APPLY_SECONDS = 60.0
LISTING_SECONDS = 10.0
"""Seconds for which a cached list of a Store's queues may be reused while queues are being added.

Within this time, only the new queues are fetched.
"""
LISTED_PER_SECOND = 500
MAX_LISTING_SECONDS = 20.0
"""Maximum age in seconds of a cached list of queues.

Listing takes time from a Store's clients, so a long list is fetched less often.
"""

_OWN_ANSWER = ((LOCAL, "1"),)
"""The gRPC metadata that makes a Store's standby pod (mirror) answer a call itself, not forward it to the primary."""
_REMEDIES = {
    StatusCode.UNAVAILABLE: "check the pod's log, and whether a NetworkPolicy blocks the operator",
    StatusCode.DEADLINE_EXCEEDED: "check the pod's log, and whether it has enough CPU",
    StatusCode.UNAUTHENTICATED: "the operator's certificate was rejected: check the certificates in the pod's Secret",
    StatusCode.PERMISSION_DENIED: "the pod expects a different operator principal: delete the pod to restart it",
}


class PodClient:
    """Calls the service in one pod. A failed call never raises; it is reported in `PodView.problem`."""

    def __init__(self, name: str, channel: ClientChannel, slots: asyncio.Semaphore) -> None:
        """Create the client for the pod `name`.

        `slots` is shared by all pods' clients, and limits their concurrent calls.
        """
        self.name = name
        self.channel = channel
        self._slots = slots
        self._latest = PodView(name)
        """The pod's most recent complete status. Statuses requested with `brief` are not stored here."""
        self._token = ""
        """The `results_token` from the pod's last complete status response.

        The next request includes it, so that the pod reports only the resources whose apply results have changed.
        """
        self._listed_at = 0.0

    async def view(self, *, brief: bool = False) -> PodView:
        """Fetch the pod's status, with the details for its kind of service, such as a Store's queues.

        Each gRPC call times out after 5 s. With `brief`, those details and the results for individual resources are
        left out, so the cost does not grow with the number of resources.
        """
        earlier = self._latest
        request = config_pb2.GetStatusRequest(brief=brief, results_since=self._token)
        async with self._slots:
            try:
                with cancellable():
                    status = await self._config().GetStatus(request, timeout=STATUS_SECONDS)
                    if brief:
                        return build_view(self.name, status)
                    details = await self._details(status, earlier)
                    view = self._latest = build_view(self.name, status, earlier=earlier, **details)
                    self._token = status.results_token
                    return view
            except AioRpcError as error:
                return PodView(self.name, problem=describe_failure(error, self.channel.target))

    async def apply(self, document: ConfigDocument, parts: Sequence[Part] = (), known: Container[str] = ()) -> PodView:
        """Send a configuration to the pod, with a 60 s timeout, and return the pod's new status.

        A split configuration is sent as `parts`. The pod already has the parts named in `known`, so their content is
        left out. A pod that has a higher revision ignores the configuration. The returned status then shows that higher
        revision.
        """
        request = config_pb2.ApplyRequest(revision=document.revision, brief=True)
        for part in parts:
            request.parts.add(name=part.name, content=b"" if part.name in known else part.data)
        if not parts:
            request.document = await asyncio.to_thread(encode, document)
        problem = ""
        async with self._slots:
            try:
                with cancellable():
                    await self._config().Apply(request, timeout=APPLY_SECONDS)
            except AioRpcError as error:
                problem = describe_failure(error, self.channel.target)
        view = await self.view()
        return replace(view, problem=problem) if problem and not view.problem else view

    async def _details(self, status: config_pb2.GetStatusResponse, earlier: PodView) -> dict[str, Any]:
        """Fetch the `PodView` fields that depend on the kind of service, such as a Store's queues.

        The result is empty if the pod has no configuration or is a Store's mirror.
        """
        query = DETAIL_QUERIES.get(status.service)
        if query is None or not status.revision:
            return {}
        try:
            with cancellable():
                added = only_added_queues(status)
                is_recent = added is not None and self._is_recent(earlier, has_additions=bool(added))
                if is_recent and (details := await query_added_queues(self.channel.get(), earlier, added or ())):
                    return details
                details = await query(self.channel.get())
                self._listed_at = time.monotonic()
                return details
        except AioRpcError as error:
            if isinstance(from_rpc_error(error), UnavailableError):
                return {}
            raise

    def _is_recent(self, view: PodView, *, has_additions: bool) -> bool:
        """Return whether the view's list of queues is recent enough to be reused instead of fetched again."""
        limit = min(MAX_LISTING_SECONDS, len(view.queues) // LISTED_PER_SECOND)
        if has_additions and view.queues:
            limit = max(limit, LISTING_SECONDS)
        return time.monotonic() - self._listed_at < limit

    def _config(self) -> ConfigServiceStub:
        return ConfigServiceStub(self.channel.get())


async def query_outfeed(channel: Channel) -> dict[str, Any]:
    """Query an outfeed's peers."""
    answer = await OutfeedServiceStub(channel).ListPeers(outfeed_pb2.ListPeersRequest(), timeout=STATUS_SECONDS)
    return {"peers": answer.peers}


async def query_store(channel: Channel) -> dict[str, Any]:
    """Query a store's queues and in-sync replicas."""
    return {"queues": await _list_queues(channel, ())} | await _query_totals(channel)


def only_added_queues(status: config_pb2.GetStatusResponse) -> list[str] | None:
    """Return the UIDs of the StoreQueues that are new since the last status; None if other queues may have changed."""
    if not status.results_are_changes or any(item.kind != "StoreUser" for item in status.outdated_resources):
        return None
    added = [item for item in status.resources if item.kind != "StoreUser"]
    return [item.uid for item in added] if all(item.kind == "StoreQueue" for item in added) else None


async def query_added_queues(channel: Channel, earlier: PodView, uids: Sequence[str]) -> dict[str, Any]:
    """Fetch only the new queues in `uids` from a Store, and combine them with the queues known from `earlier`.

    Return the fields for the pod's new status. Return an empty dict if a fetched queue has the name of a known one, in
    which case all queues must be listed again.
    """
    added = await _list_queues(channel, uids) if uids else ()
    # It has taken over a declared queue.
    if any(queue.name in earlier.queue_summary.by_name for queue in added):
        return {}
    queues = {"queues": earlier.queues + added, "known_summary": earlier.queue_summary.extended(added)}
    return queues | await _query_totals(channel)


async def _list_queues(channel: Channel, uids: Sequence[str]) -> tuple[store_pb2.QueueStatus, ...]:
    request = store_pb2.ListQueuesRequest(uids=uids)
    answer = await StoreServiceStub(channel).ListQueues(request, timeout=STATUS_SECONDS, metadata=_OWN_ANSWER)
    return tuple(answer.queues)


async def _query_totals(channel: Channel) -> dict[str, Any]:
    request = store_pb2.GetStoreRequest()
    store = await StoreServiceStub(channel).GetStore(request, timeout=STATUS_SECONDS, metadata=_OWN_ANSWER)
    return {"members": store.members, "usage": store.usage}


async def query_announcer(channel: Channel) -> dict[str, Any]:
    """Query an announcer's forwarders and job queue."""
    stub = AnnouncerServiceStub(channel)
    found = await stub.ListForwarders(announcer_pb2.ListForwardersRequest(), timeout=STATUS_SECONDS)
    queue = await stub.GetQueue(announcer_pb2.GetQueueRequest(), timeout=STATUS_SECONDS)
    return {"forwarders": found.forwarders, "queue": queue}


async def query_router(channel: Channel) -> dict[str, Any]:
    """Query a router's state and links."""
    stub = RouterServiceStub(channel)
    return {"router": await stub.GetRouter(router_pb2.GetRouterRequest(), timeout=STATUS_SECONDS)}


async def query_conduit(channel: Channel) -> dict[str, Any]:
    """Query a conduit node's state, peers and durable subscriptions."""
    stub = ConduitServiceStub(channel)
    details: dict[str, Any] = {"conduit": await stub.GetNode(conduit_pb2.GetNodeRequest(), timeout=STATUS_SECONDS)}
    # It may have no usable Spill.
    with suppress(AioRpcError):
        found = await stub.ListSubscriptions(conduit_pb2.ListSubscriptionsRequest(), timeout=STATUS_SECONDS)
        details["subscriptions"] = tuple(found.subscriptions)
    return details


async def query_shovel(channel: Channel) -> dict[str, Any]:
    """Query a shovel's state, lag and counters."""
    stub = ShovelServiceStub(channel)
    return {"shovel": await stub.GetShovel(shovel_pb2.GetShovelRequest(), timeout=STATUS_SECONDS)}


DETAIL_QUERIES = {
    "outfeed": query_outfeed,
    "store": query_store,
    "announcer": query_announcer,
    "router": query_router,
    "conduitnode": query_conduit,
    "shovel": query_shovel,
}


def describe_failure(call_error: AioRpcError, target: str) -> str:
    """Describe a failed call and its remedy in one line. `target` is the gRPC target string."""
    error = from_rpc_error(call_error)
    if error.reason == "STARTING":
        return "the service is starting"
    address = target.partition(":")[2]
    remedy = _REMEDIES.get(call_error.code(), "check the pod's log")
    return f"the service at {address} answered {call_error.code().name} ({error.message}); {remedy}"
