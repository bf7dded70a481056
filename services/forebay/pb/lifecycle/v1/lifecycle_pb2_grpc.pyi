from collections.abc import AsyncIterator, Coroutine
from typing import Any

from grpc import aio

from forebay.pb.lifecycle.v1 import lifecycle_pb2

class LifecycleServiceStub:
    def __init__(self, channel: aio.Channel) -> None: ...
    ListDetached: aio.UnaryUnaryMultiCallable[lifecycle_pb2.ListDetachedRequest, lifecycle_pb2.ListDetachedResponse]
    Reattach: aio.UnaryUnaryMultiCallable[lifecycle_pb2.ReattachRequest, lifecycle_pb2.ReattachResponse]
    PurgeDetached: aio.UnaryUnaryMultiCallable[lifecycle_pb2.PurgeDetachedRequest, lifecycle_pb2.PurgeDetachedResponse]

class LifecycleServiceServicer:
    def ListDetached(self, request: lifecycle_pb2.ListDetachedRequest, context: aio.ServicerContext[lifecycle_pb2.ListDetachedRequest, lifecycle_pb2.ListDetachedResponse]) -> Coroutine[Any, Any, lifecycle_pb2.ListDetachedResponse]: ...
    def Reattach(self, request: lifecycle_pb2.ReattachRequest, context: aio.ServicerContext[lifecycle_pb2.ReattachRequest, lifecycle_pb2.ReattachResponse]) -> Coroutine[Any, Any, lifecycle_pb2.ReattachResponse]: ...
    def PurgeDetached(self, request: lifecycle_pb2.PurgeDetachedRequest, context: aio.ServicerContext[lifecycle_pb2.PurgeDetachedRequest, lifecycle_pb2.PurgeDetachedResponse]) -> Coroutine[Any, Any, lifecycle_pb2.PurgeDetachedResponse]: ...

def add_LifecycleServiceServicer_to_server(servicer: LifecycleServiceServicer, server: aio.Server) -> None: ...
