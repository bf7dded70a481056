"""The gRPC client for one service pod."""

import asyncio
import time
from collections.abc import Container, Sequence
from contextlib import suppress
from dataclasses import replace
from typing import Any

from grpc import StatusCode
from grpc.aio import AioRpcError, Channel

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
from forebay.runtime import ClientChannel, ConfigDocument, ResourceResult, UnavailableError, from_rpc_error
from forebay.runtime.config.document import encode
from forebay.runtime.config.parts import Part
from forebay.runtime.grpc.cancellation import cancellable
from forebay.runtime.grpc.handlers import LOCAL
from forebay_operator.pods.pod_view import PodView, build_view

STATUS_SECONDS = 5.0
APPLY_SECONDS = 60.0
LISTING_SECONDS = 10.0
"""Age up to which a list of queues is only extended after an apply. The regular polls renew it sooner."""

_REMEDIES = {
    StatusCode.UNAVAILABLE: "check the pod's log, and whether a NetworkPolicy blocks the operator",
    StatusCode.DEADLINE_EXCEEDED: "check the pod's log, and whether it has enough CPU",
    StatusCode.UNAUTHENTICATED: "the operator's certificate was rejected: check the certificates in the pod's Secret",
    StatusCode.PERMISSION_DENIED: "the pod expects a different operator principal: delete the pod to restart it",
}


class PodClient:
    """Calls the service in one pod. A failed call never raises; it is reported in `PodView.problem`."""

    def __init__(self, name: str, channel: ClientChannel, slots: asyncio.Semaphore) -> None:
        """`slots` limits the concurrent calls to all pods."""
        self.name = name
        self.channel = channel
        self._slots = slots
        self._results: tuple[str, Sequence[ResourceResult]] = ("", ())
        """The last token and results, so that the pod need not repeat those of thousands of resources."""
        self._latest = PodView(name)
        """The last full view."""
        self._listed_at = 0.0

    async def view(self, *, brief: bool = False) -> PodView:
        """Query the service's status and its kind-specific details. Each call times out after 5 s.

        A `brief` view tells nothing about single resources, and so costs the same for any number of them.
        """
        return await self._view(brief=brief, may_extend=False)

    async def _view(self, *, brief: bool, may_extend: bool) -> PodView:
        token, earlier = self._results
        request = config_pb2.GetStatusRequest(brief=brief, results_since=token)
        async with self._slots:
            try:
                with cancellable():
                    status = await self._config().GetStatus(request, timeout=STATUS_SECONDS)
                    if brief:
                        return build_view(self.name, status)
                    details = await self._details(status, may_extend=may_extend)
                    view = self._latest = build_view(self.name, status, earlier=earlier, **details)
                    self._results = status.results_token, view.results
                    return view
            except AioRpcError as error:
                return PodView(self.name, problem=describe_failure(error, self.channel.target))

    async def apply(self, document: ConfigDocument, parts: Sequence[Part] = (), known: Container[str] = ()) -> PodView:
        """Apply a configuration, with a 60 s timeout, and return a fresh view.

        If it has `parts`, only those that are not `known` to the pod are sent. A service that has a higher revision
        ignores it, which the view's revision shows.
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
        view = await self._view(brief=False, may_extend=True)
        return replace(view, problem=problem) if problem and not view.problem else view

    async def _details(self, status: config_pb2.GetStatusResponse, *, may_extend: bool) -> dict[str, Any]:
        """Return the kind-specific fields of the view; none for an unconfigured service or a Store mirror."""
        query = DETAIL_QUERIES.get(status.service)
        if query is None or not status.revision:
            return {}
        try:
            with cancellable():
                is_recent = self._latest.queues and time.monotonic() - self._listed_at < LISTING_SECONDS
                added = only_added_queues(status) if may_extend and is_recent else []
                if added and (details := await query_added_queues(self.channel.get(), self._latest, added)):
                    return details
                details = await query(self.channel.get())
                self._listed_at = time.monotonic()
                return details
        except AioRpcError as error:
            if isinstance(from_rpc_error(error), UnavailableError):
                return {}
            raise

    def _config(self) -> ConfigServiceStub:
        return ConfigServiceStub(self.channel.get())


async def query_outfeed(channel: Channel) -> dict[str, Any]:
    """Query an outfeed's peers."""
    answer = await OutfeedServiceStub(channel).ListPeers(outfeed_pb2.ListPeersRequest(), timeout=STATUS_SECONDS)
    return {"peers": answer.peers}


async def query_store(channel: Channel) -> dict[str, Any]:
    """Query a store's queues and in-sync replicas."""
    return await _query_queues(channel, ())


def only_added_queues(status: config_pb2.GetStatusResponse) -> list[str]:
    """Return the UIDs of the StoreQueues that are new since the last status; none if anything else has changed."""
    if not status.results_are_changes or status.outdated_resources:
        return []
    are_queues = all(each.kind == "StoreQueue" for each in status.resources)
    return [each.uid for each in status.resources] if are_queues else []


async def query_added_queues(channel: Channel, earlier: PodView, uids: Sequence[str]) -> dict[str, Any]:
    """Like `query_store`, but take all other queues from an earlier view. Returns nothing if that is impossible."""
    details = await _query_queues(channel, uids)
    added = tuple(details["queues"])
    # It has taken over a declared queue, or is of a release that lists all.
    if any(queue.name in earlier.queue_summary.by_name for queue in added):
        return {}
    return details | {"queues": earlier.queues + added, "known_summary": earlier.queue_summary.extended(added)}


async def _query_queues(channel: Channel, uids: Sequence[str]) -> dict[str, Any]:
    stub = StoreServiceStub(channel)
    local = ((LOCAL, "1"),)  # a mirror must not pass the primary's answer off as its own
    queues = await stub.ListQueues(store_pb2.ListQueuesRequest(uids=uids), timeout=STATUS_SECONDS, metadata=local)
    store = await stub.GetStore(store_pb2.GetStoreRequest(), timeout=STATUS_SECONDS, metadata=local)
    return {"queues": queues.queues, "members": store.members, "usage": store.usage}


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
    # It may have no usable Spill, or be of a release in which `spec.access` can deny this call.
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
