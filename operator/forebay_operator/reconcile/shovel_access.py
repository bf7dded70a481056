"""Finds the services at a Shovel's ends, checks that they admit it, and issues its client certificate."""

from contextlib import suppress

from cryptography import x509

from forebay.api.v1alpha1 import ConduitNode, Outfeed, Router, Service, Shovel, Store
from forebay.api.v1alpha1.shovel import ConduitSource, Endpoint, StoreDestination
from forebay.runtime.security.certificates import AUTHORITIES, CHAIN, KEY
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
"""The Kubernetes kind, model and gRPC service of each kind of endpoint."""


def endpoint_keys(service: Service) -> list[Key]:
    """Return the services at the ends of a Shovel, which need not exist; none for another kind."""
    endpoints = service.spec.endpoints().values() if isinstance(service, Shovel) else ()
    return [Key(each.kind, service.metadata.namespace, each.name) for each in endpoints if each.name]


async def connect_endpoints(context: ReconcileContext, shovel: Shovel, secrets: SecretValues) -> list[Body]:
    """Issue a Shovel's client certificate, and return what its configuration needs of the services at its ends.

    `secrets` are the values that go into that configuration. Raises `ReconcileError` if one of the services is missing
    or denies its calls, unless the Shovel is paused. An existing certificate is renewed even then, because the pod
    keeps running with its previous configuration.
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
    blocker = await _borrowed_certificate(context, shovel, secrets)
    if problems and not shovel.spec.pause:
        blocker = blocker or problems[0]
    if blocker:
        await _renew_certificate(context, shovel, principals)
        raise blocker
    await ensure_client_certificate(context, shovel, names.role, names.identity, principals, targets)
    return list(map(_address_only, targets))


def _subscriptions(shovel: Shovel) -> dict[Key, list[str]]:
    """Return the subscription that a Shovel reads, by its ConduitNode; nothing for another source."""
    source = shovel.spec.source.conduit
    if source is None:
        return {}
    node = Key(CONDUIT_NODE.kind, shovel.metadata.namespace, source.name)
    pod = f"{ServiceNames(*node).main}-{source.replica}"
    return {node: [subscription_source(pod, source.subscription)]}


async def _renew_certificate(context: ReconcileContext, shovel: Shovel, principals: tuple[str, ...]) -> None:
    """Renew the client certificate if there is one, and keep the CAs that the pod's previous endpoints may need."""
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


async def _borrowed_certificate(
    context: ReconcileContext, shovel: Shovel, secrets: SecretValues
) -> ReconcileError | None:
    """Refuse a certificate of this namespace, with which a Shovel would have the access of another client."""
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
    """Return a manifest with only the ports and required fields, so that other changes do not concern the shovel."""
    manifest = target.manifest()
    spec = {"listeners": {name: manifest["spec"]["listeners"][name] for name in ("grpc", "health")}}
    if isinstance(target, Outfeed):
        spec["spillRef"] = manifest["spec"]["spillRef"]
    return manifest | {"metadata": manifest["metadata"] | {"generation": 0}, "spec": spec}
