"""`forebay.outfeed.v1.OutcomeLogService`: serves the closed files of the outcome log."""

import asyncio
import re
from collections.abc import AsyncIterator, Sequence
from contextlib import suppress
from pathlib import Path

import grpc

from forebay.common.errors import FieldViolation, InvalidArgumentError, NotFoundError
from forebay.outfeed.log.outcome_files import COMPLETE, DIRECTORY
from forebay.pb.outfeed.v1 import outcome_log_pb2 as pb
from forebay.pb.outfeed.v1.outcome_log_pb2_grpc import (
    OutcomeLogServiceServicer,
    add_OutcomeLogServiceServicer_to_server,
)
from forebay.runtime.grpc.handlers import Context

DAMAGED = ".damaged"
CHUNK_BYTES = 1 << 20
MAX_LISTED = 50_000
"""Maximum number of files in a listing, which keeps it within gRPC's default message size."""
_NAME = re.compile(rf"[0-9]{{1,20}}{re.escape(COMPLETE)}")


class OutcomeLogServicer(OutcomeLogServiceServicer):
    """The gRPC service that lists, reads and deletes the finished files of the delivery outcome log.

    It needs no lock, because the thread that writes the log tolerates the removal of those files.
    """

    def __init__(self, data_directory: Path) -> None:
        self._directory = data_directory / DIRECTORY

    def register(self, server: grpc.aio.Server) -> str:
        """Add the service to a server, and return its full name."""
        add_OutcomeLogServiceServicer_to_server(self, server)
        return str(pb.DESCRIPTOR.services_by_name["OutcomeLogService"].full_name)

    async def ListOutcomeFiles(  # noqa: N802
        self, request: pb.ListOutcomeFilesRequest, context: Context
    ) -> pb.ListOutcomeFilesResponse:
        """List the oldest finished files of the outcome log, up to `MAX_LISTED`, for clients to read and delete."""
        return pb.ListOutcomeFilesResponse(files=await asyncio.to_thread(self._list))

    async def ReadOutcomeFile(  # noqa: N802
        self, request: pb.ReadOutcomeFileRequest, context: Context
    ) -> AsyncIterator[pb.ReadOutcomeFileResponse]:
        """Stream the content of one finished file of the outcome log, in chunks."""
        path = self._path("name", request.name)
        try:
            file = await asyncio.to_thread(path.open, "rb")
        except FileNotFoundError:
            problem = f"the outcome log has no file {request.name}: list the files again"
            raise NotFoundError(problem, reason="OUTCOME_FILE_NOT_FOUND") from None
        with file:
            while data := await asyncio.to_thread(file.read, CHUNK_BYTES):
                yield pb.ReadOutcomeFileResponse(data=data)

    async def ReleaseOutcomeFiles(  # noqa: N802
        self, request: pb.ReleaseOutcomeFilesRequest, context: Context
    ) -> pb.ReleaseOutcomeFilesResponse:
        """Delete the outcome log files that the client has processed, and rename those it found damaged."""
        converted = [self._path("names", name) for name in request.names]
        damaged = [self._path("damaged_names", name) for name in request.damaged_names]
        await asyncio.to_thread(_release, converted, damaged)
        return pb.ReleaseOutcomeFilesResponse()

    def _list(self) -> list[pb.OutcomeFile]:
        files = []
        for path in sorted(path for path in self._directory.glob("*") if _NAME.fullmatch(path.name))[:MAX_LISTED]:
            with suppress(FileNotFoundError):
                files.append(pb.OutcomeFile(name=path.name, size=path.stat().st_size))
        return files

    def _path(self, field: str, name: str) -> Path:
        if not _NAME.fullmatch(name):
            violation = FieldViolation(field, f"{name[:64]!r} is not a closed file: use a name from ListOutcomeFiles")
            raise InvalidArgumentError(f"{field}: {violation.description}", violations=[violation])
        return self._directory / name


def _release(converted: Sequence[Path], damaged: Sequence[Path]) -> None:
    for path in damaged:
        with suppress(FileNotFoundError):
            path.rename(path.with_name(path.name + DAMAGED))
    for path in converted:
        path.unlink(missing_ok=True)
