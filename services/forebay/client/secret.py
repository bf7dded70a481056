"""Reads a service's address and a client certificate from a Secret that the operator wrote."""

import hashlib
import os
import shutil
import tempfile
from collections.abc import Iterable, Mapping
from contextlib import suppress
from datetime import UTC, datetime, timedelta
from functools import cache
from pathlib import Path
from threading import Timer
from typing import NamedTuple

from forebay.common.arguments import Directory
from forebay.common.errors import AddressError, CertificateError
from forebay.common.grpc.login_metadata import ImpliedHost
from forebay.common.library_log import LibraryLogger
from forebay.common.qualified_names import DEFAULT_HOST
from forebay.common.security.certificates import AUTHORITIES, CHAIN, KEY, expiry_of

ADDRESS, URI = "FOREBAY_ADDRESS", "FOREBAY_URI"
PODS = "FOREBAY_PODS"
"""The Secret key, or environment variable, that lists the addresses of a ConduitNode's pods.

Its value is a comma-separated list of `NAME@HOST:PORT`. NAME is the name of the ConduitNode's Kubernetes Service.
"""
VIRTUAL_HOST = "FOREBAY_DEFAULT_VIRTUAL_HOST"
"""The Secret key, or environment variable, that holds the client's default virtual host.

The name deliberately differs from FOREBAY_VIRTUAL_HOST. That variable sets an option of the `forebay store` command, so
a Secret loaded into the environment would change the command's output.
"""
PEM_VARIABLES = {CHAIN: "FOREBAY_TLS_CRT", KEY: "FOREBAY_TLS_KEY", AUTHORITIES: "FOREBAY_CA_CRT"}
SHARED_MEMORY = Path("/dev/shm")  # noqa: S108 only a private directory in it is used
"""Directory for certificate files from the environment.

It is in memory, and writable even in a container with a read-only root file system.
"""
WARNING_PERIOD = timedelta(days=29)
"""Remaining lifetime of a client certificate below which the client logs warnings about its expiry.

This applies to a certificate from environment variables. By then, the operator has written a renewed certificate to the
Secret, so restarting the client solves the problem.
"""

log = LibraryLogger(__name__)


class Endpoint(NamedTuple):
    """A service's address, and the certificate directory with which a client connects to it."""

    address: str
    """The service's `host:port`."""
    tls: Path | None
    """The certificate directory, or None if the service does not use TLS."""


class _TeamEndpoint(Endpoint):
    """An `Endpoint` (address and certificate directory) that also has the virtual host from its Secret.

    The virtual host is a plain attribute. It cannot be a third tuple field, because programs unpack an `Endpoint` into
    two values.
    """

    virtual_host: str


def choose_host(endpoint: Endpoint, username: str | None, virtual_host: str | None) -> str | None:
    """Return the virtual host that a Store client should use.

    If the caller gave neither a virtual host nor a user name, it is the one that the client's Secret names, if any.
    Otherwise it is `virtual_host`.
    """
    if isinstance(endpoint, _TeamEndpoint) and username is None and virtual_host is None:
        return ImpliedHost(endpoint.virtual_host)
    return virtual_host


def read_secret(directory: Directory | None = None) -> Endpoint:
    """Read the Secret of a client or a StoreUser.

    Args:
        directory: Where the Secret is mounted. If None, read the environment, which `envFrom` fills. Only a mounted
            Secret receives renewed certificates. Before a certificate from the environment expires, the client logs a
            daily warning.

    Returns:
        The address and the certificate directory.

    Raises:
        AddressError: The Secret is unreadable, or has no address.
        CertificateError: The service uses TLS, but the Secret has no complete certificate.
    """
    mount = mount_of(directory)
    values = _read_mount(mount, (ADDRESS, URI, VIRTUAL_HOST, *PEM_VARIABLES)) if mount else os.environ
    endpoint = _read_endpoint(values, mount)
    host = values.get(VIRTUAL_HOST, "").rstrip("\n")
    if host in ("", DEFAULT_HOST):
        return endpoint
    of_team = _TeamEndpoint(*endpoint)
    of_team.virtual_host = host
    return of_team


def mount_of(directory: Directory | None) -> Path | None:
    """Return the absolute path of the directory where a Secret is mounted, or None if `directory` is None."""
    return None if directory is None else Path(directory).expanduser().absolute()


