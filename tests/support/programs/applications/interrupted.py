"""Receives Ctrl-C while gRPC reports a failed operation. Arguments: `call`, `loop` or `worker`, and a closed port."""

import signal
import sys

import grpc
from grpc._cython import cygrpc

from forebay.cli.async_runner import run_call, run_loop
from forebay.client import run_worker
from forebay.common.grpc.cancellation import cancellable

RUNNER, ADDRESS = sys.argv[1:]


def interrupt(*_):
    """Stand in for the constructor that gRPC calls between checking a future and completing it."""
    del cygrpc.ExecuteBatchError.__init__
    signal.raise_signal(signal.SIGINT)
    if RUNNER == "worker":  # only the second one raises
        signal.raise_signal(signal.SIGINT)


async def read(*_):
    async with grpc.aio.insecure_channel(ADDRESS, [("grpc.enable_http_proxy", 0)]) as channel:
        with cancellable():
            await channel.stream_stream("/test/Read")().read()


cygrpc.ExecuteBatchError.__init__ = interrupt
try:
    if RUNNER == "worker":
        run_worker(ADDRESS, "jobs", read)
    else:
        {"call": run_call, "loop": run_loop}[RUNNER](read())
except KeyboardInterrupt:
    sys.exit(130)
finally:
    sys.stdout.write("cleaned up\n")
