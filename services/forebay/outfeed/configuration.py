"""Selects an outfeed's resources from a configuration document: the Outfeed, its Spill and its Peerfeeds."""

from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, field

from forebay.api import ParsedManifest, apply_defaults, read_objects
from forebay.api.v1alpha1 import Durability, Outfeed, Peerfeed, Spill, TlsMode
from forebay.outfeed.errors import PatternError
from forebay.outfeed.peering.peeroptions import HostPort, PeerOptions, options, rules
from forebay.outfeed.sending.handshake import Login, argument_problem
from forebay.outfeed.sending.peertls import TlsSettings, ssl_context
from forebay.runtime.baseservice import BaseSelection, NamespacedName
from forebay.runtime.document import ConfigDocument
from forebay.runtime.errors import FieldError, FieldViolation
from forebay.runtime.revisions import ResourceResult
from forebay.runtime.secret import Secret
from forebay.spill.resource import ManagedUrl, is_used, spill_url


@dataclass(frozen=True)
class OutfeedEnvironment:
    """Settings that come from the hosting process, not from the configuration."""

    managed_url: ManagedUrl | None
    """Returns the URL of a managed Spill's server; None if this process cannot run one."""
    target_host: Callable[[Outfeed], str]
    """Returns the host at which another Outfeed can be reached."""
    nntp_address: str = "127.0.0.1"
    """NNTP listen address to use if the Outfeed specifies none."""
    aliases: Mapping[str, str] = field(default_factory=dict)
    """Addresses of the services in this process, by the names of their Kubernetes Services."""


Surroundings = OutfeedEnvironment
"""Former name of `OutfeedEnvironment`, kept for compatibility."""


@dataclass
class Selection(BaseSelection[Outfeed]):
    """The resources of one outfeed."""

    durability: Durability | None = None
    """Durability of the Spill; None without a valid Spill."""
    url: str = field(default="", repr=False)
    """Redis URL; empty if it cannot be resolved."""
    peers: list[PeerOptions] = field(default_factory=list)

    def is_child(self, result: ResourceResult) -> bool:
        """Return whether a result belongs to one of the selected Peerfeeds."""
        return any(peer.uid == result.uid for peer in self.peers)

    def not_running(self, kind: str) -> list[ResourceResult]:
        """Return the results for an outfeed that cannot start. If the Outfeed is valid, its Spill is the cause."""
        own = self.resource.identity if self.resource else None
        violation = FieldViolation("spec.spillRef.name", "the Spill cannot be used, so nothing runs: fix its errors")
        return [result.but(violation) if result.identity == own else result for result in super().not_running(kind)]


class Selector:
    """Selects the resources of one outfeed, and remembers its last valid Outfeed."""

    def __init__(self, identity: NamespacedName, environment: OutfeedEnvironment, last: Outfeed | None = None) -> None:
        self._identity = identity
        self._environment = environment
        self._last = last
        """The last valid Outfeed. Its defaults apply to peers while a newer one is invalid."""

    def select(self, document: ConfigDocument) -> Selection:
        """Select resources from a document. Each validation error is recorded in the result of its resource."""
        readings = read_objects(document.manifests)
        self._ignore_other_outfeeds(readings)
        selection = Selection(document)
        selection.read(readings, Outfeed, self._identity, lambda resource: self._add(resource, readings, selection))
        self._last = selection.resource or self._last
        return selection

    def _ignore_other_outfeeds(self, readings: Iterable[ParsedManifest]) -> None:
        """Clear other Outfeeds' violations, such as a missing Spill: their own services report them."""
        for reading in readings:
            if isinstance(reading.resource, Outfeed) and _identity(reading.resource) != self._identity:
                reading.violations.clear()

    def _add(self, resource: object, readings: Sequence[ParsedManifest], selection: Selection) -> None:
        """Add a valid resource to the selection if it is relevant. Raises `FieldError` if it cannot be used."""
        if isinstance(resource, Spill) and is_used(resource, selection.resource):
            selection.durability = resource.spec.durability
            selection.url = spill_url(resource, selection.document, self._environment.managed_url)
        if isinstance(resource, Peerfeed) and _parent(resource) == self._identity:
            selection.peers.append(self._options(resource, readings, selection))

    def _options(self, given: Peerfeed, readings: Sequence[ParsedManifest], selection: Selection) -> PeerOptions:
        outfeed, document = selection.resource or self._last, selection.document
        peerfeed, violations = apply_defaults(given, outfeed) if outfeed else (given, [])
        if violations:
            raise FieldError(violations[0].field, violations[0].description)
        target = self._target_address(peerfeed, readings)
        login, tls = _login(peerfeed, document), _tls(peerfeed, document)
        try:
            rules(peerfeed.spec, 0)
            return options(peerfeed, target, login, tls)
        except PatternError as error:
            raise FieldError("spec.groups", str(error)) from error
        except ValueError as error:
            raise FieldError("spec.hours.zone", str(error)) from error

    def _target_address(self, peerfeed: Peerfeed, readings: Sequence[ParsedManifest]) -> HostPort | None:
        if peerfeed.spec.target is None:
            return None
        name = peerfeed.spec.target.name
        wanted = peerfeed.metadata.namespace, name
        found = next((outfeed for outfeed in _valid_outfeeds(readings) if _identity(outfeed) == wanted), None)
        if found is None or found.spec.listeners.nntp is None:
            raise FieldError("spec.target", f"the Outfeed {name} has no NNTP listener: set its spec.listeners.nntp")
        return self._environment.target_host(found), found.spec.listeners.nntp.port


def _login(peerfeed: Peerfeed, document: ConfigDocument) -> Login | None:
    auth = peerfeed.spec.auth
    if auth is None:
        return None
    source = "spec.auth.passwordFrom.secretRef"
    reference = auth.password_from.secret_ref
    value = document.referenced(peerfeed.metadata.namespace, reference.name, reference.key, source).reveal()
    # `echo` and editors add a line end or a byte order mark that is not part of the password.
    password = Secret(value.removeprefix("\ufeff").rstrip("\r\n"))
    for where, text in (("spec.auth.username", auth.username), (source, password.reveal())):
        if problem := argument_problem(text):
            raise FieldError(where, f"the value {problem}")
    return Login(auth.username, password)


def _tls(peerfeed: Peerfeed, document: ConfigDocument) -> TlsSettings | None:
    tls = peerfeed.spec.tls
    if tls is None:
        return None
    source, ca_bundle = "spec.tls.authoritiesFrom.secretRef", ""
    if tls.authorities_from:
        reference = tls.authorities_from.secret_ref
        namespace = peerfeed.metadata.namespace
        ca_bundle = document.referenced(namespace, reference.name, reference.key, source).reveal()
    settings = TlsSettings(tls.mode is TlsMode.STARTTLS, tls.server_name or "", ca_bundle, tls.verify)
    try:
        ssl_context(settings)
    except ValueError as error:
        raise FieldError(source, f"the value {error}") from error
    return settings


def _valid_outfeeds(readings: Iterable[ParsedManifest]) -> list[Outfeed]:
    return [
        reading.resource for reading in readings if isinstance(reading.resource, Outfeed) and not reading.violations
    ]


def _identity(resource: Outfeed | Spill) -> NamespacedName:
    return resource.metadata.namespace, resource.metadata.name


def _parent(peerfeed: Peerfeed) -> NamespacedName:
    return peerfeed.metadata.namespace, peerfeed.spec.outfeed_ref.name
