"""Builds the Spark job arguments that locate backlogs, from manifests or from command-line options."""

import re
import tempfile
from collections.abc import Iterator, Sequence
from contextlib import AbstractContextManager, contextmanager, nullcontext
from pathlib import Path

from forebay.api import Manifests, read_files
from forebay.api.uids import UIDS_FILE, read_uids, resource_key
from forebay.api.v1alpha1 import Spill
from forebay.cli.errors import CliError, InputError
from forebay.cli.spill.selection import select_spill
from forebay.common.errors import FieldError
from forebay.hosting.embedded_valkey import LOCK, owns_sockets
from forebay.spill.resource import resolve_url

Arguments = Sequence[str]
"""The command-line arguments that tell a Spark job where to find the backlogs in Redis.

A context manager yields them, and they are valid only until it exits.
"""


def check_url_file(path: Path | None) -> None:
    """Raise `CliError` if --url-file was given a Redis URL instead of a file path.

    The error does not quote the URL, which may contain a password.
    """
    if path and re.match(r"(rediss?(\+\w+)?|unix):/", str(path)):
        raise CliError("--url-file is a URL", "Give the path of a file that contains the URL, or use --url.")


def location_from_options(
    uid: str, url: str, url_file: Path | None, service: str = "outfeed"
) -> AbstractContextManager[Arguments]:
    """Return a context manager that yields the Spark job arguments for finding a service's backlogs in Redis.

    The service's UID and the Redis URL come from command-line options. Raises `InputError` if either is missing.
    """
    if not uid or bool(url) is (url_file is not None):
        raise InputError("specify the backlogs with manifests (-f), or with --uid and either --url or --url-file")
    check_url_file(url_file)
    server = ["--url", url] if url_file is None else ["--url-file", str(url_file)]
    return nullcontext(["--service", service, "--uid", uid, *server])


@contextmanager
def location_from_manifests(files: Sequence[Path], data: Path, name: str, redis: str) -> Iterator[Arguments]:
    """Yield the Spark job arguments that identify a Spill's Redis server and the services to compact.

    The services' UIDs come from the manifests or from the data directory `data`. For `name`, see `select_spill`. Raises
    `InputError`, `ApiError` or `OSError`.
    """
    manifests = read_files(files)
    spill, services = select_spill(manifests, name)
    known = read_uids(data / UIDS_FILE)
    arguments = []
    for service in services:
        if uid := service.metadata.uid or known.get(resource_key(service)):
            arguments += ["--service", service.kind.lower(), "--uid", uid]
    if not arguments:
        raise InputError(
            f"{resource_key(services[0])} never ran in {data}, so it has no backlogs",
            "Specify its data directory with --data.",
        )
    # The URL may contain a password, and process arguments are visible to other users.
    with tempfile.TemporaryDirectory(prefix="forebay-") as directory:
        file = Path(directory) / "url"
        file.write_text(redis_url(manifests, spill, data, redis))
        yield [*arguments, "--url-file", str(file)]


def redis_url(manifests: Manifests, spill: Spill, data: Path, redis: str) -> str:
    """Return the Redis URL of a Spill. Raises `InputError` if its embedded Valkey is not running."""
    namespace, name = spill.metadata.namespace, spill.metadata.name
    try:
        return resolve_url(
            spill,
            lambda reference, _: manifests.secret(namespace, reference),
            lambda _: redis or embedded_url(data / "valkey" / f"{namespace}.{name}"),
        )
    except FieldError as error:
        raise InputError(f"Spill/{name}: {error.violation.field}: {error.violation.description}") from error


def embedded_url(directory: Path) -> str:
    """Return the URL of the embedded Valkey in a directory. Raises `InputError` if it is not running."""
    lock = directory / LOCK
    _, _, sockets = lock.read_text().strip().partition(" ") if lock.exists() else ("", "", "")
    if not sockets or owns_sockets(directory, sockets) is False:
        raise InputError(
            f"no Valkey is running in {directory}", "Start `forebay up`, or specify another directory with --data."
        )
    return f"unix://{sockets}/valkey"
