"""Runs several services in one process from the same manifests, together with their embedded Valkey servers."""

import asyncio
import os
from collections.abc import AsyncIterator, Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import asynccontextmanager, suppress
from dataclasses import dataclass, field, replace
from functools import partial
from pathlib import Path
from tempfile import TemporaryDirectory

import structlog

from forebay.api import ApiError, Manifests, read_files, with_uids
from forebay.api.v1alpha1 import Service as ServiceResource
from forebay.api.v1alpha1 import Spill, Store
from forebay.common import private_sockets
from forebay.common.command_errors import InputError
from forebay.common.errors import FailedPreconditionError
from forebay.hosting.addresses import grpc_address, names_by_address, service_aliases
from forebay.hosting.data_directories import warn_of_unused
from forebay.hosting.default_broker import DefaultBroker
from forebay.hosting.documents import build_document, next_revision
from forebay.hosting.host_options import HostOptions
from forebay.hosting.local_logins import has_remote_user
from forebay.hosting.local_services import recorded
from forebay.hosting.managed_spills import EmbeddedValkeys, spill_of
from forebay.hosting.revocations import read_stated
from forebay.hosting.risky_settings import Risk, summarize, unchosen_defaults
from forebay.hosting.service_kind import service_kind, service_resources
from forebay.hosting.shutdown_limit import limit_shutdown
from forebay.runtime import ConfigDocument, FileLease, Host, HostSettings, ResourceResult, Service, serve
from forebay.runtime.config.changes import Identity
from forebay.runtime.config.narrowing import narrowed
from forebay.runtime.host_environment import HostEnvironment
lazy from forebay.spill.redis.address import parse_url

ServiceSelector = Callable[[Manifests], Sequence[ServiceResource]]
"""Selects the services to run from the manifests. Raises `InputError` if that is not possible."""

log = structlog.stdlib.get_logger(__name__)


@dataclass(frozen=True)
class ServiceGroupConfig:
    """The manifest files and options of a service group."""

    hosting: HostOptions
    files: Sequence[Path]
    redis: str = field(default="", repr=False)
    """Redis URL for managed Spills. If empty, each gets an embedded Valkey."""
    delays: Mapping[str, float] = field(default_factory=dict)
    """Start delays in seconds, by service name."""
    broker: DefaultBroker | None = None
    """The built-in Store configuration that `forebay up` runs if no manifest files are given, or else None."""


class DelayedHost(Host):
    """Runs one service, but can delay its start.

    The service starts once the time `start_at` has passed and the event `released` is set.
    """

    def __init__(self, service: Service, settings: HostSettings, document: ConfigDocument) -> None:
        super().__init__(service, settings, document)
        self.start_at = 0.0
        """Earliest start time, on the event loop's clock."""
        self.released = asyncio.Event()
        """An event that is set while the service is allowed to start.

        Clearing it delays the start beyond `start_at`.
        """
        self.released.set()
        self.started = asyncio.Event()
        self._newest = document
        self.check_users: Callable[[ConfigDocument], None] = lambda document: None
        """A function that is given each configuration before it is applied."""

    def require_login(self) -> None:
        """Make callers without TLS log in on loopback too, until the process ends."""
        self._call_guard.authorizer.trusts_loopback = False

    async def _apply(self, document: ConfigDocument) -> Sequence[ResourceResult]:
        self.check_users(document)
        return await super()._apply(document)

    @property
    def document(self) -> ConfigDocument:
        """The configuration that the host runs with, or will start with."""
        return self.configuration.document if self.started.is_set() else self._newest

    async def start(self) -> None:
        """Start the service with the newest configuration, once `start_at` has passed and `released` is set."""
        await asyncio.sleep(self.start_at - asyncio.get_running_loop().time())
        await self.released.wait()
        await super().start()
        await self.configuration.apply(self._newest)
        self.started.set()

    async def reconfigure(self, document: ConfigDocument) -> None:
        """Apply a newer configuration now or, if the host has not started, when it starts."""
        self._newest = document
        if self.started.is_set():
            try:
                await self.configuration.apply(document)
            except FailedPreconditionError as error:
                log.error("the configuration was refused; reload it again afterwards", problem=str(error))


