"""A wrapper for a gRPC channel that adds the same metadata to every call.

A client interceptor could do the same, but would cost an extra task and a queue for each call.
"""

from collections.abc import Callable, Iterable
from functools import partial
from typing import Any

import grpc

from forebay.common.grpc.login_metadata import Metadata

SHAPES = ("unary_unary", "unary_stream", "stream_unary", "stream_stream")


class MetadataChannel:
    """Wraps a `grpc.aio.Channel`, and adds the same metadata to each of its calls."""

    def __init__(self, channel: grpc.aio.Channel, metadata: Metadata) -> None:
        self._channel = channel
        self._metadata = metadata

    def __getattr__(self, name: str) -> Any:
        attribute = getattr(self._channel, name)
        return partial(self._create_method, attribute) if name in SHAPES else attribute

    def _create_method(self, create: Callable[..., Any], *arguments: Any, **options: Any) -> Callable[..., Any]:
        return partial(self._call, create(*arguments, **options))

    def _call(
        self, method: Callable[..., Any], *arguments: Any, metadata: Iterable[Any] | None = None, **options: Any
    ) -> Any:
        return method(*arguments, metadata=(*self._metadata, *(metadata or ())), **options)
