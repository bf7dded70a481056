"""Finds out which pod of a ConduitNode stores a given durable subscription.

Each pod has its own subscriptions, and does not know those of the other pods. So the client asks them all:

- If a pod does not answer, the subscription is not created on another pod, because the silent pod may have it.
- Once a pod reports the subscription, the client stops waiting for slow pods. It does wait for them to delete the
  subscription, or if the pod that it found refuses a consumer.
- A node with only one pod is called through its Kubernetes Service, whose address survives a restart.
- The replica count that the pods report takes precedence over the client's Secret, which may be outdated.
- If the Service answers but no pod has ever been reachable directly, the client uses only the Service.
- The client searches with a gRPC method that it needs anyway, because its access rules may forbid other methods.
"""

import asyncio
import math
import time
from collections.abc import AsyncGenerator, Awaitable, Callable, Sequence
from enum import Enum
from typing import Any, NamedTuple, cast

from grpc import ChannelConnectivity
from grpc.aio import AioRpcError

from forebay.client.channels import CurrentStub, open_channel
from forebay.client.failures import explain
from forebay.common.arguments import Directory
from forebay.common.cancellation import clean_up
from forebay.common.errors import ClosedError, NotFoundError, PermissionDeniedError, ServiceError, UnavailableError
from forebay.common.grpc.cancellation import cancel_requests, cancellable
from forebay.common.grpc.channel import ClientChannel
from forebay.common.grpc.limits import LARGE_MESSAGE_LIMIT
from forebay.common.grpc.status import is_from_service
from forebay.common.library_log import LibraryLogger
from forebay.pb.conduit.v1 import conduit_pb2 as pb
from forebay.pb.conduit.v1.conduit_pb2_grpc import ConduitServiceStub

ANSWER_SECONDS = 5.0
PROMPT_SECONDS = 0.25
"""Seconds that the remaining pods get to answer a search for a durable subscription.

The time starts once one pod has reported the subscription or has denied access.
"""
SERVICE_ONLY_SECONDS = 300.0
"""Seconds for which a client uses only the Kubernetes Service after it failed to reach any pod directly.

It then tries the pods again.
"""

log = LibraryLogger(__name__)

Question = Callable[[ConduitServiceStub], Awaitable[Any]]


class Purpose(Enum):
    """What a client wants to do with a durable subscription once it has found the subscription's pod."""

    CREATE = "create"
    CONSUME = "consume"
    INSPECT = "inspect"
    DELETE = "delete"


class _Answer(NamedTuple):
    channel: ClientChannel
    response: Any = None
    error: ServiceError | None = None
    is_reached: bool = True

    @property
    def has_subscription(self) -> bool:
        return self.error is None or self.error.reason == "OTHER_INCARNATION"

    @property
    def is_consumed(self) -> bool:
        """Whether this pod reports that the durable subscription has a consumer.

        Only the response to a `GetSubscription` call has that information.
        """
        return isinstance(self.response, pb.GetSubscriptionResponse) and self.response.subscription.consumed

    @property
    def is_denied(self) -> bool:
        return isinstance(self.error, PermissionDeniedError)

    @property
    def ends_search(self) -> bool:
        """Whether this pod has the subscription or denied access, so that the other pods' answers are not needed."""
        return self.is_reached and (self.has_subscription or self.is_denied)

    @property
    def replicas(self) -> int:
        """The ConduitNode's replica count as this pod has reported it, or 0 if the pod did not report it."""
        return _replicas_in(self.error) if self.error else getattr(self.response, "replicas", 0)


_Survey = Callable[[Sequence[ClientChannel], Question], Awaitable[list[_Answer]]]


def stub_of(channel: ClientChannel) -> ConduitServiceStub:
    """Return a ConduitService stub for `channel`.

    The stub always uses the channel's current TLS certificates, so it can be kept for a long time.
    """
    return cast("ConduitServiceStub", CurrentStub(channel, ConduitServiceStub))


