"""Finds a Shovel's source and destination services, checks that they admit it, and issues its client certificate."""

from contextlib import suppress

from cryptography import x509

from forebay.api.v1alpha1 import ConduitNode, Outfeed, Router, Service, Shovel, Store
from forebay.api.v1alpha1.shovel import ConduitSource, Endpoint, StoreDestination
from forebay.common.security.certificates import AUTHORITIES, CHAIN, KEY
from forebay_operator.body import Body
from forebay_operator.certificates import certificates_in, renewed
from forebay_operator.conditions.backlogs import subscription_source
from forebay_operator.configuration.composition import SecretValues
from forebay_operator.errors import MissingError, ReconcileError
from forebay_operator.kube import Kind
from forebay_operator.kube.kinds import CONDUIT_NODE, OUTFEED, ROUTER, STORE
from forebay_operator.principals import shovel_names
from forebay_operator.queue import Depth, Key
from forebay_operator.reconcile.checks import parse_resource
from forebay_operator.reconcile.client_access import check_granted, ensure_client_certificate
from forebay_operator.reconcile.context import ReconcileContext
from forebay_operator.reconcile.secret_store import secret_bytes
from forebay_operator.resources import ServiceNames
from forebay_operator.resources.secrets import secret

SERVICES: dict[str, tuple[Kind, type[Service], str]] = {
    "Store": (STORE, Store, "forebay.store.v1.StoreService"),
    "ConduitNode": (CONDUIT_NODE, ConduitNode, "forebay.conduit.v1.ConduitService"),
    "Router": (ROUTER, Router, "forebay.router.v1.RouterService"),
    "Outfeed": (OUTFEED, Outfeed, "forebay.outfeed.v1.OutfeedService"),
}
"""The kinds of service that a Shovel can use as its source or destination.

Each maps to its Kubernetes kind, its model class and the name of its gRPC service.
"""


def endpoint_keys(service: Service) -> list[Key]:
    """Return the keys of the source and destination services that a Shovel names, whether they exist or not.

    The list is empty if `service` is not a Shovel.
    """
    endpoints = service.spec.endpoints().values() if isinstance(service, Shovel) else ()
    return [Key(end.kind, service.metadata.namespace, end.name) for end in endpoints if end.name]


async def connect_endpoints(context: ReconcileContext, shovel: Shovel, secrets: SecretValues) -> list[Body]:
    """Issue a Shovel's client certificate, and return the manifests of its source and destination services.

    The manifests are reduced to what the Shovel needs to connect. `secrets` are the Secret values of the Shovel's
    configuration.

    Raises `ReconcileError` if the source or destination is missing, is invalid or denies access, unless `spec.pause` is
    set. It is always an error if the client certificate for a remote destination comes from this namespace's own CA. An
    existing certificate is renewed before an error is raised, because the pod keeps running with its previous
    configuration.
    """
    names = ServiceNames.of(shovel)
    principals = shovel_names(names.name, names.namespace)
    context.readers.declare(Key(*shovel.identity), _subscriptions(shovel))
    targets: list[Service] = []
    problems: list[ReconcileError] = []
    for role, endpoint in shovel.spec.endpoints().items():
        if not endpoint.name:
            continue
        try:
            targets.append(await _find(context, names.namespace, role, endpoint))
            methods = [f"{SERVICES[endpoint.kind][2]}/{method}" for method in endpoint.methods]
            check_granted(targets[-1], principals, methods, "the Shovel")
        except ReconcileError as error:
            problems.append(error)
    blocker = await _local_certificate_error(context, shovel, secrets)
    if problems and not shovel.spec.pause:
        blocker = blocker or problems[0]
    if blocker:
        await _renew_certificate(context, shovel, principals)
        raise blocker
    await ensure_client_certificate(context, shovel, names.role, names.identity, principals, targets)
    return list(map(_address_only, targets))


