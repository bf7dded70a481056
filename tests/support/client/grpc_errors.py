"""Builds the gRPC errors that a client receives."""

from grpc.aio import AioRpcError, Metadata

from forebay.common.grpc.status import as_status


def failed(code, error=None):
    """Return a gRPC error, optionally with the status details of a service error."""
    trailing = Metadata(*as_status(error, "1").trailing_metadata) if error else Metadata()
    return AioRpcError(code, Metadata(), trailing, details=str(error))
