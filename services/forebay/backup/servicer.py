"""`forebay.backup.v1.BackupService`: streams one backup at a time, at the client's pace."""

import asyncio
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import grpc
import structlog

from forebay.backup.errors import BackupError
from forebay.backup.export import BackupExport, BackupSource
from forebay.backup.image import release_retained
from forebay.common.cancellation import shielded
from forebay.common.errors import AbortedError, FailedPreconditionError, UnavailableError
from forebay.pb.backup.v1 import backup_pb2 as pb
from forebay.pb.backup.v1.backup_pb2_grpc import BackupServiceServicer, add_BackupServiceServicer_to_server
from forebay.runtime.grpc.handlers import Context, send_heartbeats

log = structlog.stdlib.get_logger(__name__)

STALL_SECONDS = 60.0
"""Timeout for the client to accept one response."""
STALLED = "the client did not read"
"""Text in the error message for a backup whose client has read nothing for `STALL_SECONDS`.

Clients match this text, since the error has no reason code of its own.
"""


class BackupServicer(BackupServiceServicer):
    """Serves backups of one data directory."""

    def __init__(self, directory: Path, source: Callable[[], BackupSource | None]) -> None:
        """Create a gRPC servicer that serves backups of `directory`.

        The callback `source` describes the data to back up. It returns None until the service has opened its data. It
        may also raise a `ServiceError`, which is sent to the client.
        """
        self._directory = directory
        self._source = source
        self._running = False
        self._stopping = False
        # One thread, so that cleaning up after a cancelled call follows its last read and precedes the next backup.
        self._thread = ThreadPoolExecutor(1, "backup")

    def register(self, server: grpc.aio.Server) -> str:
        """Add the service to a server, and return its full name."""
        add_BackupServiceServicer_to_server(self, server)
        return str(pb.DESCRIPTOR.services_by_name["BackupService"].full_name)

    async def start(self) -> None:
        """Free the space held by a backup that a crash interrupted. The directory must be locked."""
        await asyncio.to_thread(release_retained, self._directory)

    def end(self) -> None:
        """Abort a running backup, because the service is shutting down."""
        self._stopping = True

    async def Backup(self, request: pb.BackupRequest, context: Context) -> None:
        """Stream a backup archive of the service's data directory to the client."""
        export = BackupExport(self._directory, self._admit(request.kind))
        self._running = True
        log.info("backup started")
        try:
            await self._stream(export, context)
        except (BackupError, OSError) as error:
            log.warning("backup aborted", reason=str(error))
            raise AbortedError(f"backup aborted: {error}; run it again", reason="BACKUP_ABORTED") from error
        except asyncio.CancelledError:
            log.warning("backup aborted", reason="the call was cancelled")
            raise
        finally:
            self._running = False
        log.info("backup completed", bytes=export.exported_bytes)

    def _admit(self, kind: str) -> BackupSource:
        source = self._source()
        if source is None:
            raise UnavailableError("the service has no valid configuration yet", retry_after=1.0)
        if kind and kind != source.resource.kind:
            problem = f"this service is of kind {source.resource.kind}, not {kind[:64]!r}: check the address"
            raise FailedPreconditionError(problem, reason="WRONG_KIND")
        if self._running:
            raise AbortedError("another backup is running: wait for it to finish", reason="BACKUP_RUNNING")
        return source

    async def _stream(self, export: BackupExport, context: Context) -> None:
        chunks = export.chunks()
        try:
            while data := await asyncio.wrap_future(self._thread.submit(next, chunks, b"")):
                if self._stopping:
                    raise BackupError("the service is shutting down")
                await _send(context, pb.BackupResponse(data=data, estimated_bytes=export.estimated_bytes))
                # Heartbeats start only now, because clients read backup.json from the first response.
                send_heartbeats(context, lambda: pb.BackupResponse(estimated_bytes=export.estimated_bytes))
        finally:
            await shielded(asyncio.wrap_future(self._thread.submit(chunks.close)))


async def _send(context: Context, response: pb.BackupResponse) -> None:
    try:
        async with asyncio.timeout(STALL_SECONDS):
            await context.write(response)
    except TimeoutError as error:
        raise BackupError(f"{STALLED} for {STALL_SECONDS:g} s") from error
    except grpc.aio.InternalError as error:
        raise BackupError("the client disconnected") from error
