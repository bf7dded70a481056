"""The server interceptor: adds request ids, metrics, tracing, authorization, deadlines and error mapping to calls."""

import asyncio
import json
import math
import re
import secrets
from collections.abc import AsyncIterator, Awaitable, Callable, Iterator
from contextlib import AbstractContextManager, ExitStack, asynccontextmanager, contextmanager, nullcontext, suppress
from contextvars import ContextVar
from dataclasses import dataclass, field
from functools import partial
from typing import TYPE_CHECKING

import grpc
import structlog
from grpc.aio import AbortError
from structlog.contextvars import bound_contextvars

from forebay.runtime.errors import (
    DeadlineExceededError,
    InternalError,
    ServiceError,
    UnavailableError,
    UnimplementedError,
)
from forebay.runtime.grpc.handlers import Context, Handler, wrap_handler
from forebay.runtime.grpc.metrics import RpcMetrics
from forebay.runtime.grpc.open_calls import CallKind, OpenCall, OpenCalls
from forebay.runtime.grpc.overload import Overload
from forebay.runtime.grpc.refusals import Refusals
from forebay.runtime.grpc.status import DETAILS_KEY, to_status
from forebay.runtime.monitoring.tracing import Tracing
from forebay.runtime.security.access import HEALTH, Authorizer, Caller
from forebay.runtime.security.peer_certificates import CertificateChecker, PeerCertificate, parse_peer_certificate
from forebay.util.aliases import renamed

CALLER, ORIGIN = "forebay-caller", "forebay-origin"
REQUEST_ID = "x-request-id"
REQUEST_ID_FORM = re.compile(r"[A-Za-z0-9._:-]{1,64}")
LOOPBACK_PEERS = ("unix:", "ipv4:127.", "ipv6:[::1]", "ipv6:%5B::1%5D")

Route = Callable[[grpc.HandlerCallDetails, Handler], Awaitable[Handler]]

_call: ContextVar[OpenCall] = ContextVar("call")
_deadline: ContextVar[float] = ContextVar("deadline", default=math.inf)

log = structlog.stdlib.get_logger(__name__)


@renamed(longest="maximum")
@dataclass(frozen=True)
class DeadlineSettings:
    """Server-side deadlines for calls with a single response. Streams last as long as their connection."""

    default: float = 30.0
    """Seconds allowed if the client sets no deadline."""
    maximum: float = 300.0
    """Maximum seconds, regardless of the client's deadline."""

    if TYPE_CHECKING:  # the former name
        longest: float = field(default=0, kw_only=True)


class Logins:
    """A service's own users. By default, it has none."""

    def identify(self, call: OpenCall) -> bool:
        """Return whether a password allows a call, instead of the access rules. Raises `ServiceError` to refuse it.

        It is asked again whenever the call's access may have changed.
        """
        return False

    def enter(self, call: OpenCall, *, streaming: bool) -> AbstractContextManager[None]:
        """Enclose an authorized call, and set its tenant. Raises `ServiceError` at a limit."""
        return nullcontext()


