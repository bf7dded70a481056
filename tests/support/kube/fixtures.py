"""Fixtures that a package of tests adopts in its conftest.py."""

import fcntl
import json
from collections.abc import Iterator
from pathlib import Path

import pytest

from support.common.prerequisites import missing
from support.kube.apiserver import ApiServer, missing_prerequisites


# Not for the whole session, since an idle API server would take CPU time from all later tests.
@pytest.fixture(scope="package")
def apiserver(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Iterator[ApiServer]:
    """A real API server with the CRDs. Each test takes a namespace of its own."""
    if reason := missing_prerequisites():
        missing(reason)
    server = ApiServer(tmp_path_factory.mktemp("apiserver"))
    try:
        start_with_shared_crds(server, directory_of_run(request.config, tmp_path_factory) / "crds.json")
        yield server
    finally:
        server.stop()


def directory_of_run(config: pytest.Config, tmp_path_factory: pytest.TempPathFactory) -> Path:
    """Return the temporary directory that all workers of this run share."""
    own = tmp_path_factory.getbasetemp()
    return own.parent if hasattr(config, "workerinput") else own


def start_with_shared_crds(server: ApiServer, shared: Path) -> None:
    """Let only the first server of a run install the CRDs. It saves them for the others before a test can edit them."""
    with shared.with_suffix(".lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        try:
            if not shared.exists():
                server.start()
                shared.write_text(json.dumps(server.stored_crds()))
                return
        finally:
            fcntl.flock(lock, fcntl.LOCK_UN)  # A forked process would keep the lock.
    server.start(stored_crds=json.loads(shared.read_text()))