def read_pods(address: str, mount: Path | None) -> list[str]:
    """Read the current addresses of a ConduitNode's pods from the client's Secret.

    The list is empty if those pods do not belong to the service at `address`. Raises `AddressError`.
    """
    values = _read_mount(mount, [PODS]) if mount else os.environ
    pods = values.get(PODS, "").strip().split(",")
    name = address.rpartition(":")[0].partition("@")[0]
    # The address may come from another Secret in `envFrom`, or from the user.
    return pods if any(pod.startswith(f"{name}@") for pod in pods) else []


def lists_pods_of(address: str, mount: Path) -> bool:
    """Return whether the Secret mounted at `mount` is for the service at `address`, and lists its pods.

    Raises `AddressError`.
    """
    return bool(read_pods(address, mount)) and _read_mount(mount, [ADDRESS]).get(ADDRESS, "").strip() == address


def _read_endpoint(values: Mapping[str, str], mount: Path | None) -> Endpoint:
    source = mount or "the environment"
    if not (address := values.get(ADDRESS, "").strip()):
        remedy = "mount the whole Secret there" if mount else "add the Secret to envFrom, or give its mount directory"
        raise AddressError(f"{source} has no {ADDRESS}: {remedy}")
    # Only an explicit scheme turns TLS off, so that an incomplete Secret sends nothing unencrypted.
    if values.get(URI, "").startswith("grpc://"):
        return Endpoint(address, None)
    if missing := [key for key in (PEM_VARIABLES.keys() if mount else PEM_VARIABLES.values()) if not values.get(key)]:
        raise CertificateError(
            f"{source} has no {', '.join(missing)}: use a Secret with a client certificate, "
            f"or set {URI} to grpc://{address} if the service does not use TLS"
        )
    if mount:
        return Endpoint(address, mount)
    _watch_expiry(values[PEM_VARIABLES[CHAIN]], os.getpid())
    return Endpoint(address, _save({name: values[key] for name, key in PEM_VARIABLES.items()}))


@cache
def _watch_expiry(chain: str, _process: int) -> None:
    """Start logging daily warnings when a client certificate is close to its expiry.

    This is done once per certificate and process.
    """
    with suppress(ValueError, IndexError):  # An invalid certificate is reported when it is loaded.
        _warn_daily(expiry_of(chain.encode()))


def _warn_daily(expires: datetime) -> None:
    if expires - datetime.now(UTC) < WARNING_PERIOD:
        remedy = "restart this process to get the renewed one, or mount the Secret"
        log.warning("the certificate from the environment expires", expires=expires.isoformat(), remedy=remedy)
    timer = Timer(timedelta(days=1).total_seconds(), _warn_daily, [expires])
    timer.daemon = True
    timer.start()


def _read_mount(mount: Path, keys: Iterable[str]) -> Mapping[str, str]:
    paths = (mount / key for key in keys)
    try:
        return {path.name: path.read_text("utf-8", "replace") for path in paths if path.exists()}
    except OSError as error:
        raise AddressError(f"{error.filename}: {error.strerror}; check the volume's defaultMode and fsGroup") from error


def _save(files: Mapping[str, str]) -> Path:
    """Write certificate files to a private directory, and return the directory's path.

    This is needed because `ssl` loads keys only from files. The directory is named after its content and never removed,
    so forked, restarted and unpickled clients share one copy.
    """
    user = os.geteuid() if hasattr(os, "geteuid") else 0
    digest = hashlib.sha256(repr((user, files)).encode()).hexdigest()[:32]
    try:
        parent = SHARED_MEMORY if os.access(SHARED_MEMORY, os.W_OK) else Path(tempfile.gettempdir())
        target = parent / f"forebay-tls-{digest}"
        if not all((target / name).exists() for name in files):
            _create_atomically(target, files)
        if target.lstat().st_uid != user:
            raise PermissionError(f"{target} belongs to another user")
    except OSError as error:
        raise CertificateError(f"cannot save the environment's certificate: {error}; mount the Secret") from error
    return target


def _create_atomically(target: Path, files: Mapping[str, str]) -> None:
    draft = Path(tempfile.mkdtemp(dir=target.parent))
    try:
        for name, content in files.items():
            (draft / name).write_bytes(os.fsencode(content))
        draft.rename(target)
    except OSError:
        shutil.rmtree(draft)
        if not target.exists():  # Otherwise, another process was faster.
            raise
