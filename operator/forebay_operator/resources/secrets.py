"""Builds the Secrets for configurations, certificates and Valkey passwords."""

from base64 import b64encode
from collections.abc import Collection, Mapping
from urllib.parse import quote

from forebay.api.v1alpha1 import Resource, Spill
from forebay.common.security.certificates import AUTHORITIES, CHAIN, KEY, Certificates
from forebay.runtime.config.parts import INDEX
from forebay_operator.body import Body
from forebay_operator.resources.names import ServiceNames, SpillNames
from forebay_operator.resources.ownership import owned
from forebay_operator.valkey_secret import PASSWORD, URL, VALKEY_CONF, Transport

REVISION, DOCUMENT = "revision", "document"
"""The keys for the revision number and the encoded document in a service's configuration Secret."""
CLIENTS = "forebay.dev/clients"
"""The annotation on a service's TLS Secret that lists the clients for which a Secret may have been created."""


def config_secret(service: Resource, revision: int, document: bytes) -> Body:
    """Build the Secret with a service's startup configuration. `document` is the encoded document."""
    names = ServiceNames.of(service)
    data = {REVISION: str(revision).encode(), DOCUMENT: document}
    return secret(service, names.role, names.config, "Opaque", data)


def index_secret(service: Resource, revision: int, index: bytes, pieces: Mapping[str, bytes]) -> Body:
    """Build the main Secret of a large configuration that is spread over several Secrets.

    It contains the revision number, the `index` that lists the configuration's parts, and the data chunks in `pieces`.
    """
    data = {REVISION: str(revision).encode(), INDEX: index, **pieces}
    return pieces_secret(service, ServiceNames.of(service).config, data)


def pieces_secret(service: Resource, name: str, pieces: Mapping[str, bytes]) -> Body:
    """Build a Secret that stores data chunks of a large configuration, with one key for each chunk."""
    return secret(service, ServiceNames.of(service).role, name, "Opaque", pieces)


def tls_secret(service: Resource, name: str, chain: bytes, key: bytes, authorities: bytes) -> Body:
    """Build a TLS Secret from PEM data."""
    data = {CHAIN: chain, KEY: key, AUTHORITIES: authorities}
    return secret(service, ServiceNames.of(service).role, name, "kubernetes.io/tls", data)


def server_secret(
    service: Resource,
    chain: bytes,
    key: bytes,
    authorities: bytes,
    clients: Collection[str] = (),
    files: Mapping[str, bytes] | None = None,
) -> Body:
    """Build the Secret with a service's server certificate, and any further `files` of its directory.

    An annotation on it lists the names of the service's clients.
    """
    body = tls_secret(service, ServiceNames.of(service).tls, chain, key, authorities)
    body["metadata"]["annotations"] = {CLIENTS: ",".join(sorted(clients))}
    body["data"] |= {name: b64encode(content).decode() for name, content in (files or {}).items()}
    return body


def recorded_clients(secret: Body) -> set[str]:
    """Return the names of a service's clients from the annotation on the Secret with its server certificate."""
    return set(filter(None, secret["metadata"].get("annotations", {}).get(CLIENTS, "").split(",")))


def valkey_secret(
    spill: Spill, password: str, transport: Transport = Transport.PLAIN, certificates: Certificates | None = None
) -> Body:
    """Build the Secret of a Spill's operator-managed Valkey server.

    It contains the password three times: on its own, in the URL for clients, and in the server's configuration file. It
    also contains the TLS `certificates`, if they are given.
    """
    names = SpillNames.of(spill)
    url = names.url(transport, password)
    if certificates and transport is Transport.TLS:
        # The URL includes the CAs, so that it is all that a service, job or command needs.
        url += f"?ssl_ca_data={quote(certificates.authorities)}"
    data = {
        URL: url.encode(),
        PASSWORD: password.encode(),
        VALKEY_CONF: f"requirepass {quoted(password)}\n".encode(),
    }
    if certificates:
        data |= {CHAIN: certificates.chain, KEY: certificates.key, AUTHORITIES: certificates.authorities}
    return secret(spill, "valkey", names.valkey, "Opaque", data)


def quoted(text: str) -> str:
    """Quote text for valkey.conf, escaping every byte so that none can end the line."""
    return '"' + "".join(f"\\x{byte:02x}" for byte in text.encode()) + '"'


def secret(owner: Resource, role: str, name: str, secret_type: str, data: Mapping[str, bytes]) -> Body:
    """Build a Secret owned by a resource."""
    encoded = {key: b64encode(value).decode() for key, value in data.items()}
    return owned(owner, role, "v1", "Secret", name, type=secret_type, data=encoded)
