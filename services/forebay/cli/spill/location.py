"""Builds the Spark job arguments that locate an Outfeed's backlogs, from manifests or from command-line options."""

import tempfile
from collections.abc import Iterator, Sequence
from contextlib import AbstractContextManager, contextmanager, nullcontext
from pathlib import Path

from forebay.api import Manifests, read_files
from forebay.api.uids import UIDS_FILE, read_uids, resource_key
from forebay.api.v1alpha1 import Outfeed, Spill
from forebay.cli.errors import InputError
from forebay.hosting.embedded_valkey import LOCK, owns_sockets
from forebay.hosting.selection import outfeed_with_peers, select_service
from forebay.runtime.errors import FieldError
from forebay.spill.resource import resolve_url

Arguments = Sequence[str]
"""Spark job arguments. They are valid only inside the context that yields them."""


def location_from_options(uid: str, url: str, url_file: Path | None) -> AbstractContextManager[Arguments]:
    """Return the arguments for an explicit UID and URL. Raises `InputError` if either is missing."""
    if not uid or bool(url) is (url_file is not None):
        raise InputError("specify the backlogs with manifests (-f), or with --uid and either --url or --url-file")
    return nullcontext(["--uid", uid, *(["--url", url] if url_file is None else ["--url-file", str(url_file)])])


@contextmanager
def location_from_manifests(files: Sequence[Path], data: Path, name: str, redis: str) -> Iterator[Arguments]:
    """Yield the arguments for an Outfeed from manifests that runs, or ran, with the data directory `data`.

    Raises `InputError`, `ApiError` or `OSError`.
    """
    manifests = read_files(files)
    outfeed = select_service(manifests, Outfeed, name) if name else outfeed_with_peers(manifests)
    uid = outfeed.metadata.uid or read_uids(data / UIDS_FILE).get(resource_key(outfeed))
    if not uid:
        raise InputError(
            f"{resource_key(outfeed)} never ran in {data}, so it has no backlogs",
            "Specify its data directory with --data.",
        )
    # The URL may contain a password, and process arguments are visible to other users.
    with tempfile.TemporaryDirectory(prefix="forebay-") as directory:
        file = Path(directory) / "url"
        file.write_text(outfeed_redis_url(manifests, outfeed, data, redis))
        yield ["--uid", uid, "--url-file", str(file)]


def outfeed_redis_url(manifests: Manifests, outfeed: Outfeed, data: Path, redis: str) -> str:
    """Return the Redis URL of an Outfeed. Raises `InputError` if its embedded Valkey is not running."""
    namespace, name = outfeed.metadata.namespace, outfeed.spec.spill_ref.name
    spill = next(spill for spill in manifests.of(Spill) if spill.identity == ("Spill", namespace, name))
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
