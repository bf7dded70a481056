"""Starting subprocesses from a process that is using gRPC."""

from pathlib import Path

import grpc
import pytest

from support.common.processes import Running

pytestmark = pytest.mark.slow

CHILDREN = 60
"""With gRPC fork support enabled, a few out of this many were always aborted before they ran."""


async def test_subprocesses_start_cleanly_while_a_grpc_channel_is_open(tmp_path: Path):
    async with grpc.aio.insecure_channel("ipv4:127.0.0.1:9", [("grpc.enable_http_proxy", 0)]) as channel:
        call = channel.unary_unary("/forebay/None", lambda data: data, lambda data: data)
        with pytest.raises(grpc.aio.AioRpcError):
            await call(b"", timeout=1)
        started = [Running(["true"], tmp_path / "log") for _ in range(CHILDREN)]
        assert [running.process.wait() for running in started] == [0] * CHILDREN
    assert (tmp_path / "log").read_text() == ""
