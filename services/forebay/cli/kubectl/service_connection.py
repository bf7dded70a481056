"""Calls a service in a cluster through a port-forward, with a client certificate."""

import asyncio
import signal
from collections.abc import Awaitable, Iterator, Sequence
from contextlib import AbstractContextManager, ExitStack, contextmanager
from dataclasses import dataclass, field, replace
from pathlib import Path

from forebay.api.v1alpha1 import Service, Store
from forebay.cli.errors import CliError, InputError, UnreachableError
from forebay.cli.kubectl.background_tunnel import BackgroundTunnel
from forebay.cli.kubectl.cluster import PLURALS, ServiceNotFoundError, resolve_service
from forebay.cli.kubectl.credentials import certificate_files, write_files
from forebay.cli.kubectl.kubectl import LOOPBACK, Kubectl
from forebay.cli.kubectl.objects import Pod, Resource
from forebay.cli.kubectl.primaries import lease_holders
from forebay.cli.kubectl.problems import pod_step
from forebay.cli.kubectl.shared_store import choose_user, read_login, relayed, users_of_shared_store
from forebay.client.secret import ADDRESS, PODS
from forebay.common.errors import PermissionDeniedError, UnavailableError
from forebay.common.termination import SIGNAL_EXIT_BASE, TERMINATION_SIGNALS, always_cleaning_up


@dataclass(frozen=True)
class ServiceConnection:
    """The service to call, and the credentials to call it with."""

    kubectl: Kubectl
    service: Service
    files: dict[str, bytes] = field(repr=False)
    """The client certificate's files, by name."""
    primary: str = ""
    """The name of the pod to call. An empty string selects the service's pod 0."""

    @property
    def reference(self) -> str:
        """The service as command-line arguments, e.g. `store/main -n shop`."""
        return cli_reference(self.service)

    @property
    def pod(self) -> str:
        """Name of the pod."""
        return self.primary or pod_names(self.service)[0]

    @property
    def server(self) -> str:
        """The name that the service's certificate is valid for."""
        return f"{main_name(self.service)}.{self.service.metadata.namespace}.svc"

    def forward(self, port: int) -> list[str]:
        """Return the port-forward command for a local port; 0 selects a free one."""
        return self.kubectl.port_forward(self.pod, self.service.spec.listeners.grpc.port, port)


def connect(
    kubectl: Kubectl, text: str, kinds: Sequence[str], client: str, pod: str, *, all_pods: bool = False
) -> AbstractContextManager[tuple[str, Path]]:
    """Open a port-forward to the service that the command-line argument `text` names.

    The name can also refer to a shared Store in another namespace. That applies if the current namespace has no service
    with this name, but has a StoreUser for that Store.

    The returned context manager yields the address and the certificate's directory. Raises `CliError`.
    """
    try:
        service = resolve_service(kubectl, text, kinds)
    except ServiceNotFoundError as error:
        users = users_of_shared_store(kubectl, error.name) if "Store" in error.kinds else []
        if not users:
            raise
        if pod:
            raise InputError(f"--pod does not apply to the shared Store {error.name}", "Omit it.") from None
        return relayed(kubectl, read_login(kubectl, choose_user(users, client)))
    if all_pods and not pod and len(pod_names(service)) > 1:
        return _forwarded_to_all_pods(kubectl, service, client)
    return forwarded(prepare_connection(kubectl, service, client, pod))


def prepare_connection(kubectl: Kubectl, service: Service, client: str, pod: str = "") -> ServiceConnection:
    """Check that the pod to call is running, and return a `ServiceConnection` with the certificate of `client`.

    If `pod` is empty, the pod to call is chosen by `primary_pod`. Raises `CliError`.
    """
    pods = pod_names(service)
    if pod and pod not in pods:
        title = f"{service.kind.lower()}/{service.metadata.name}"
        raise InputError(f"{pod} is not a pod of {title}", f"Specify one of {', '.join(pods)}.")
    primary = pod or primary_pod(kubectl, service)
    check_pod(kubectl, service, primary)
    return ServiceConnection(kubectl, service, certificate_files(kubectl, service, client), primary)


