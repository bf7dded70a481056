"""Forwards client calls from a mirror to the primary, so that any pod's address works for any gRPC client."""

import asyncio
from collections.abc import AsyncIterator, Callable
from contextlib import AbstractContextManager, nullcontext, suppress
from functools import lru_cache, partial
from typing import Any, NoReturn, cast

import grpc
from grpc.aio import EOF, AioRpcError

from forebay.common.errors import UnavailableError
from forebay.common.grpc.cancellation import raise_if_interrupted
from forebay.common.grpc.channel import ClientChannel
from forebay.common.grpc.heartbeats import HEARTBEATS
from forebay.common.grpc.login_metadata import AUTHORIZATION, QUALIFIED_RESPONSES, VIRTUAL_HOST
from forebay.common.grpc.status import DETAILS_KEY
from forebay.protocols.store.referrals import ABOUT_POD, NO_PRIMARY, WATCH, WATCHES
from forebay.runtime.grpc.handlers import LOCAL, Behavior, Context, Handler, StreamContext, shape_of
from forebay.runtime.grpc.interceptor import REQUEST_ID, current_call, forwarded_caller
from forebay.store.replication.mirror.delivery_relay import DeliveryRelay
from forebay.store.replication.mirror.publish_relay import Box, PublishRelay
from forebay.store.replication.mirror.referrals import Referrals

SERVICES = ("forebay.store.v1.StoreService", "forebay.lifecycle.v1.LifecycleService", "forebay.backup.v1.BackupService")
PUBLISH = f"/{SERVICES[0]}/Publish"
SEND = f"/{SERVICES[0]}/Send"
CONSUME = f"/{SERVICES[0]}/Consume"
WAIT_SECONDS = 10.0
"""Time that a call waits for a primary to be elected."""
LOCAL_WAIT_SECONDS = 2.0
"""Seconds that a call which must not be forwarded waits for this pod to finish becoming the primary."""
UNARY_GRACE_SECONDS = 10.0
"""Seconds that forwarded unary calls get to finish before the connection to the primary is closed."""
STREAM_BYTES = 58 << 10
"""Bytes of memory that are budgeted for each client stream that a mirror forwards to the primary.

This covers two gRPC calls: the one from the client and the one to the primary.
"""
PASSED_METADATA = (
    REQUEST_ID,
    "traceparent",
    "tracestate",
    AUTHORIZATION,
    VIRTUAL_HOST,
    QUALIFIED_RESPONSES,
    HEARTBEATS,
)


class _Upstream:
    """A mirror's gRPC connection to the primary, with the client calls that it is forwarding there."""

    def __init__(self, channel: ClientChannel) -> None:
        self.channel = channel
        self.streams: set[grpc.aio.Call] = set()
        self.unary: set[grpc.aio.Call] = set()

    async def close(self) -> None:
        """Close the connection to the primary.

        Streaming calls are cancelled at once. Unary calls get a short time to finish, because the messages that a `Get`
        call has taken from a queue would be lost with its response.
        """
        for call in list(self.streams):
            call.cancel()
        with suppress(TimeoutError):
            async with asyncio.timeout(UNARY_GRACE_SECONDS):
                while self.unary:  # noqa: ASYNC110 - rare and short
                    await asyncio.sleep(0.01)
        await self.channel.close()