class Pods:
    """Finds out which pods of a ConduitNode have a durable subscription, and keeps gRPC channels to them.

    Its async methods raise `ServiceError` on failure.
    """

    def __init__(
        self, service: ClientChannel, addresses: Callable[[], Sequence[str]] = tuple, tls: Directory | None = None
    ) -> None:
        """Prepare to call the pods of a ConduitNode, whose Kubernetes Service is reached through `service`.

        `addresses` returns the addresses of the current pods, in order. If it returns none, all calls go to `service`.
        """
        self._service = service
        self._addresses = addresses
        self._tls = tls
        self._channels: dict[str, ClientChannel] = {}
        self._has_reached_pod = False
        self._service_only_until = -math.inf
        self._reported: set[str] = set()
        self._is_closed = False

    async def locate(self, name: str, purpose: Purpose) -> list[ClientChannel]:
        """Return channels to the pods that have the durable subscription `name`.

        Pods on which the subscription has no consumer come first. If all pods report that they do not have it, the
        result is the channel to pod 0. If this client does not call pods directly, the result is the channel to their
        Kubernetes Service. If access rules forbid the search, it is the channel to pod 0 for `Purpose.CREATE`, and to
        the Service otherwise.
        """
        return await self._locate(name, purpose, _ask_all if purpose is Purpose.DELETE else _search)

    async def copies_to_consume(self, name: str) -> AsyncGenerator[ClientChannel]:
        """Yield a channel to each pod that has a durable subscription named `name`.

        The pods that answer quickly come first. Slower pods are waited for only if the caller keeps iterating, which it
        does when the subscriptions found so far already have consumers. If no such pod is found, this yields the
        channel to pod 0 or to the Service, as `locate` does.
        """
        prompt = await self._locate(name, Purpose.CONSUME, _search)
        for channel in prompt:
            yield channel
        for channel in await self._locate(name, Purpose.CONSUME, _ask_all):
            if channel not in prompt:
                yield channel

    async def _locate(self, name: str, purpose: Purpose, ask: _Survey) -> list[ClientChannel]:
        questions = [_get(name), _acknowledge_nothing(name)]
        for question in questions if purpose in (Purpose.INSPECT, Purpose.DELETE) else reversed(questions):
            answers = await self._ask_pods(question, ask)
            if not answers:
                return [self._service]
            if not any(answer.is_denied for answer in answers):
                return await self._choose(name, answers, ask)
        return [answers[0].channel if purpose is Purpose.CREATE else self._service]

    async def subscriptions(self) -> list[pb.SubscriptionStatus] | None:
        """Return the durable subscriptions of all pods, sorted by name.

        Returns None if this client calls only the ConduitNode's Kubernetes Service, and not individual pods.
        """
        request = pb.ListSubscriptionsRequest()
        answers = await self._ask_pods(lambda stub: stub.ListSubscriptions(request, timeout=ANSWER_SECONDS), _ask_all)
        found: list[pb.SubscriptionStatus] = []
        holders: dict[str, list[int]] = {}
        for pod, answer in enumerate(answers):
            _check(pod, answer, "subscriptions")
            for status in answer.response.subscriptions:
                found.append(status)
                holders.setdefault(status.name, []).append(pod)
        for name, pods in holders.items():
            self._report_copies(name, pods)
        return sorted(found, key=lambda subscription: subscription.name) if answers else None

    def pod_after_scaling(self, channel: ClientChannel | None, error: ServiceError) -> ClientChannel | None:
        """Return a channel to pod 0 if `error` shows that the node has scaled up from one pod to several.

        This applies only to a call that went through the Kubernetes Service. The result is None for other calls, if no
        pod address is known, or if the client has ever fallen back to the Service because no pod was reachable.
        """
        is_service_only = self._service_only_until > -math.inf
        if channel is not self._service or _replicas_in(error) < 2 or is_service_only:
            return None
        addresses = self._addresses()
        return self._channel(addresses[0]) if addresses else None

    async def close(self) -> None:
        """Close the connections to the pods."""
        self._is_closed = True
        for channel in self._channels.values():
            await channel.close()

    async def _choose(self, name: str, answers: list[_Answer], ask: _Survey) -> list[ClientChannel]:
        holders = {pod: answer.channel for pod, answer in enumerate(answers) if answer.has_subscription}
        if not holders:
            for pod, answer in enumerate(answers):
                if not (answer.is_reached and isinstance(answer.error, NotFoundError)):
                    _check(pod, answer, f"subscription {name}")
            return [answers[0].channel]
        if len(holders) == 1:
            return list(holders.values())
        self._report_copies(name, list(holders))
        copies = await ask(list(holders.values()), _get(name))
        copies.sort(key=lambda copy: copy.error is not None or copy.is_consumed)
        return [copy.channel for copy in copies]

    def _report_copies(self, name: str, pods: list[int]) -> None:
        if len(pods) < 2 or name in self._reported:
            return
        self._reported.add(name)
        log.warning(
            "several pods have a subscription of this name, and a copy that nobody reads will fill up",
            subscription=name,
            pods=", ".join(f"pod {pod}" for pod in pods),
            remedy="delete the copies that you do not need with `kubectl forebay conduit subscriptions delete --pod`",
        )

    async def _ask_pods(self, question: Question, ask: _Survey) -> list[_Answer]:
        """Make the same gRPC call to each pod, and return their answers.

        The list is empty if this client calls only the ConduitNode's Kubernetes Service, and not individual pods.
        """
        if time.monotonic() < self._service_only_until:
            return []
        channels = [self._channel(address) for address in self._addresses()]
        if len(channels) == 1 and (await _ask(self._service, question)).replicas < 2:
            return []
        answers = await ask(channels, question)
        if not answers or self._can_reach_pods(answers):
            return _without_removed(answers)
        if not (await _ask(self._service, question)).is_reached:
            return answers
        # The pod that has answered may have started just now.
        answers = await ask(channels, question)
        if self._can_reach_pods(answers):
            return _without_removed(answers)
        remedy = "let this client reach the addresses in FOREBAY_PODS"
        log.warning("only the Service answers, so a durable subscription may be on another pod", remedy=remedy)
        self._service_only_until = time.monotonic() + SERVICE_ONLY_SECONDS
        return []

    def _can_reach_pods(self, answers: list[_Answer]) -> bool:
        self._has_reached_pod = self._has_reached_pod or any(answer.is_reached for answer in answers)
        return self._has_reached_pod

    def _channel(self, address: str) -> ClientChannel:
        if self._is_closed:
            raise ClosedError("the client is closed: create another")
        if address not in self._channels:
            self._channels[address] = open_channel(address, self._tls, LARGE_MESSAGE_LIMIT)
        return self._channels[address]


