"""Turns a failed gRPC call into an error that names the service's address and the cause."""

import re

from grpc import StatusCode
from grpc.aio import AioRpcError

from forebay.common.errors import ServiceError, UnavailableError
from forebay.common.grpc.channel import ClientChannel
from forebay.common.grpc.status import details_of, from_rpc_error, is_from_service

CAUSES = (
    (
        r"errors resolving|DNS resolution failed|address lookup failed|name not found",
        "UNKNOWN_HOST",
        "the host name is unknown: check its spelling",
    ),
    (
        r"Connection refused|actively refused|No such file",
        "CONNECTION_REFUSED",
        "connection refused: check the address, and that the service is running",
    ),
    (
        r"last error.*(connect\(\) timed out|Connection timed out|tcp handshaker shutdown)",
        "CONNECTION_TIMED_OUT",
        "nothing answers: check that the service is running, and that no NetworkPolicy or firewall drops this client",
    ),
    (
        r"WRONG_VERSION_NUMBER",
        "TLS_NOT_OFFERED",
        "the service does not use TLS: connect without a certificate directory",
    ),
    (
        r"CERTIFICATE_VERIFY_FAILED",
        "SERVER_CERTIFICATE_UNTRUSTED",
        "the service's certificate has expired or was not issued by ca.crt: use the certificates of this service",
    ),
    (
        r"Hostname Verification|not in peer certificate",
        "SERVER_NAME_MISMATCH",
        "the service's certificate is for another host name: connect to that name, or use name@host:port",
    ),
)
"""Patterns in gRPC's description of a connection failure, each with a reason and an explanation."""
WITHOUT_DIRECTORY = {
    "TLS_NOT_OFFERED": "the service does not use TLS: use grpc:// instead of grpcs://",
    "SERVER_CERTIFICATE_UNTRUSTED": (
        "the service's certificate has expired, or this machine does not trust its CA: "
        "give a certificate directory with ca.crt as tls or --tls, or set SSL_CERT_FILE"
    ),
    "CONNECTION_CLOSED": (
        "the service closed the connection: check that this port uses TLS; "
        "if it requires a client certificate, give a certificate directory as tls or --tls"
    ),
}
"""Explanations of TLS errors for a client that uses a `grpcs://` URL and has no certificate directory.

They replace the default explanations.
"""
HUNG_UP = re.compile(r"last error.*(Socket closed|Connection reset|Broken pipe|End of TCP|TSI_)", re.I | re.S)
"""Matches gRPC's errors for a connection that the server closed. A TLS server does that without giving a reason."""
NOT_GRPC = re.compile(r"Failed parsing HTTP/2.*Expected SETTINGS frame|missing selected ALPN property", re.S)
"""Matches gRPC's errors for a server that answered in another protocol, such as HTTP/1.1 or NNTP."""
OTHER_PROTOCOLS = {
    "119": "NNTP",
    "563": "NNTP",
    "1883": "MQTT",
    "8883": "MQTT",
    "5671": "AMQP",
    "5672": "AMQP",
    "6969": "BitTorrent announces",
    "15671": "the management API",
    "15672": "the management API",
}
"""Maps well-known ports to their protocols, to explain a connection to a port that does not serve gRPC.

The error alone cannot identify the protocol, because an AMQP or MQTT listener closes the connection just as a TLS
server does.
"""
GRPC_PORT_REMEDY = "use the service's gRPC port, which for a Store is 7672 by default"
METHOD_NOT_FOUND = "Method not found"
"""gRPC's own error text for an unknown method, from an older service or from a server that is not Forebay."""
PROXY_SIZE_REMEDY = "raise the proxy's limit, in nginx with `client_max_body_size 0`"
TOO_LARGE, RESET = "PROXY_REQUEST_TOO_LARGE", "PROXY_RESET"
PROXY_CAUSES = (
    (r"header with status: 413", TOO_LARGE, f"a proxy refused the request as too large: {PROXY_SIZE_REMEDY}"),
    (
        r"header with status: (408|504)",
        "PROXY_TIMEOUT",
        "a proxy did not wait for the response: raise its timeouts above the duration of the call",
    ),
    (
        r"header with status: 50[23]",
        "PROXY_UPSTREAM_FAILED",
        "a proxy cannot reach the service: check that it is running, and that the proxy forwards with HTTP/2",
    ),
    (
        r"header with status: 404",
        "PROXY_NO_ROUTE",
        "an HTTP server or a proxy has no route to the service: check the address, and the proxy's routes",
    ),
    (
        r"RST_STREAM with error code [12]\b|Data frame with END_STREAM",
        RESET,
        "the stream was reset, probably by a proxy: check its timeouts, its limit on the size of a request, and that "
        "the service behind it is running",
    ),
    (
        r"^Internal error from Core",
        "WRITE_INTERRUPTED",
        "the stream ended during a request: the service has stopped or refused it, or a proxy limits its size",
    ),
)
"""A table for recognizing gRPC failures that a proxy caused.

Each entry has a regex for gRPC's error text, a reason code, and an explanation for the user.
"""


