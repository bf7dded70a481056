"""Selects a shovel's resource from a configuration document, and resolves its endpoints."""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field

from forebay.api import ParsedManifest, read_objects
from forebay.api.v1alpha1 import Resource, Router, Service, Shovel
from forebay.api.v1alpha1.shovel import (
    ConduitDestination,
    ConduitSource,
    Endpoint,
    RemoteStore,
    RouterDestination,
    RouterSource,
    StoreDestination,
    StoreSource,
)
from forebay.client.store.messages import TOPIC_EXCHANGE
from forebay.common.errors import FieldError
from forebay.common.qualified_names import DEFAULT_HOST, SEPARATOR, qualify, split
from forebay.protocols.conduit.uri import matches, uri_error
from forebay.protocols.router.address import MAX_NAME_LENGTH, check_address, qualified
from forebay.protocols.router.errors import BadNameError
from forebay.runtime.base_service import BaseSelection, NamespacedName
from forebay.runtime.config.document import ConfigDocument
from forebay.runtime.host_environment import HostEnvironment
from forebay.runtime.security.secret import Secret


@dataclass(frozen=True, kw_only=True)
class ShovelEnvironment(HostEnvironment):
    """A Shovel's settings that come from the hosting process."""

    address: Callable[[Service, int | None], str]
    """Returns the gRPC address of a service, or of one of its replicas."""


@dataclass(frozen=True)
class ResolvedEndpoint:
    """A shovel's source or destination, together with the address and certificate for connecting to it."""

    spec: Endpoint
    address: str
    certificate: Mapping[str, Secret] = field(default_factory=dict, repr=False)
    """The files of a client certificate that is used only for this source or destination, by file name.

    It is empty if the shovel connects with its default certificate.
    """


@dataclass
class Selection(BaseSelection[Shovel]):
    """A shovel's resource and its resolved endpoints, as selected from a configuration document."""

    endpoints: dict[str, ResolvedEndpoint] = field(default_factory=dict)
    """The shovel's source and destinations with their connection details.

    Each key is a field name of the Shovel's spec, such as `source`. The dict is empty if the Shovel resource is
    invalid.
    """


def select(document: ConfigDocument, identity: NamespacedName, environment: ShovelEnvironment) -> Selection:
    """Find and validate this shovel's resource in a configuration document, and resolve its endpoints.

    No validation results are reported for the document's other resources, because the source and destination services
    validate those themselves.
    """
    selection, readings = Selection(document), read_objects(document.manifests)
    own = [_allow_pause(reading) for reading in readings if reading.identity == ("Shovel", *identity)]

    def resolve(shovel: Shovel, role: str, endpoint: Endpoint) -> ResolvedEndpoint:
        endpoint = _in_virtual_host(endpoint, shovel.spec.source.virtual_host)
        try:
            return _resolve(role, endpoint, identity[0], readings, document, environment)
        except FieldError:
            if shovel.spec.pause:
                return ResolvedEndpoint(endpoint, "")
            raise

    def accept(shovel: Shovel) -> None:
        _check_targets(shovel)
        _check_loop(shovel, readings)
        selection.endpoints = {role: resolve(shovel, role, end) for role, end in shovel.spec.endpoints().items()}

    selection.read(own, Shovel, identity, accept)
    if not selection.endpoints:
        selection.resource = None
    return selection


def _allow_pause(reading: ParsedManifest) -> ParsedManifest:
    """Accept a paused Shovel even if its source or destination service does not exist.

    The validation errors about those services are removed, because a paused Shovel does not connect to them.
    """
    if isinstance(reading.resource, Shovel) and reading.resource.spec.pause:
        references = {f"spec.{path}.name" for path in Shovel.parents}
        reading.violations = [found for found in reading.violations if found.field not in references]
    return reading


def _in_virtual_host(endpoint: Endpoint, host: str) -> Endpoint:
    """Return an endpoint whose exchange and queue names are prefixed with the virtual host `host`.

    Names that already include a virtual host are kept. Only Store destinations are changed.
    """
    if not isinstance(endpoint, StoreDestination):
        return endpoint
    names = {"exchange": endpoint.exchange, "queue": endpoint.queue}
    if not (endpoint.exchange or endpoint.queue or host == DEFAULT_HOST):
        names["exchange"] = TOPIC_EXCHANGE
    qualified_names = {field: qualify(host, name) for field, name in names.items() if name and SEPARATOR not in name}
    return endpoint.model_copy(update=qualified_names)


