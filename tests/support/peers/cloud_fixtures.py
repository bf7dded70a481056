"""Fixtures for Azurite and the fake of Google Cloud Storage."""

import os

import pytest

from support.common.prerequisites import missing
from support.peers.azurite import PROGRAM, Azurite
from support.peers.fake_gcs import FakeGcs


def _running(server):
    with server.process:
        yield server
        server.process.kill()


@pytest.fixture(scope="session")
def azure_server():
    if not PROGRAM.is_file():
        missing("needs Azurite: tests/support/peers/scripts/install-azurite.sh")
    yield from _running(Azurite())


@pytest.fixture(scope="session")
def google_server():
    yield from _running(FakeGcs())


def use_cloud(request, name):
    """Return the server of `azure` or `google`, after making its variables the only ones of either cloud."""
    server = request.getfixturevalue(f"{name}_server")
    for variable in [each for each in os.environ if each.startswith(("AZURE_", "GOOGLE_"))]:
        del os.environ[variable]
    # If a library asks a metadata service, it gets this server.
    os.environ.update(GCE_METADATA_HOST=server.address, GCE_METADATA_IP=server.address)
    os.environ.update(IDENTITY_ENDPOINT=server.endpoint, **server.environment)
    return server


@pytest.fixture(params=["azure", "google"])
def cloud(request):
    """The server of each cloud in turn, whose endpoint and credentials are in the environment."""
    return use_cloud(request, request.param)
