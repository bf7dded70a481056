"""The list of running services that `forebay up` keeps in its data directory, for `forebay status`."""

import json
from collections.abc import Iterator, Mapping
from contextlib import contextmanager, suppress
from pathlib import Path

FILE = "services.json"


@contextmanager
def recorded(data: Path, services: Mapping[str, str]) -> Iterator[None]:
    """Write the running services' names and gRPC addresses to the data directory, for `forebay status`.

    The file is deleted when the block ends, but remains after a crash.
    """
    with suppress(OSError):  # A full disk must not keep the services from starting.
        (data / FILE).write_text(json.dumps(services))
    try:
        yield
    finally:
        (data / FILE).unlink(missing_ok=True)


def read_record(data: Path) -> dict[str, str]:
    """Return the service names that `forebay up` has recorded, by gRPC address.

    The result is empty if there is no readable record.
    """
    try:
        return dict(json.loads((data / FILE).read_text()))
    except OSError, ValueError, TypeError:
        return {}