def primary_pod(kubectl: Kubectl, service: Service) -> str:
    """Return the name of the pod to call for a replicated Store: its primary, or else a running mirror.

    If no pod is running, the primary is returned anyway, or an empty string if it is unknown. Returns an empty string
    for a service that is not a replicated Store.
    """
    if not (isinstance(service, Store) and service.spec.mirrors):
        return ""
    # The status is outdated while the operator is down.
    primary = "".join(lease_holders(kubectl, [main_name(service)]).values())
    primary = primary or Resource(kubectl.get(PLURALS[service.kind], service.metadata.name)).status.get("primary", "")
    pods = pod_names(service)
    running = [pod.name for pod in map(Pod, kubectl.items("pods", *pods)) if pod.running]
    # A pod that a scale-down is about to remove can still be the primary.
    is_usable = primary in running or (primary and primary not in pods)
    return primary if is_usable or not running else running[0]


def check_pod(kubectl: Kubectl, service: Service, primary: str = "") -> None:
    """Raise `UnreachableError` unless the service's pod is running."""
    name = primary or pod_names(service)[0]
    found = kubectl.items("pods", name)
    if not found:
        raise UnreachableError(f"pod {name} does not exist", f"Check: kubectl forebay status {cli_reference(service)}")
    pod = Pod(found[0])
    if not pod.running:
        raise UnreachableError(f"pod {name} is not running ({pod.phase}): {pod.ready.message}", f"See: {pod_step(pod)}")


def cli_reference(service: Service) -> str:
    """Format a service as command-line arguments, e.g. `store/main -n shop`."""
    return f"{service.kind.lower()}/{service.metadata.name} -n {service.metadata.namespace}"


def main_name(service: Service) -> str:
    """Return the name that the Kubernetes Service and the StatefulSet of a Forebay service share."""
    return f"{service.metadata.name}-{service.kind.lower()}"


def pod_names(service: Service) -> list[str]:
    """Return the names of a service's pods."""
    count = service.spec.mirrors + 1 if isinstance(service, Store) else getattr(service.spec, "replicas", 1)
    return [f"{main_name(service)}-{ordinal}" for ordinal in range(max(count, 1))]


@contextmanager
def forwarded(connection: ServiceConnection) -> Iterator[tuple[str, Path]]:
    """Open a port-forward to a service's pod, and yield its local address and a temporary directory.

    The directory holds the client certificate. The port-forward is closed and the directory is deleted when the block
    or the process ends. Raises `CliError`.
    """
    background = BackgroundTunnel(connection.forward, connection.files)
    with always_cleaning_up(background.close), _with_remedies(connection):
        port, directory = background.open()
        yield f"{connection.server}@{LOOPBACK}:{port}", directory


@contextmanager
def _forwarded_to_all_pods(kubectl: Kubectl, service: Service, client: str) -> Iterator[tuple[str, Path]]:
    """Open a port-forward to each running pod of a service, and yield the first address and a directory.

    The directory holds the client certificate and a file with the local addresses of all pods. It has the same layout
    as a mounted client Secret, so that a client can use it to reach every pod.
    """
    names = pod_names(service)
    running = [pod.name for pod in map(Pod, kubectl.items("pods", *names)) if pod.running]
    first = prepare_connection(kubectl, service, client, next(iter(running), names[0]))
    with ExitStack() as tunnels:
        address, directory = tunnels.enter_context(forwarded(first))
        # A pod that is not running gets an address that never answers, so that the client does not conclude that the
        # pod has no subscriptions.
        pods = {name: f"unix:{directory}/{name}" for name in names} | {first.pod: address}
        for name in running[1:]:
            pods[name], _ = tunnels.enter_context(forwarded(replace(first, primary=name)))
        write_files(directory, {ADDRESS: address.encode(), PODS: ",".join(pods.values()).encode()})
        yield address, directory


async def cancel_on_signal(work: Awaitable[None]) -> None:
    """Await `work`, and cancel it on SIGTERM or SIGHUP so that its `finally` blocks run."""
    task = asyncio.ensure_future(work)
    received: list[signal.Signals] = []

    def cancel(number: signal.Signals) -> None:
        received.append(number)
        task.cancel()

    for number in TERMINATION_SIGNALS:
        asyncio.get_running_loop().add_signal_handler(number, cancel, number)
    try:
        await task
    except asyncio.CancelledError:
        if not received:
            raise
        raise SystemExit(SIGNAL_EXIT_BASE + received[0]) from None


@contextmanager
def _with_remedies(connection: ServiceConnection) -> Iterator[None]:
    """Add a kubectl command as the remedy to connection and permission errors."""
    try:
        yield
    except UnavailableError as error:
        step = f"See: kubectl logs {connection.pod} -n {connection.service.metadata.namespace}"
        raise UnreachableError(error.message, step) from error
    except PermissionDeniedError as error:
        raise CliError(
            error.message, f"List the access rules: kubectl forebay access {connection.reference}"
        ) from error
