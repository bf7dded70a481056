from collections.abc import AsyncIterator, Coroutine
from typing import Any

from grpc import aio

from forebay.pb.backup.v1 import backup_pb2

class BackupServiceStub:
    def __init__(self, channel: aio.Channel) -> None: ...
    Backup: aio.UnaryStreamMultiCallable[backup_pb2.BackupRequest, backup_pb2.BackupResponse]

class BackupServiceServicer:
    def Backup(self, request: backup_pb2.BackupRequest, context: aio.ServicerContext[backup_pb2.BackupRequest, backup_pb2.BackupResponse]) -> AsyncIterator[backup_pb2.BackupResponse] | Coroutine[Any, Any, None]: ...

def add_BackupServiceServicer_to_server(servicer: BackupServiceServicer, server: aio.Server) -> None: ...