class ServiceGroup:
    """The services that run in this process. Use `open_service_group` to create one."""

    def __init__(self, config: ServiceGroupConfig, select: ServiceSelector, valkeys: EmbeddedValkeys) -> None:
        """Read the manifests. Raises `ApiError`, `SettingsError`, `CertificateError` or `InputError`."""
        self._config = config
        self._select = select
        self._valkeys = valkeys
        self.started = asyncio.Event()
        """Set once every service that is not delayed has started."""
        self.manifests = manifests = read_manifests(config)
        self.risks = unchosen_defaults(manifests)
        """Warnings about risky settings in the manifests, such as defaults that can lose messages."""
        self.resources = {resource.identity: resource for resource in select(manifests)}
        warn_of_unused([config.hosting.directory(service) for service in service_resources(manifests)])
        document = build_document(manifests, next_revision(config.hosting.data))
        private_sockets.remove_links(config.hosting.data)
        self._spare: TemporaryDirectory[str] | None = None
        self.hosting = replace(config.hosting, sockets=dict(self._choose_sockets(document)))
        """The hosting options, with the private sockets that the Stores have."""
        self.login_stores: set[Identity] = set()
        """The Stores whose gRPC clients must log in on loopback, although they have no TLS."""
        self.hosts: dict[Identity, DelayedHost] = {
            identity: self._host(resource, document) for identity, resource in self.resources.items()
        }
        for store in self._plain_stores():
            self.hosts[store.identity].check_users = partial(self._check_users, store)
            self.hosts[store.identity].configuration.begins_to_require_login = partial(self._needs_login, store)
            self._check_users(store, document)

    def _plain_stores(self) -> list[Store]:
        """Return the Stores without TLS that require a login on loopback, or would if they had users."""
        hosting = self._config.hosting
        if hosting.tls or hosting.require_login is False:
            return []
        return [resource for resource in self.resources.values() if isinstance(resource, Store)]

    def _choose_sockets(self, document: ConfigDocument) -> Iterator[tuple[Identity, Path]]:
        """Yield the path of each Store's private socket, which is in a temporary directory if it fits nowhere else.

        A running gRPC server cannot add a socket, so a Store has one in case it gets a user. Only a Store that needs
        it now fails to start without it.
        """
        for number, store in enumerate(self._plain_stores()):
            path = self._config.hosting.socket_path(store)
            if not private_sockets.can_listen(path):
                with suppress(OSError):
                    self._spare = self._spare or TemporaryDirectory(prefix="forebay-", ignore_cleanup_errors=True)
                    path = Path(self._spare.name, str(number))
            if private_sockets.can_listen(path) or has_remote_user(store, document):
                yield store.identity, path

    def remove_sockets(self) -> None:
        """Remove what leads to the private sockets, after the services have stopped."""
        private_sockets.remove_links(self.hosting.data)
        if self._spare:
            self._spare.cleanup()

    def _needs_login(self, store: Store, document: ConfigDocument) -> bool:
        """Return whether a Store that requires no login on loopback yet must do so with this configuration."""
        is_wanted = self.hosting.require_login or has_remote_user(store, document)
        return is_wanted and store.identity not in self.login_stores

    def _check_users(self, store: Store, document: ConfigDocument) -> None:
        """Require a login once a Store has a user for other machines. Removing that user must not open the Store."""
        if not self._needs_login(store, document):
            return
        self.login_stores.add(store.identity)
        self.hosts[store.identity].require_login()
        if socket := self.hosting.trusted_socket(store):
            private_sockets.link(self.hosting.data, grpc_address(store), socket)

    async def run(self, on_started: Callable[[], None] | None = None) -> None:
        """Run all services until SIGTERM or SIGINT, then drain them. `on_started` is called once `started` is set."""
        now = asyncio.get_running_loop().time()
        for (*_, name), host in self.hosts.items():
            host.start_at = now + self._config.delays.get(name, 0.0)
        # Hosts start sequentially. Held ones go last, because their release may depend on the others.
        in_order = sorted(self.hosts.values(), key=lambda host: (not host.released.is_set(), host.start_at))
        listing = asyncio.ensure_future(self._report_start(on_started))
        try:
            await serve(in_order, self.reload, limit_shutdown)
        finally:
            listing.cancel()

    async def _report_start(self, on_started: Callable[[], None] | None) -> None:
        for (*_, name), host in self.hosts.items():
            if name not in self._config.delays:
                await host.started.wait()
        self.started.set()
        if on_started:
            on_started()

    def hold_delayed(self, exempt: Identity) -> None:
        """Block the start of the services that have a start delay, until `release` is called.

        The service `exempt` is not blocked. Call this before `run`.
        """
        for identity, host in self.hosts.items():
            if identity != exempt and identity[-1] in self._config.delays:
                host.released.clear()

    def release(self) -> None:
        """Let the services that `hold_delayed` has blocked start once their delays have passed."""
        for host in self.hosts.values():
            host.released.set()

    async def reload(self) -> None:
        """Read the manifest files again, and apply them to the running services.

        If the files are invalid, log the errors and apply only the changes that revoke access.
        """
        if self._config.broker:  # Its defaults must not replace what `forebay apply` has sent.
            log.warning("there are no files to reload, so the configuration is unchanged")
            return
        try:
            manifests = await asyncio.to_thread(read_manifests, self._config)
            chosen = self._select(manifests)
            document = build_document(manifests, await self._next_revision())
        except (ApiError, InputError, OSError) as error:
            log.error("reload failed, keeping the current configuration", problems=str(error).splitlines())
            await self._apply_revocations()
            return
        for problem in restart_warnings(self.resources, chosen):
            log.warning(problem)
        known = set(map(str, self.risks))
        self.risks = await asyncio.to_thread(unchosen_defaults, manifests)
        log_risks([risk for risk in self.risks if str(risk) not in known])
        for host in self.hosts.values():
            await host.reconfigure(document)

    async def _apply_revocations(self) -> None:
        stated = await asyncio.to_thread(read_stated, self._config.files)
        for identity, host in self.hosts.items():
            if not stated.manifests.get(identity):
                log.error("access rules unchanged: the manifest is unreadable or repeated", resource="/".join(identity))
            document = await asyncio.to_thread(narrowed, host.document, stated, identity)
            if document != host.document:
                await host.reconfigure(replace(document, revision=await self._next_revision()))
                log.warning("applied only the revocations of the invalid files", resource="/".join(identity))

    async def _next_revision(self) -> int:
        current = max(host.configuration.revisions.current for host in self.hosts.values())
        return await asyncio.to_thread(next_revision, self._config.hosting.data, current)

    def _host(self, resource: ServiceResource, document: ConfigDocument) -> DelayedHost:
        hosting = self.hosting
        identity = resource.metadata.namespace, resource.metadata.name
        # With TLS the host name is checked against the certificate, so it must stay as written.
        aliases = {} if hosting.tls else service_aliases(self.resources.values(), resource.metadata.namespace)
        for trusting in filter(hosting.trusted_socket, self.resources.values()):
            aliases[grpc_address(trusting)] = hosting.local_address(trusting)
        environment = HostEnvironment(managed_url=self.managed_url, aliases=aliases, tls=hosting.tls)
        service = service_kind(resource).make(identity, hosting.directory(resource), environment)
        return DelayedHost(service, hosting.settings(resource), document)

    def managed_url(self, spill: Spill) -> str:
        """Return the Redis URL for a Spill with `spec.managed`.

        That is the Redis server that the user has specified, or else the Spill's embedded Valkey server.
        """
        return self._config.redis or self._valkeys.url(spill)


