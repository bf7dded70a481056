"""Issues and renews TLS certificates for services, for their clients, and for the operator itself.

The certificates of services and clients are stored in Secrets.
"""

import asyncio
from collections.abc import Collection, Mapping, Set
from typing import NamedTuple

from forebay.api.access.principals import KUBECTL
from forebay.api.v1alpha1 import ServerTls, Service
from forebay.api.v1alpha1.workload import CaReference
from forebay.common.security.certificates import (
    AUTHORITIES,
    CHAIN,
    CLIENT_AUTHORITIES,
    CLIENT_IDENTITY,
    EXTERNAL,
    KEY,
    Certificates,
)
from forebay_operator.body import Body
from forebay_operator.certificates import (
    Authority,
    certificates_in,
    continued_series,
    external_pem,
    renewed,
    secret_problem,
    with_operator_ca,
)
from forebay_operator.errors import MissingError
from forebay_operator.kube.kinds import SECRET
from forebay_operator.principals import OPERATOR, client_names, server_name, server_names
from forebay_operator.queue import Depth, Key
from forebay_operator.reconcile.context import ReconcileContext
from forebay_operator.reconcile.secret_store import secret_bytes
from forebay_operator.reconcile.secrets.client_exports import ClientExports
from forebay_operator.resources import ServiceNames, recorded_clients, server_secret
from forebay_operator.resources.client_copies import copies_annotation
from forebay_operator.resources.connection import client_secret


class Served(NamedTuple):
    """The certificates that a service presents."""

    own: Certificates
    """The certificate and key that the service presents inside the cluster.

    It also contains the CA bundle that the service and other Forebay components trust.
    """
    issuers: bytes
    """The PEM bundle of CA certificates with which applications verify the service.

    It covers the certificate that the service presents inside the cluster, and any certificate for external clients.
    """
    files: Mapping[str, bytes] = {}
    """The optional files of its certificate directory, which `forebay.common.security.certificates` describes."""