def _subscriptions(shovel: Shovel) -> dict[Key, list[str]]:
    """Return the subscription that a Shovel consumes, in a mapping keyed by the source ConduitNode.

    The mapping is empty if the Shovel's source is not a ConduitNode.
    """
    source = shovel.spec.source.conduit
    if source is None:
        return {}
    node = Key(CONDUIT_NODE.kind, shovel.metadata.namespace, source.name)
    pod = f"{ServiceNames(*node).main}-{source.replica}"
    return {node: [subscription_source(pod, source.subscription)]}


async def _renew_certificate(context: ReconcileContext, shovel: Shovel, principals: tuple[str, ...]) -> None:
    """Renew a Shovel's client certificate, if it already has one.

    The CAs in its Secret are kept, because the pod may still be connected to its previous source and destination.
    """
    names = ServiceNames.of(shovel)
    found = await context.secrets.find(names.namespace, names.identity)
    if found and (current := certificates_in(secret_bytes(found))):
        authority = await context.authorities.of(names.namespace, Depth.RECONCILE)
        trusted = current.authorities + (b"" if authority.bundle in current.authorities else authority.bundle)
        chain, key, authorities, _ = renewed(current, authority, principals, context.now(), trusted)
        data = {CHAIN: chain, KEY: key, AUTHORITIES: authorities}
        await context.secrets.put(secret(shovel, names.role, names.identity, "kubernetes.io/tls", data), found)


async def _find(context: ReconcileContext, namespace: str, role: str, endpoint: Endpoint) -> Service:
    kind, model, _ = SERVICES[endpoint.kind]
    title = f"{endpoint.kind} {endpoint.name}"
    body = await context.kube.find(kind, namespace, endpoint.name or "")
    if body is None:
        raise MissingError("TargetMissing", f"{title} does not exist; create it, or correct spec.{role}")
    try:
        target = parse_resource(body, model)
    except ReconcileError as error:
        raise ReconcileError("Invalid", f"{title} (spec.{role}) is invalid: {error}") from error
    replica = endpoint.replica if isinstance(endpoint, ConduitSource) else 0
    if isinstance(target, ConduitNode) and replica >= target.spec.replicas:
        raise MissingError("TargetMissing", f"{title} has no pod {replica}; correct spec.source.conduit.replica")
    return target


async def _local_certificate_error(
    context: ReconcileContext, shovel: Shovel, secrets: SecretValues
) -> ReconcileError | None:
    """Return an error if a Shovel's remote destination has a client certificate from this namespace's own CA.

    Such a certificate belongs to another client of the local services, and the Shovel would gain that client's access.
    """
    namespace = shovel.metadata.namespace
    for endpoint in shovel.spec.endpoints().values():
        if isinstance(endpoint, StoreDestination) and endpoint.remote and (reference := endpoint.remote.secret_ref):
            # Not read again: the cached value is the one that the shovel gets, even if the Secret has changed since.
            chain = secrets.get(f"{namespace}/{reference.name}", {}).get(CHAIN, "")
            authority = await context.authorities.of(namespace, Depth.RECONCILE)
            with suppress(ValueError):  # The shovel reports a missing or unreadable certificate.
                if authority.has_issued(x509.load_pem_x509_certificate(chain.encode())):
                    problem = f"Secret {reference.name} holds a certificate of this namespace"
                    return ReconcileError("AccessDenied", f"{problem}; refer to its Stores by name, not as remote")
    return None


def _address_only(target: Service) -> Body:
    """Return the manifest of a Shovel's source or destination, reduced to its ports and required fields.

    This keeps unrelated edits to that service from changing the Shovel's configuration.
    """
    manifest = target.manifest()
    spec = {"listeners": {name: manifest["spec"]["listeners"][name] for name in ("grpc", "health")}}
    if isinstance(target, Outfeed):
        spec["spillRef"] = manifest["spec"]["spillRef"]
    return manifest | {"metadata": manifest["metadata"] | {"generation": 0}, "spec": spec}
