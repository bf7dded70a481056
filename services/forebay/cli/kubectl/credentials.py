"""Reads client certificates from their Secrets and writes them to private directories."""

import base64
import binascii
import os
import tempfile
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from pathlib import Path

from forebay.api.access.principals import KUBECTL
from forebay.api.v1alpha1 import Service
from forebay.cli.kubectl.cluster import not_found
from forebay.cli.kubectl.errors import KubectlError
from forebay.cli.kubectl.kubectl import Kubectl
from forebay.cli.kubectl.objects import Object

FILES = ("tls.crt", "tls.key", "ca.crt")


def client_names(service: Service) -> list[str]:
    """Return the names of a service's clients."""
    return sorted({KUBECTL, *service.spec.clients})


def secret_name(service: Service, client: str) -> str:
    """Return the name of the Secret that holds a client's certificate."""
    return f"{service.metadata.name}-{service.kind.lower()}-client-{client}"


def certificate_files(kubectl: Kubectl, service: Service, client: str) -> dict[str, bytes]:
    """Return the files of a client's certificate, by name.

    Raises `InputError` for an unknown client, and `KubectlError` if its Secret cannot be read.
    """
    known = client_names(service)
    if client not in known:
        raise not_found("client", client, known)
    name = secret_name(service, client)
    found = kubectl.items("secrets", name)
    if not found:
        reference = f"{service.kind.lower()}/{service.metadata.name} -n {service.metadata.namespace}"
        raise KubectlError(
            f"the certificate of client {client} has not been issued yet: Secret {name} does not exist",
            f"Check: kubectl forebay status {reference}",
        )
    return secret_files(Object(found[0]))


def secret_files(secret: Object) -> dict[str, bytes]:
    """Decode the files in a TLS Secret. Raises `KubectlError` if one is missing."""
    data: Mapping[str, str] = secret.body.get("data") or {}
    try:
        return {file: base64.b64decode(data[file], validate=True) for file in FILES}
    except KeyError, binascii.Error:
        raise KubectlError(
            f"Secret {secret.name} does not hold {', '.join(FILES)}", "Delete the Secret; the operator recreates it."
        ) from None


@contextmanager
def private_directory(files: Mapping[str, bytes]) -> Iterator[Path]:
    """Yield a temporary directory with files that only this user can read."""
    with tempfile.TemporaryDirectory(prefix="kubectl-forebay-") as name:
        directory = Path(name)
        write_files(directory, files)
        yield directory


def write_files(directory: Path, files: Mapping[str, bytes]) -> None:
    """Write or replace files that only this user can read. Raises `OSError`."""
    directory.mkdir(mode=0o700, parents=True, exist_ok=True)
    for name, content in files.items():
        new = directory / f".{name}.new"
        # Replace atomically, so that a process using the directory never reads a partial file.
        with os.fdopen(os.open(new, os.O_WRONLY | os.O_CREAT | os.O_TRUNC, 0o600), "wb") as file:
            os.fchmod(file.fileno(), 0o600)
            file.write(content)
        new.replace(directory / name)