class Forwarder:
    """Decides whether a client's gRPC call is served by this pod or forwarded to the primary.

    Forwarded messages are passed on without being parsed.
    """

    def __init__(self, name: str, connect: Callable[[str], ClientChannel], referrals: Referrals) -> None:
        self.primary = ""
        """The name of the pod that client calls are forwarded to.

        It is this pod's own name while this pod is becoming the primary.
        """
        self.publishers = PublishRelay()
        self.referrals = referrals
        self._deliveries = DeliveryRelay()
        self._name = name
        self._connect = connect
        self._target = ""
        self._upstream: _Upstream | None = None
        self._closing: set[asyncio.Future[None]] = set()
        self._local = False
        self._decided = asyncio.Event()
        self._describing = lru_cache(maxsize=2)(self._with_description)
        """A function that wraps a gRPC handler so that its response headers describe the primary.

        Its results are cached. All streams of one method thus share a wrapper, which saves memory.
        """

    def set_primary(self, name: str) -> None:
        """Forward client calls to the pod `name` from now on. It has no effect after `serve_locally`.

        An empty name means that there is no primary. New calls then wait for one, and the calls that are already being
        forwarded continue. New calls also wait if `name` is this pod's own.
        """
        if self._local or name == self.primary:
            return
        self.primary = name
        if name in ("", self._name):
            self._decided.clear()
        else:
            self._decided.set()
        if name and name != self._target:
            self._disconnect()
            self._target = name
            self.referrals.set_primary(name)

    def serve_locally(self) -> None:
        """Stop forwarding permanently, because this pod is the primary or is stopping."""
        self._local = True
        self._decided.set()
        self._disconnect()
        self.referrals.set_primary("")

    async def close(self) -> None:
        """Stop forwarding client calls to the primary, and wait until the forwarded calls have ended."""
        self.serve_locally()
        await asyncio.gather(*self._closing)

    def _disconnect(self) -> None:
        upstream, self._upstream = self._upstream, None
        if upstream:
            closing = asyncio.ensure_future(upstream.close())
            self._closing.add(closing)
            closing.add_done_callback(self._closing.discard)

    async def route(self, call: grpc.HandlerCallDetails, handler: Handler) -> Handler:
        """Return the handler for a call: the local one, or one that forwards it."""
        if call.method == WATCH and (pod := dict(call.invocation_metadata or ()).get(ABOUT_POD)):
            return grpc.unary_stream_rpc_method_handler(partial(self._watch, str(pod)))
        handler = await self._choose(call, handler)
        if WATCHES not in dict(call.invocation_metadata or ()):
            return handler
        if call.method in (PUBLISH, CONSUME):
            return self._describing(handler)
        return self._with_trailing_description(handler) if handler.unary_unary else handler

    def _with_trailing_description(self, handler: Handler) -> Handler:
        serve: Behavior = getattr(handler, shape_of(handler))

        def describe_and_serve(request: object, context: Context) -> object:
            context.set_trailing_metadata(self.referrals.describe_primary(current_call()))
            return serve(request, context)

        return grpc.unary_unary_rpc_method_handler(
            describe_and_serve, handler.request_deserializer, handler.response_serializer
        )

    def _with_description(self, handler: Handler) -> Handler:
        serve: Behavior = getattr(handler, shape_of(handler))

        def describe_and_serve(requests: object, context: StreamContext) -> object:
            context.set_headers(self.referrals.describe_primary(current_call()))
            return serve(requests, cast("Context", context))

        return grpc.stream_stream_rpc_method_handler(
            describe_and_serve, handler.request_deserializer, handler.response_serializer
        )

    async def _choose(self, call: grpc.HandlerCallDetails, handler: Handler) -> Handler:
        if self._local or call.method.split("/")[1] not in SERVICES:
            return handler
        local = any(key == LOCAL for key, _ in call.invocation_metadata or ())
        if not self._decided.is_set() and (not local or self.primary == self._name):
            with suppress(TimeoutError):
                async with asyncio.timeout(LOCAL_WAIT_SECONDS if local else WAIT_SECONDS):
                    await self._decided.wait()
        if local or self._local or not self._decided.is_set():
            return handler
        shape = shape_of(handler)
        forward = self._forward_stream if handler.response_streaming else self._forward_unary
        create = getattr(grpc, f"{shape}_rpc_method_handler")
        forwarding: Handler = create(partial(forward, call.method, shape), request_deserializer=_box)
        return forwarding

    def _watch(self, pod: str, _: object, context: Context) -> AsyncIterator[bytes]:
        return self.referrals.watch(pod, current_call(), context)

    async def _forward_unary(self, method: str, shape: str, request: Any, context: Context) -> bytes:
        interruption = _primary_changed

        def shed() -> None:
            nonlocal interruption
            interruption = _out_of_memory
            call.cancel()

        upstream, call = self._invoke(method, shape, None if method == SEND else request, context)
        upstream.unary.add(call)
        try:
            relay = self.publishers.relay(request, call, shed) if method == SEND else nullcontext()
            with relay, raise_if_interrupted(lambda: interruption()):
                return _unbox(await call)
        except AioRpcError as error:
            await _abort(context, error)
        finally:
            upstream.unary.discard(call)
            call.cancel()

    async def _forward_stream(self, method: str, shape: str, request: Any, context: Context) -> AsyncIterator[bytes]:
        interruption = _primary_changed

        def shed() -> None:
            nonlocal interruption
            interruption = _out_of_memory
            call.cancel()

        if method in (PUBLISH, CONSUME) and (referral := self.referrals.offer(current_call())):
            # gRPC hides a status that arrives while the client is writing its first request.
            await anext(request, None)
            raise referral
        upstream, call = self._invoke(method, shape, None if method == PUBLISH else request, context)
        upstream.streams.add(call)
        try:
            relay = self.publishers.relay(request, call, shed) if method == PUBLISH else nullcontext()
            with relay, raise_if_interrupted(lambda: interruption()):
                while (response := await call.read()) is not EOF:
                    with self._sending(method, call, response):
                        yield _unbox(response)
        except AioRpcError as error:
            await _abort(context, error)
        finally:
            upstream.streams.discard(call)
            call.cancel()

    def _sending(self, method: str, call: Any, response: Box) -> AbstractContextManager[None]:
        if method == PUBLISH:
            return self.publishers.responding(call)
        return self._deliveries.sending(response) if method == CONSUME else nullcontext()

    def _invoke(self, method: str, shape: str, request: Any, context: Context) -> tuple[_Upstream, Any]:
        if self._local:
            raise _primary_changed()
        upstream = self._upstream = self._upstream or _Upstream(self._connect(self._target))
        metadata = [(key, value) for key, value in context.invocation_metadata() or () if key in PASSED_METADATA]
        metadata += forwarded_caller()
        invoke = getattr(upstream.channel.get(), shape)(method, request_serializer=_unbox, response_deserializer=_box)
        return upstream, invoke(request, timeout=context.time_remaining(), metadata=(*metadata, (LOCAL, "1")))


