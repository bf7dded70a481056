from collections.abc import AsyncIterator, Coroutine
from typing import Any

from grpc import aio

from forebay.pb.store.v1 import mirror_pb2

class MirrorServiceStub:
    def __init__(self, channel: aio.Channel) -> None: ...
    Replicate: aio.StreamStreamMultiCallable[mirror_pb2.FollowRequest, mirror_pb2.FollowResponse]
    GetReplica: aio.UnaryUnaryMultiCallable[mirror_pb2.GetReplicaRequest, mirror_pb2.GetReplicaResponse]
    Promote: aio.UnaryUnaryMultiCallable[mirror_pb2.PromoteRequest, mirror_pb2.PromoteResponse]

class MirrorServiceServicer:
    def Replicate(self, request_iterator: AsyncIterator[mirror_pb2.FollowRequest], context: aio.ServicerContext[mirror_pb2.FollowRequest, mirror_pb2.FollowResponse]) -> AsyncIterator[mirror_pb2.FollowResponse] | Coroutine[Any, Any, None]: ...
    def GetReplica(self, request: mirror_pb2.GetReplicaRequest, context: aio.ServicerContext[mirror_pb2.GetReplicaRequest, mirror_pb2.GetReplicaResponse]) -> Coroutine[Any, Any, mirror_pb2.GetReplicaResponse]: ...
    def Promote(self, request: mirror_pb2.PromoteRequest, context: aio.ServicerContext[mirror_pb2.PromoteRequest, mirror_pb2.PromoteResponse]) -> Coroutine[Any, Any, mirror_pb2.PromoteResponse]: ...

def add_MirrorServiceServicer_to_server(servicer: MirrorServiceServicer, server: aio.Server) -> None: ...
