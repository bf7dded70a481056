"""The list of running services that `forebay up` keeps in its data directory, for `forebay status`."""

import json
from collections.abc import Iterator, Mapping
from contextlib import contextmanager, suppress
from pathlib import Path

FILE = "services.json"


@contextmanager
def recorded(data: Path, services: Mapping[str, str]) -> Iterator[None]:
    """Record the services' names by gRPC address for the block. After a crash, the record remains."""
    with suppress(OSError):  # A full disk must not keep the services from starting.
        (data / FILE).write_text(json.dumps(services))
    try:
        yield
    finally:
        (data / FILE).unlink(missing_ok=True)


def read_record(data: Path) -> dict[str, str]:
    """Return the recorded names by gRPC address; none if there is no record."""
    try:
        return dict(json.loads((data / FILE).read_text()))
    except (OSError, ValueError, TypeError):
        return {}
