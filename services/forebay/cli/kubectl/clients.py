"""Lists a service's client certificates, and saves them to files."""

from collections.abc import Mapping
from datetime import datetime
from pathlib import Path
from typing import NamedTuple

from cryptography import x509

from forebay.api.access.exports import copy_name
from forebay.cli.kubectl.cluster import resolve_service
from forebay.cli.kubectl.credentials import certificate_files, client_names, secret_files, secret_name, write_files
from forebay.cli.kubectl.errors import KubectlError
from forebay.cli.kubectl.kubectl import Kubectl
from forebay.cli.kubectl.objects import Object
from forebay.cli.options import Output
from forebay.cli.output import print_json, print_table
from forebay.cli.terminal import echo
from forebay.hosting.addresses import principals

TIME = "%Y-%m-%dT%H:%M:%SZ"


class Client(NamedTuple):
    """A client and its certificate."""

    name: str
    secret: str
    """The name of the Secret that holds the certificate."""
    principals: tuple[str, ...] = ()
    """The names in the certificate; empty until it is issued."""
    expires: datetime | None = None
    """Expiry time in UTC. The operator renews the certificate well before."""


def show_clients(kubectl: Kubectl, reference: str, output: Output) -> None:
    """Print the clients of a service. Raises `CliError`."""
    service = resolve_service(kubectl, reference)
    names = {client: secret_name(service, client) for client in client_names(service)}
    secrets = [Object(body) for body in kubectl.items("secrets", *names.values())]
    found = clients(names, {secret.name: secret for secret in secrets})
    copies = {
        client: {"namespace": namespace, "copy": copy_name(names[client], service.metadata.namespace)}
        for client, namespace in service.spec.exported_clients.items()
    }
    if output is Output.JSON:
        print_json([client_json(client) | copies.get(client.name, {}) for client in found])
        return
    columns = ("namespace", "copy") if copies else ()
    rows = []
    for entry in found:
        copy = copies.get(entry.name, dict.fromkeys(columns, ""))
        principal = " ".join(entry.principals) or "not issued yet"
        rows.append((entry.name, entry.secret, principal, expiry(entry), *copy.values()))
    print_table("", ("client", "secret", "principal", "expires", *columns), rows)


def clients(names: Mapping[str, str], secrets: Mapping[str, Object]) -> list[Client]:
    """Return a `Client` for each client name, with its certificate details if its Secret exists.

    `names` maps each client name to the name of its Secret. Raises `KubectlError`.
    """
    return [
        issued(client, secrets[secret]) if secret in secrets else Client(client, secret)
        for client, secret in names.items()
    ]


def issued(name: str, secret: Object) -> Client:
    """Return a `Client` with the names and expiry time of the certificate in a client's Secret.

    Raises `KubectlError` if the Secret holds no valid certificate.
    """
    try:
        certificate = x509.load_pem_x509_certificate(secret_files(secret)["tls.crt"])
    except ValueError:
        raise KubectlError(
            f"Secret {secret.name}: tls.crt is not a certificate", "Delete the Secret; the operator recreates it."
        ) from None
    return Client(name, secret.name, principals(certificate), certificate.not_valid_after_utc)


def save_client(kubectl: Kubectl, reference: str, client: str, directory: Path) -> None:
    """Write the files of a client's certificate. Raises `CliError` or `OSError`."""
    files = certificate_files(kubectl, resolve_service(kubectl, reference), client)
    write_files(directory, files)
    echo(f"{directory}: {', '.join(files)} of client {client}. Use them with `forebay ... --tls {directory}`.")


def expiry(client: Client) -> str:
    """Format a certificate's expiry time; empty if it is not issued."""
    return f"{client.expires:{TIME}}" if client.expires else ""


def client_json(client: Client) -> dict[str, object]:
    """Convert a client for JSON output."""
    return {
        "client": client.name,
        "secret": client.secret,
        "principals": list(client.principals),
        "expires": expiry(client) or None,
    }