def _box(message: bytes) -> Box:
    """Wrap a message in a one-element list, so that its consumer can pop it and free its memory.

    gRPC's iterators keep a reference to their last item. Without the list, every idle stream would hold a message in
    memory.
    """
    return [message]


def _unbox(box: Box) -> bytes:
    return box.pop()


async def _abort(context: Context, error: AioRpcError) -> NoReturn:
    """End a forwarded client call with the error status that the call to the primary returned.

    If that status only reports a broken connection, raise `UnavailableError` instead, so that the client retries.
    """
    details = [(key, value) for key, value in error.trailing_metadata() or () if key == DETAILS_KEY]
    if not details and error.code() in (grpc.StatusCode.INTERNAL, grpc.StatusCode.CANCELLED):
        raise _primary_changed() from error  # gRPC's own report of a broken connection
    await context.abort(error.code(), error.details() or "", tuple(details))


def _out_of_memory() -> UnavailableError:
    problem = "the mirror is out of memory and has not confirmed all messages: raise the Store's spec.memory.limit"
    return UnavailableError(problem, reason="MEMORY_EXHAUSTED", retry_after=1.0)


def _primary_changed() -> UnavailableError:
    return UnavailableError("the connection to the primary has ended: try again", reason=NO_PRIMARY, retry_after=0.0)
