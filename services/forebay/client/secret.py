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

from forebay.runtime.arguments import Directory
from forebay.runtime.errors import AddressError, CertificateError
from forebay.runtime.grpc.login_metadata import ImpliedHost
from forebay.runtime.security.certificates import AUTHORITIES, CHAIN, KEY, expiry_of
from forebay.util.library_log import LibraryLogger
from forebay.util.qualified_names import DEFAULT_HOST

ADDRESS, URI = "FOREBAY_ADDRESS", "FOREBAY_URI"
PODS = "FOREBAY_PODS"
"""The addresses of a ConduitNode's pods as `NAME@HOST:PORT`, separated by commas. NAME is that of its Service."""
VIRTUAL_HOST = "FOREBAY_DEFAULT_VIRTUAL_HOST"
"""Not FOREBAY_VIRTUAL_HOST, which is an option of `forebay store` and changes its output."""
PEM_VARIABLES = {CHAIN: "FOREBAY_TLS_CRT", KEY: "FOREBAY_TLS_KEY", AUTHORITIES: "FOREBAY_CA_CRT"}
SHARED_MEMORY = Path("/dev/shm")  # noqa: S108 only a private directory in it is used
"""Writable even in a container with a read-only root file system, and not on a disk."""
WARNING_PERIOD = timedelta(days=29)
"""The operator has renewed a certificate by then, so a restart helps."""

log = LibraryLogger(__name__)


class Endpoint(NamedTuple):
    """The arguments with which a client connects."""

    address: str
    """The service's `host:port`."""
    tls: Path | None
    """The certificate directory, or None if the service does not use TLS."""


class _TeamEndpoint(Endpoint):
    """An endpoint whose Secret names a virtual host. That is no third field, because programs unpack the two."""

    virtual_host: str


def choose_host(endpoint: Endpoint, username: str | None, virtual_host: str | None) -> str | None:
    """Return the virtual host for a Store client: that of its Secret, unless it has its own or another user's login."""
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
    """Return the absolute path of a Secret's directory, if it has one."""
    return None if directory is None else Path(directory).expanduser().absolute()


def read_pods(address: str, mount: Path | None) -> list[str]:
    """Return the pods that a Secret now lists behind an address. Raises `AddressError`."""
    values = _read_mount(mount, [PODS]) if mount else os.environ
    pods = values.get(PODS, "").strip().split(",")
    name = address.rpartition(":")[0].partition("@")[0]
    # The address may come from another Secret in `envFrom`, or from the user.
    return pods if any(pod.startswith(f"{name}@") for pod in pods) else []


def lists_pods_of(address: str, mount: Path) -> bool:
    """Return whether a directory is a Secret that has this address, and its pods. Raises `AddressError`."""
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
    """Start the warnings about one certificate, once in each process."""
    with suppress(ValueError, IndexError):  # Loading the certificate reports that.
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
    """Return a private directory with these files, because `ssl` loads keys only from files.

    It is named after its content and never removed, so forked, restarted and unpickled clients share one copy.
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