@dataclass
class CallGuard:
    """The checks and instrumentation that surround every call."""

    calls: OpenCalls
    admit: Callable[[], None]
    """Raises if the service does not accept calls yet. Skipped for health checks."""
    authorizer: Authorizer
    deadlines: DeadlineSettings
    metrics: RpcMetrics
    tracing: Tracing
    certificates: CertificateChecker
    refusals: Refusals
    logins: Logins = field(default_factory=Logins)
    overload: Overload | None = None

    def count_accepted(self) -> None:
        """Count a call of any method, and report an overload."""
        if self.overload and (problem := self.overload.count_accepted()):
            self.refusals.record("TOO_MANY_CALLS", problem, "")

    @asynccontextmanager
    async def around(self, method: str, streaming: bool, context: Context) -> AsyncIterator[OpenCall]:
        """Surround one call of `package.Service/Method`, and convert its exceptions to a gRPC status."""
        request_id = request_id_of(context)
        call = _describe(method, context, self.authorizer.proxy)
        _call.set(call)
        with (
            _freed_after_abort(),
            self.calls.track(call, streaming=streaming),
            bound_contextvars(request_id=request_id, method=method),
            self.metrics.call(method, context),
            self.tracing.call(method, context),
        ):
            started = False
            try:
                if not method.startswith(HEALTH):
                    self.admit()
                with self._accepted(call, streaming):
                    async with self._interruptible(call) if streaming else self._within_deadline(context):
                        started = True
                        yield call
            except AbortError:
                raise
            except Exception as error:  # noqa: BLE001 unexpected errors must not reach the client
                # The connection has closed, perhaps during the handler's own abort, so there is no recipient.
                with suppress(grpc.aio.InternalError, grpc.aio.UsageError):
                    await context.abort_with_status(as_status(to_service_error(error), request_id))
                if not started:  # The handler must not run, and gRPC logs no error for a cancelled call.
                    raise asyncio.CancelledError from None

    def current_call(self) -> OpenCall:
        """Return the call that the current task serves."""
        return _call.get()

    def authorize(self, call: OpenCall) -> None:
        """Raise a `ServiceError` unless the caller's certificate is still valid, and it may make the call."""
        if call.certificate:
            self.certificates.check(call.certificate)
        if not self.logins.identify(call):
            self.authorizer.check(call.caller, call.method)

    def _accepted(self, call: OpenCall, streaming: bool) -> ExitStack:
        """Authorize a call and count it against its limit, or record its refusal."""
        try:
            with ExitStack() as counted:
                self.authorize(call)
                counted.enter_context(self.logins.enter(call, streaming=streaming))
                self._check_overload(call, streaming)
                counted.enter_context(self.calls.admit(call, streaming=streaming))
                return counted.pop_all()
        except ServiceError as error:
            self.refusals.record(error.reason, error.message, call.origin)
            raise

    def _check_overload(self, call: OpenCall, streaming: bool) -> None:
        """Streams are spared: their number has a limit, and all may have to reconnect at once."""
        if self.overload:
            self.overload.count_tenant(call.tenant)
            if self.calls.kind_of(call, streaming=streaming) is CallKind.UNARY:
                self.overload.check(call.tenant)

    @asynccontextmanager
    async def _interruptible(self, call: OpenCall) -> AsyncIterator[None]:
        """Let `OpenCall.end` interrupt a response stream, which otherwise only its client's deadline limits."""
        try:
            async with asyncio.timeout(None) as call.deadline:
                yield
        except TimeoutError:
            if call.error is None:
                raise
            raise call.error from None
        finally:
            call.deadline = None

    @asynccontextmanager
    async def _within_deadline(self, context: Context) -> AsyncIterator[None]:
        """Enforce the server-side deadline."""
        seconds = self.deadline_seconds(context)
        _deadline.set(asyncio.get_running_loop().time() + seconds)
        try:
            async with asyncio.timeout(seconds) as scope:
                yield
        except TimeoutError as error:
            if not scope.expired():
                raise
            raise DeadlineExceededError(
                f"the call did not finish within {seconds:g} s", reason="DEADLINE_EXCEEDED"
            ) from error

    def deadline_seconds(self, context: Context) -> float:
        """Return the time allowed for a call."""
        given: float | None = context.time_remaining()
        return self.deadlines.default if given is None else min(given, self.deadlines.maximum)


@contextmanager
def _freed_after_abort() -> Iterator[None]:
    """Free a failed call and its data without waiting for a garbage collection.

    gRPC stores the `AbortError` in the call, to which the frames in its traceback refer.
    """
    try:
        yield
    except AbortError as error:
        # The traceback grows until gRPC has caught the error.
        asyncio.get_running_loop().call_soon(_drop_tracebacks, error)
        raise


def _drop_tracebacks(error: BaseException | None) -> None:
    if error and error.__traceback__:
        error.__traceback__ = None
        _drop_tracebacks(error.__cause__)
        _drop_tracebacks(error.__context__)


def time_remaining() -> float:
    """Return the seconds until the current unary call ends at its own deadline or the server's."""
    return max(0.0, _deadline.get() - asyncio.get_running_loop().time())


def to_service_error(error: Exception) -> ServiceError:
    """Return an error that is safe to send. Unexpected errors are logged, and only their id is sent."""
    if isinstance(error, ServiceError):
        return error
    if isinstance(error, NotImplementedError):
        return UnimplementedError("the service does not implement this method")
    if isinstance(error, grpc.aio.InternalError):  # gRPC's report of a write to a connection that has closed
        return UnavailableError("the connection has closed")
    error_id = secrets.token_hex(8)
    log.error("call failed unexpectedly", error_id=error_id, exc_info=error)
    return InternalError(
        f"internal error {error_id}: search the service's log for this id", facts={"error_id": error_id}
    )