def explain(error: AioRpcError, channel: ClientChannel | None) -> ServiceError:
    """Convert a failed gRPC call's error to a `ServiceError`.

    If `channel` is given, the error has the service's address, and explains the cause if it is a recognized one.
    """
    failure = from_rpc_error(error)
    if channel is None:
        return failure
    if channel.has_worked and _hides_outage(error):
        failure = UnavailableError(failure.message)
    failure.address = channel.target.removeprefix("dns:///")
    reason, cause = _proxy_cause(error)
    if cause:
        _set_cause(failure, reason, f"the call to {failure.address} failed: {cause}", error.details() or "")
    elif _lacks_method(error):
        cause = "does not have this method: check the address and its port, or upgrade the service"
        _set_cause(failure, "METHOD_NOT_FOUND", f"the service at {failure.address} {cause}", failure.message)
    elif error.code() is StatusCode.UNAVAILABLE and not details_of(error).message:
        reason, cause = _connection_cause(failure.message, channel.secure)
        if channel.uses_machine_cas:
            cause = WITHOUT_DIRECTORY.get(reason, cause)
        port = failure.address.rpartition(":")[2]
        if port in OTHER_PROTOCOLS and reason in ("NOT_GRPC", "CONNECTION_CLOSED", "TLS_NOT_OFFERED"):
            cause = f"port {port} is normally for {OTHER_PROTOCOLS[port]}: {GRPC_PORT_REMEDY}"
        if cause:
            _set_cause(failure, reason, f"cannot connect to {failure.address}: {cause}", failure.message)
    return failure


def is_outage(error: AioRpcError) -> bool:
    """Return whether a call may have failed because the service could not be reached.

    It returns False for an error that the service itself sent, and for an unknown gRPC method. It also returns False if
    a proxy refused the call with HTTP status 401, 403 or 413.
    """
    if is_from_service(error) or _lacks_method(error):
        return False
    if error.code() in (StatusCode.UNAUTHENTICATED, StatusCode.PERMISSION_DENIED):
        return False
    return _proxy_cause(error)[0] != TOO_LARGE


def is_proxy_refusal(error: AioRpcError) -> bool:
    """Return whether a proxy has refused a gRPC call as too large, or has reset the call.

    A reset counts because, once the call has had its first response, a proxy can no longer send a reason for refusing
    it.
    """
    return _proxy_cause(error)[0] in (TOO_LARGE, RESET)


def _lacks_method(error: AioRpcError) -> bool:
    """Return whether a call failed because the server does not implement the gRPC method.

    That error comes from the server's gRPC library, so it has none of the details that a service adds.
    """
    return error.code() is StatusCode.UNIMPLEMENTED and (error.details() or "").startswith(METHOD_NOT_FOUND)


def _hides_outage(error: AioRpcError) -> bool:
    """Return whether an UNIMPLEMENTED or UNKNOWN error really means that the service is unreachable.

    gRPC translates the HTTP status 404 to UNIMPLEMENTED, and 500 to UNKNOWN.
    """
    return error.code() in (StatusCode.UNIMPLEMENTED, StatusCode.UNKNOWN) and is_outage(error)


def _set_cause(failure: ServiceError, reason: str, message: str, details: str) -> None:
    failure.facts |= {"cause": reason, "details": details}
    failure.message = message
    failure.args = (message,)


def _proxy_cause(error: AioRpcError) -> tuple[str, str]:
    if not details_of(error).message:
        for pattern, reason, cause in PROXY_CAUSES:
            if re.search(pattern, error.details() or ""):
                return reason, cause
    return "", ""


def _connection_cause(details: str, secure: bool) -> tuple[str, str]:
    for pattern, reason, cause in CAUSES:
        if re.search(pattern, details, re.IGNORECASE):
            return reason, cause
    if NOT_GRPC.search(details):
        protocol = "HTTP/1" if "http1.x" in details else "another protocol"
        return "NOT_GRPC", f"the port answers in {protocol}: {GRPC_PORT_REMEDY}"
    if not HUNG_UP.search(details):
        return "", ""
    if secure:
        return "CONNECTION_CLOSED", (
            "the service closed the connection: check that tls.crt has not expired, and that the service trusts its CA"
        )
    return "CONNECTION_CLOSED", (
        "the service closed the connection: check that this is its gRPC port, and not one for AMQP or MQTT; "
        "if it requires TLS, give a directory with a client certificate"
    )