class CertificateManager:
    """Issues and renews the certificates of services."""

    def __init__(self, context: ReconcileContext, exports: ClientExports) -> None:
        self._exports = exports
        self._context = context
        self._own: dict[str, Certificates] = {}
        """The client certificates with which the operator calls services, by the services' namespace."""

    async def certify(self, service: Service, depth: Depth) -> bytes:
        """Issue or renew the certificates of a service and its clients.

        The operator's own gRPC connections to the service are then set up to trust the service's certificate. Returns
        the CA bundle that applications have to trust. Raises `MissingError` if `spec.tls` names an unusable Secret.
        """
        names = ServiceNames.of(service)
        authority = await self._context.authorities.of(names.namespace, depth)
        found = await self._context.secrets.find(names.namespace, names.tls)
        served = await self._server_certificates(service, names, authority, found)
        recorded = recorded_clients(found) if found else set()
        copies = await self._exports.plan(service, found)
        # Record the clients before issuing, so that a crash cannot leave an untracked Secret.
        await self._put_server(service, served, found, recorded.union(service.spec.clients))
        issued = await self._issue(service, names, authority, served.issuers)
        key = Key(*service.identity)
        await self._context.series.record(key, issued)
        await self._context.export_claims.accept(key, service.spec.exported_clients)
        self._exports.prepare(key, copies, issued)
        if removed := recorded.difference(service.spec.clients):
            await self._delete_client_secrets(service, names, removed)
            found = await self._context.secrets.find(names.namespace, names.tls)
            await self._put_server(service, served, found, service.spec.clients)
        own = self._own_certificate(names.namespace, authority)
        await self._context.pods.trust(service_key(names), own._replace(authorities=served.own.authorities))
        return served.issuers

    async def withdraw(self, service: Service, running: Set[str], stated: Set[str]) -> None:
        """Revoke client certificates of a service that is paused or blocked by an error, without issuing any.

        `service` has those of the `running` clients that it keeps, and `stated` are the clients in its present spec.
        The certificates of the removed clients are revoked, and those whose Secrets have been deleted.
        """
        key, series = Key(*service.identity), self._context.series
        await self._delete_client_secrets(service, ServiceNames.of(service), running - {*stated, *service.spec.clients})
        await series.record(key, await series.read(key, {*stated, *service.spec.clients}))

    async def trust_stored(self, service: Service) -> bool:
        """Configure the operator's gRPC clients to trust the certificate in a service's existing TLS Secret.

        The current `spec.tls` is ignored. Return False if the service has no certificate yet.
        """
        names = ServiceNames.of(service)
        found = await self._context.secrets.find(names.namespace, names.tls)
        self._exports.of(Key(*service.identity), found)  # The service may be deleted before it is certified again.
        if served := certificates_in(secret_bytes(found or {})):
            authority = await self._context.authorities.of(names.namespace, Depth.RECONCILE)
            own = self._own_certificate(names.namespace, authority)
            await self._context.pods.trust(service_key(names), own._replace(authorities=served.authorities))
        return bool(served)

    async def _server_certificates(
        self, service: Service, names: ServiceNames, authority: Authority, found: Body | None
    ) -> Served:
        """Return the server certificates that a service presents.

        By default, the operator issues and renews one. A certificate that the user provides in `spec.tls` either
        replaces it or is served in addition.
        """
        tls = service.spec.tls
        data = await self._read_user_secret(names, tls) if tls else {}
        if tls and tls.trust_clients:
            provided = with_operator_ca(data, authority)
            return Served(provided, provided.authorities)
        stored = secret_bytes(found or {})
        wanted = server_names(names.main, names.namespace, service.spec.server_names or ())
        if tls and tls.replaces_own:
            # The pods accept no client from the CA of the certificate that they present, so they call with another.
            pem = stored.get(CLIENT_IDENTITY, b"")
            current = certificates_in({CHAIN: pem, KEY: pem, AUTHORITIES: b""})
            identity = renewed(current, authority, wanted[:1], self._context.now())
            pem = pem if identity.chain == pem else identity.chain + identity.key
            provided = with_operator_ca(data, authority)
            return Served(provided, provided.authorities, {CLIENT_IDENTITY: pem, CLIENT_AUTHORITIES: authority.bundle})
        own = renewed(certificates_in(stored), authority, wanted, self._context.now())
        if tls is None:
            return Served(own, own.authorities)
        return Served(own, with_operator_ca(data, authority).authorities, {EXTERNAL: external_pem(data)})

    async def _read_user_secret(self, names: ServiceNames, tls: ServerTls) -> dict[str, bytes]:
        """Read and validate the Secret that `spec.tls` names."""
        name = tls.secret_ref.name
        where = f"Secret {name} (spec.tls.secretRef)"
        if name == names.tls:
            raise MissingError(
                "CertificateUnusable", f"{where} is managed by the operator: name another Secret, or remove spec.tls"
            )
        found = await self._context.secrets.find(names.namespace, name)
        if found is None:
            raise MissingError("SecretMissing", f"{where} does not exist; create it")
        data = secret_bytes(found)
        if tls.ca_secret_ref:
            data[AUTHORITIES] = await self._read_authorities(names.namespace, tls.ca_secret_ref)
        needed = server_name(names.main, names.namespace) if tls.replaces_own else ""
        if problem := secret_problem(data, needed, self._context.now()):
            raise MissingError("CertificateUnusable", f"{where}: {problem}")
        return data

    async def _read_authorities(self, namespace: str, reference: CaReference) -> bytes:
        found = await self._context.secrets.find(namespace, reference.name)
        if pem := secret_bytes(found or {}).get(reference.key):
            return pem
        where = f"Secret {reference.name} (spec.tls.caSecretRef)"
        raise MissingError("SecretMissing", f"{where} is missing, or has no key {reference.key}; add it")

    async def _put_server(self, service: Service, served: Served, found: Body | None, clients: Collection[str]) -> None:
        secret = server_secret(service, *served.own[:3], clients, served.files)
        exports = self._exports.of(Key(*service.identity))
        secret["metadata"]["annotations"] |= copies_annotation(exports.recorded, found)
        await self._context.secrets.put(secret, found)

    async def _issue(
        self, service: Service, names: ServiceNames, authority: Authority, trusted: bytes
    ) -> dict[str, Body]:
        """Issue or renew the certificates of a service's clients, and return their Secrets by client name.

        The kubectl plugin counts as a client too. `trusted` is the CA bundle to put in each Secret.
        """
        clients = {KUBECTL, *service.spec.clients}
        secrets = await asyncio.gather(
            *(self._ensure_client_secret(service, names, client, authority, trusted) for client in clients)
        )
        return dict(zip(clients, secrets, strict=True))

    async def _ensure_client_secret(
        self, service: Service, names: ServiceNames, client: str, authority: Authority, trusted: bytes
    ) -> Body:
        """Write a client's Secret, reissuing its certificate if that is due."""
        found = await self._context.secrets.find(names.namespace, names.client(client))
        current = certificates_in(secret_bytes(found)) if found else None
        wanted = client_names(client, names.namespace)
        certificates = renewed(
            current, authority, wanted, self._context.now(), trusted, series=continued_series(current)
        )
        secret = client_secret(service, client, certificates)
        await self._context.secrets.put(secret, found)
        return secret

    async def _delete_client_secrets(self, service: Service, names: ServiceNames, clients: Collection[str]) -> None:
        """Delete the Secrets of clients that were removed from the spec."""
        for client in set(clients) - {KUBECTL}:
            await self._context.objects.remove(SECRET, service, names.client(client))

    def _own_certificate(self, namespace: str, authority: Authority) -> Certificates:
        own = renewed(self._own.get(namespace), authority, [OPERATOR], self._context.now())
        self._own[namespace] = own
        return own


def service_key(names: ServiceNames) -> str:
    """Return the string `NAMESPACE/NAME` under which `PodClients` caches the gRPC clients for a service's pods."""
    return f"{names.namespace}/{names.main}"