@dataclass(frozen=True)
class RpcStatus(grpc.Status):
    """A status in the form that `abort_with_status` takes."""

    code: grpc.StatusCode
    details: str
    trailing_metadata: tuple[tuple[str, str | bytes], ...]


def as_status(error: ServiceError, request_id: str) -> RpcStatus:
    """Convert an error to the status that ends a call."""
    status = to_status(error, request_id)
    return RpcStatus(error.code, status.message, ((DETAILS_KEY, status.SerializeToString()),))


def request_id_of(context: Context) -> str:
    """Return the client's request id if it is valid, or else a new one."""
    for key, value in context.invocation_metadata() or ():
        if key == REQUEST_ID and isinstance(value, str) and REQUEST_ID_FORM.fullmatch(value):
            return value
    return secrets.token_hex(8)


def caller_of(context: Context) -> Caller:
    """Identify the caller, by its certificate if it has one."""
    auth = context.auth_context()
    secure = b"ssl" in auth.get("transport_security_type", ())
    names = [*auth.get("peer_dns", ()), *auth.get("peer_uri", ())] or auth.get("x509_common_name", ())
    loopback = context.peer().startswith(LOOPBACK_PEERS)
    # A certificate without a common name is reported to have an empty one.
    return Caller(tuple(name.decode(errors="replace") for name in names if name), secure, loopback)


def certificate_of(context: Context) -> PeerCertificate | None:
    """Return the certificate of a caller that uses TLS."""
    auth = context.auth_context()
    return parse_peer_certificate(b"".join([*auth.get("x509_pem_cert", ()), *auth.get("x509_pem_cert_chain", ())]))


def current_client() -> tuple[str, str]:
    """Return the name in the current caller's certificate, which may be empty, and its address."""
    call = _call.get(None)
    return (next(iter(call.caller.names), ""), call.origin) if call else ("", "")


def current_tenant() -> str:
    """Return the tenant of the current call; empty if it has none."""
    call = _call.get(None)
    return call.tenant if call else ""


def forwarded_caller() -> list[tuple[str, str]]:
    """Return the metadata that passes the identity of the current call on to another pod."""
    call = _call.get(None)
    if call is None or not call.caller.secure:
        return []
    # A release that ignores passwords must not serve the call with the rights of its certificate.
    names = call.caller.names if call.login is None else ()
    return [(CALLER, json.dumps([names, call.caller.loopback])), (ORIGIN, call.origin)]


def _describe(method: str, context: Context, proxy: str) -> OpenCall:
    peer, metadata = context.peer(), dict(context.invocation_metadata() or ())
    call = OpenCall(method, caller_of(context), peer, origin=peer, metadata=metadata)
    if call.caller.secure:
        call.certificate = certificate_of(context)
        is_proxy = proxy and proxy.encode() in context.auth_context().get("x509_subject_alternative_name", ())
        if is_proxy and CALLER in metadata:
            names, loopback = json.loads(metadata[CALLER])
            call.caller = Caller(tuple(names), True, loopback)
            call.origin = str(metadata.get(ORIGIN, peer))
    return call


class Interceptor(grpc.aio.ServerInterceptor):
    """Wraps every handler of a server in a `CallGuard`."""

    def __init__(self, guard: CallGuard, route: Route | None = None) -> None:
        """`route` may replace the handler of a call."""
        self._guard = guard
        self._route = route

    async def intercept_service(
        self,
        continuation: Callable[[grpc.HandlerCallDetails], Awaitable["Handler | None"]],
        handler_call_details: grpc.HandlerCallDetails,
    ) -> "Handler | None":
        """Return the guarded handler, or None for an unknown method, which gRPC rejects itself."""
        self._guard.count_accepted()
        handler = await continuation(handler_call_details)
        if handler is None:
            return None
        if self._route:
            handler = await self._route(handler_call_details, handler)
        method = handler_call_details.method.removeprefix("/")
        return wrap_handler(handler, partial(self._guard.around, method, handler.response_streaming))
