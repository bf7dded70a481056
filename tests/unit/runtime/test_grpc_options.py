"""gRPC silently ignores unknown options, so their names are checked here."""

from pathlib import Path

import pytest
from grpc._cython import cygrpc

from forebay.common.grpc.channel import ChannelSettings
from forebay.runtime.grpc.server import GrpcSettings

LIBRARY = Path(cygrpc.__file__).read_bytes()
NAMES = sorted(
    {name for name, _ in (*GrpcSettings(limits_each_connection=True).options(), *ChannelSettings().options())}
)


@pytest.mark.parametrize("name", NAMES)
def test_every_channel_and_server_option_exists_in_the_grpc_library(name):
    assert name.encode() in LIBRARY