def _replicas_in(error: ServiceError) -> int:
    return int(error.facts.get("replicas", 0))


def _without_removed(answers: list[_Answer]) -> list[_Answer]:
    """Return `answers` without those of the pods that a scale-down has deleted.

    `answers` has one entry per pod, in pod order. Trailing entries are removed if their pods are unreachable and beyond
    the replica count that the other pods report.
    """
    replicas = max((answer.replicas for answer in answers), default=0) or len(answers)
    while len(answers) > replicas and not answers[-1].is_reached:
        answers = answers[:-1]
    return answers


def _get(name: str) -> Question:
    return lambda stub: stub.GetSubscription(pb.GetSubscriptionRequest(name=name), timeout=ANSWER_SECONDS)


def _acknowledge_nothing(name: str) -> Question:
    """Return a function that tests whether a pod has the durable subscription `name`.

    The function sends an Acknowledge request without the subscription's unique ID (its incarnation). The node always
    refuses such a request, but its error shows whether the subscription exists.
    """
    return lambda stub: stub.Acknowledge(pb.AcknowledgeRequest(name=name), timeout=ANSWER_SECONDS)


async def _ask_all(channels: Sequence[ClientChannel], question: Question) -> list[_Answer]:
    with cancellable(cancel_requests()):  # `gather` passes on the cancellation of a call, instead of the caller's.
        return list(await asyncio.gather(*(_ask(channel, question) for channel in channels))) if channels else []


async def _search(channels: Sequence[ClientChannel], question: Question) -> list[_Answer]:
    """Ask all pods concurrently about a durable subscription, and return one answer per pod.

    Once a pod has the subscription or denies access, the remaining pods get `PROMPT_SECONDS` to answer. After that,
    they count as unreachable.
    """
    asking = [asyncio.create_task(_ask(channel, question)) for channel in channels]
    pending = set(asking)
    try:
        while pending:
            done, pending = await asyncio.wait(pending, return_when=asyncio.FIRST_COMPLETED)
            if pending and any(finished.result().ends_search for finished in done):
                _, pending = await asyncio.wait(pending, timeout=PROMPT_SECONDS)
                break
    finally:
        for task in asking:
            task.cancel()
        await clean_up(asyncio.gather(*asking, return_exceptions=True))
    late = UnavailableError("another pod has answered sooner")
    return [
        _Answer(channel, error=late, is_reached=False) if task in pending else task.result()
        for channel, task in zip(channels, asking, strict=True)
    ]


async def _ask(channel: ClientChannel, question: Question) -> _Answer:
    if channel.get().get_state() is ChannelConnectivity.TRANSIENT_FAILURE:
        channel.renew()  # Between its own attempts to connect, gRPC fails calls without trying.
    try:
        with cancellable():
            return _Answer(channel, await question(stub_of(channel)))
    except AioRpcError as error:
        return _Answer(channel, error=explain(error, channel), is_reached=is_from_service(error))


def _check(pod: int, answer: _Answer, subject: str) -> None:
    """Raise an error if a query for a pod's durable subscriptions has failed or the pod is unreachable."""
    if answer.error is None:
        return
    if answer.is_reached:
        raise answer.error
    problem = f"pod {pod} does not answer, and may have {subject} ({answer.error.message})"
    remedy = "wait for it, or name another pod"
    raise UnavailableError(f"{problem}: {remedy}", reason=answer.error.reason) from answer.error
