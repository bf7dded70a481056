"""A channel that adds the same metadata to every call. An interceptor would add a task and a queue to each."""

from collections.abc import Callable, Iterable
from functools import partial
from typing import Any

import grpc

from forebay.runtime.grpc.login_metadata import Metadata

SHAPES = ("unary_unary", "unary_stream", "stream_unary", "stream_stream")


class MetadataChannel:
    """Stands in for a `grpc.aio.Channel`."""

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