@asynccontextmanager
async def open_service_group(config: ServiceGroupConfig, select: ServiceSelector) -> AsyncIterator[ServiceGroup]:
    """Lock the data directory, read the manifests, and run the embedded Valkey servers for the block.

    Raises `ApiError`, `ForebayError` or `CliError`.
    """
    if config.redis:
        parse_url(config.redis)
    data = config.hosting.data
    data.mkdir(parents=True, exist_ok=True)
    lock = FileLease(data / "lock")
    valkeys = EmbeddedValkeys(data / "valkey")
    if await lock.take(f"process {os.getpid()}", 0) is None:
        holder = await lock.holder()
        raise InputError(
            f"{data} is in use by {holder}", "Stop that process, or specify another directory with --data."
        )
    group = None
    try:
        if (data / "valkey").is_dir():  # It may also hold the messages of Spills that no longer run.
            (data / "valkey").chmod(0o700)
        if config.broker:
            config.broker.check_data()
            config.broker.check_ports()
        group = ServiceGroup(config, select, valkeys)
        if not config.redis:
            await valkeys.start(referenced_spills(group.manifests, group.resources.values()))
        with recorded(data, names_by_address(group.resources.values())):
            yield group
    finally:
        await valkeys.stop()
        if group:
            group.remove_sockets()
        await lock.release("")


def log_risks(risks: Sequence[Risk]) -> None:
    """Log the first few warnings about risky settings in the manifests, and the number of remaining ones."""
    for warning in summarize(risks):
        log.warning(warning)


def read_manifests(config: ServiceGroupConfig) -> Manifests:
    """Read the manifest files and assign UIDs. Raises `ManifestError` or `UidsError`."""
    manifests = config.broker.manifests if config.broker else read_files(config.files)
    for warning in manifests.warnings:
        log.warning(warning)
    return with_uids(manifests, config.hosting.data)


def referenced_spills(manifests: Manifests, services: Iterable[ServiceResource]) -> list[Spill]:
    """Return the Spills that the services refer to."""
    used = set(map(spill_of, services))
    return [spill for spill in manifests.of(Spill) if spill.identity in used]


def restart_warnings(running: Mapping[Identity, ServiceResource], read: Sequence[ServiceResource]) -> Iterator[str]:
    """Yield a warning for each change in the reloaded services that requires a restart."""
    for resource in read:
        before, name = running.get(resource.identity), f"{resource.kind} {resource.metadata.name}"
        if before is None:
            yield f"{name} is not run by this process: restart it or start another process"
            continue
        old, new = before.spec.listeners, resource.spec.listeners
        if (old.grpc, old.health) != (new.grpc, new.health):
            yield f"{name}: changes to spec.listeners.grpc and spec.listeners.health require a restart"
        if getattr(old, "grpcs", None) != getattr(new, "grpcs", None):
            yield f"{name}: changes to spec.listeners.grpcs require a restart"