def _resolve(
    role: str,
    endpoint: Endpoint,
    namespace: str,
    readings: Sequence[ParsedManifest],
    document: ConfigDocument,
    environment: ShovelEnvironment,
) -> ResolvedEndpoint:
    if isinstance(endpoint, StoreDestination) and (remote := endpoint.remote):
        address = f"{remote.server_name}@{remote.endpoint}" if remote.server_name else remote.endpoint
        path = "spec.deadLetter" if role == "deadLetter" else "spec.destination.store"
        return ResolvedEndpoint(endpoint, address, _certificate(remote, namespace, document, path))
    service = _resource(readings, endpoint, namespace)
    if not isinstance(service, Service):
        raise FieldError(f"spec.{role}", f"{endpoint.kind} {endpoint.name} is invalid: fix its errors")
    replica = endpoint.replica if isinstance(endpoint, ConduitSource) else None
    return ResolvedEndpoint(endpoint, environment.address(service, replica))


def _resource(readings: Sequence[ParsedManifest], endpoint: Endpoint, namespace: str) -> Resource | None:
    wanted = endpoint.kind, namespace, endpoint.name
    return next((reading.resource for reading in readings if reading.identity == wanted), None)


def _certificate(remote: RemoteStore, namespace: str, document: ConfigDocument, path: str) -> dict[str, Secret]:
    if (secret := remote.secret_ref) is None:
        return {}
    source = f"{path}.remote.secretRef"
    return {key: document.referenced(namespace, secret.name, key, source) for key in secret.required_keys}


def _check_targets(shovel: Shovel) -> None:
    """Raise `FieldError` if the shovel's spec has an invalid queue name, Router thread name or conduit URI.

    Without this check, the service would refuse the name at run time, and every message would seem undeliverable.
    """
    source, destination = shovel.spec.source, shovel.spec.destination
    for path, store in (("spec.destination.store", destination.store), ("spec.deadLetter", shovel.spec.dead_letter)):
        if store and store.queue and not split(store.queue)[1]:
            raise FieldError(f"{path}.queue", f"{store.queue!r} names no queue: specify NAME or HOST::NAME")
    if source.router:
        _check_recipient("spec.source.router.thread", source.router.thread)
    if source.conduit and source.conduit.create:
        _check_uri("spec.source.conduit.create.uri", source.conduit.create.uri)
    if destination.conduit:
        _check_uri("spec.destination.conduit.uri", destination.conduit.uri)
    if router := destination.router:
        path = "spec.destination.router"
        _check_recipient(f"{path}.thread" if router.thread else f"{path}.group", router.thread or router.group or "")
        if router.group and (length := len(router.message_name or "")) > MAX_NAME_LENGTH:
            raise FieldError(f"{path}.messageName", f"has {length} characters: use at most {MAX_NAME_LENGTH}")


def _check_recipient(path: str, address: str) -> None:
    try:
        check_address(address)
    except BadNameError as error:
        raise FieldError(path, str(error)) from error


def _check_uri(path: str, uri: str) -> None:
    if problem := uri_error(uri):
        raise FieldError(path, f"{uri} is invalid: {problem}")


def _check_loop(shovel: Shovel, readings: Sequence[ParsedManifest]) -> None:
    """Raise `FieldError` if the shovel's destination certainly leads back to its source, which would form a loop."""
    source, destination = shovel.spec.source.endpoint, shovel.spec.destination.endpoint
    match source, destination:
        case StoreSource(), StoreDestination():
            loops = _returns_to_queue(source, destination, shovel.spec.source.virtual_host)
        case ConduitSource(), ConduitDestination():
            loops = source.create is not None and matches(source.create.uri, destination.uri)
        case RouterSource(), RouterDestination():
            router = _resource(readings, source, shovel.identity[1])
            domain = router.spec.domain if isinstance(router, Router) else ""
            loops = destination.thread in (source.thread, qualified(source.thread, domain))
        case _:
            loops = False
    if loops and source.name == destination.name:
        problem = f"leads back to the source, {source.target} of {source.kind} {source.name}: choose another target"
        raise FieldError("spec.destination", problem)


def _returns_to_queue(source: StoreSource, destination: StoreDestination, host: str) -> bool:
    if destination.queue is None:
        return destination.address is None and destination.exchange is None
    target = split(destination.queue) if SEPARATOR in destination.queue else (host, destination.queue)
    return target == split(source.queue)
