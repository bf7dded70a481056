"""The `forebay.outcomes` data source: the closed files of a running Outfeed's outcome log, read over gRPC.

    spark.read.format("forebay.outcomes").options(outfeed="host:port", tls=DIRECTORY).load()

Each row is a line of JSON and the name of its file. Reading removes nothing.
"""

from collections.abc import Collection, Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import grpc
import pyarrow as pa  # type: ignore[import-untyped]
from pyspark.sql.datasource import DataSource, DataSourceReader, InputPartition
from pyspark.sql.types import StructType

from forebay.pb.outfeed.v1 import outcome_log_pb2 as pb
from forebay.pb.outfeed.v1.outcome_log_pb2_grpc import OutcomeLogServiceStub
from forebay_spark.errors import JobError, OptionError
from forebay_spark.runtime.endpoint import ServiceEndpoint

FORMAT = "forebay.outcomes"
SCHEMA = "value binary, file string"
CALL_TIMEOUT = 300.0
PARTITION_BYTES = 16 << 20
"""Approximate size in bytes of the partitions into which small files are grouped."""
REMEDIES = {
    grpc.StatusCode.UNAVAILABLE: "; check the address, the certificate, and that the Outfeed is running",
    grpc.StatusCode.UNIMPLEMENTED: "; check that the address is that of an Outfeed",
}


class OutcomeLogClient:
    """A gRPC client that lists, downloads and deletes the files of an Outfeed's log of article outcomes.

    Its methods raise `JobError`, `AddressError` or `CertificateError`.
    """

    def __init__(self, endpoint: ServiceEndpoint) -> None:
        self._endpoint = endpoint

    def files(self) -> dict[str, int]:
        """Return the size in bytes of each log file that the Outfeed has finished writing, by file name."""
        with self._stub() as stub:
            response = stub.ListOutcomeFiles(pb.ListOutcomeFilesRequest(), timeout=CALL_TIMEOUT)
        return {file.name: file.size for file in response.files}

    def read(self, names: Sequence[str]) -> Iterator[tuple[str, bytes]]:
        """Yield the name and the complete contents of each file that still exists."""
        with self._stub() as stub:
            for name in names:
                try:
                    parts = stub.ReadOutcomeFile(pb.ReadOutcomeFileRequest(name=name), timeout=CALL_TIMEOUT)
                    yield name, b"".join(part.data for part in parts)
                except grpc.RpcError as error:
                    if error.code() is not grpc.StatusCode.NOT_FOUND:
                        raise

    def release(self, names: Collection[str], damaged: Collection[str]) -> None:
        """Ask the Outfeed to delete the log files in `names`. The files in `damaged` are renamed and kept instead."""
        with self._stub() as stub:
            request = pb.ReleaseOutcomeFilesRequest(names=names, damaged_names=damaged)
            stub.ReleaseOutcomeFiles(request, timeout=CALL_TIMEOUT)

    @contextmanager
    def _stub(self) -> Iterator[Any]:
        """Yield a blocking stub. The generated type hints describe only the asynchronous one."""
        try:
            with self._endpoint.channel() as channel:
                yield OutcomeLogServiceStub(channel)  # type: ignore[arg-type]
        except grpc.RpcError as error:
            problem = f"{error.details()}{REMEDIES.get(error.code(), '')}"
            raise JobError(f"cannot use the outcome log at {self._endpoint.address}: {problem}") from None


class OutcomesSource(DataSource):
    """The `forebay.outcomes` data source, which reads a running Outfeed's log of article outcomes.

    Register it with `spark.dataSource.register`.
    """

    @classmethod
    def name(cls) -> str:
        """Return the format name."""
        return FORMAT

    def schema(self) -> str:
        """Return the schema. Lines are binary, because a damaged one may not be UTF-8."""
        return SCHEMA

    def reader(self, schema: StructType) -> DataSourceReader:
        """Return a reader. Raises `OptionError`."""
        if not (address := self.options.get("outfeed")):
            raise OptionError("outfeed is missing: specify the Outfeed's address as host:port")
        tls = self.options.get("tls")
        return OutcomesReader(OutcomeLogClient(ServiceEndpoint(address, Path(tls) if tls else None)))


class OutcomesReader(DataSourceReader):
    """Reads the outcome log files that an Outfeed has finished writing when the query is planned.

    A file is skipped if the Outfeed deletes it before it is read.
    """

    def __init__(self, client: OutcomeLogClient) -> None:
        self._client = client

    def partitions(self) -> Sequence[InputPartition]:
        """Divide the outcome log's files into Spark partitions of about `PARTITION_BYTES` each, keeping their order."""
        groups: dict[int, list[str]] = {}
        offset = 0
        for name, size in self._client.files().items():
            groups.setdefault(offset // PARTITION_BYTES, []).append(name)
            offset += size
        return [InputPartition(names) for names in groups.values() or [[]]]

    def read(self, partition: InputPartition) -> Iterator[pa.RecordBatch]:
        """Yield one batch for each file."""
        for name, data in self._client.read(partition.value):
            if data:
                lines = pa.array(data.removesuffix(b"\n").split(b"\n"), pa.binary())
                yield pa.record_batch({"value": lines, "file": pa.repeat(name, len(lines))})
