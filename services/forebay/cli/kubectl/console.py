"""Implements `kubectl forebay console`: the console for one namespace, with the user's own credentials."""

import asyncio
from collections.abc import AsyncIterator, Iterator, Sequence
from contextlib import asynccontextmanager

from forebay.api.access.principals import client_principal
from forebay.cli.async_runner import run_loop
from forebay.cli.errors import CliError
from forebay.cli.kubectl.cluster import SERVICES, get_service, inventory
from forebay.cli.kubectl.credentials import private_directory
from forebay.cli.kubectl.kubectl import LOOPBACK, Kubectl
from forebay.cli.kubectl.objects import FALSE, TRUE
from forebay.cli.kubectl.port_forward import tunnel
from forebay.cli.kubectl.problems import distinct_conditions, pod_step, resource_step
from forebay.cli.kubectl.service_connection import cancel_on_signal, prepare_connection
from forebay.cli.kubectl.tree import Branch, trees
from forebay.cli.terminal import echo
from forebay.common.network.address import Address
from forebay.console.server import ConsoleServer
from forebay.console.source import SEPARATOR, ConsoleError, Endpoint, Pod, Problem, Ref, Resource
from forebay.runtime import configure_logs
from forebay.runtime.monitoring.status_page import Health

NEXT_STEP = "Next step:"


class ClusterSource:
    """Gives the web console access to the resources and services of one Kubernetes namespace.

    Each service is called through a port-forward, with a client's certificate.
    """

    interval = 5.0

    def __init__(self, kubectl: Kubectl, client: str) -> None:
        self.title = f"{kubectl.context or 'current context'} · {kubectl.namespace or 'its default namespace'}"
        self._kubectl = kubectl
        self._client = client

    async def resources(self) -> Sequence[Resource]:
        """List the resources, with their pods and the problems that their conditions show."""
        try:
            found = await asyncio.to_thread(inventory, self._kubectl)
        except CliError as error:
            raise ConsoleError(error.message, error.remedy) from error
        return [item for root in trees(found) for branch in root.walk() for item in _resources(branch)]

    @asynccontextmanager
    async def connect(self, service: Ref) -> AsyncIterator[Endpoint]:
        """Yield the endpoint at which the console can call a service.

        A port-forward and the client's certificate files exist for the duration of the block.
        """
        name, _, ordinal = service.name.partition(SEPARATOR)
        pod = f"{name}-{service.kind.lower()}-{ordinal}" if ordinal else ""
        try:
            found = await asyncio.to_thread(get_service, self._kubectl, SERVICES[service.kind], name)
            connection = await asyncio.to_thread(prepare_connection, self._kubectl, found, self._client, pod)
            with private_directory(connection.files) as directory:
                async with tunnel(connection.forward) as port:
                    principal = client_principal(self._client, service.namespace)
                    yield Endpoint(f"{connection.server}@{LOOPBACK}:{port}", directory, principal)
        except CliError as error:
            raise ConsoleError(error.message, error.remedy) from error

    def diagnose(self, service: Ref) -> str:
        """Return the remedy for an unreachable service."""
        name = service.name.partition(SEPARATOR)[0]
        return f"Check: kubectl forebay status {service.kind.lower()}/{name} -n {service.namespace}"


def _resources(branch: Branch) -> Iterator[Resource]:
    """Convert a Kubernetes resource and its pods to entries for the web console.

    The first entry is the resource itself. A service with several replicas gets one more entry for each further
    replica, because each replica has its own state.
    """
    found = branch.resource
    ref = Ref(found.kind, found.namespace, found.name)
    problems = [
        Problem(ref, Health.FAILED, pod.phase, f"{pod.title}: {pod.ready.message}", NEXT_STEP, pod_step(pod))
        for pod in branch.pods
        if pod.ready.status != TRUE
    ]
    for found_condition in distinct_conditions(branch):
        health = Health.FAILED if (found_condition.type, found_condition.status) == ("Ready", FALSE) else Health.WARNING
        problems.append(
            Problem(
                ref,
                health,
                found_condition.reason,
                found_condition.message,
                NEXT_STEP,
                resource_step(found, found_condition),
            )
        )
    pods = [Pod(pod.name, pod.phase, pod.ready.status == TRUE, pod.restarts) for pod in branch.pods]
    yield Resource(ref, found.spec, found.status, problems, pods)
    for ordinal in range(1, found.spec.get("replicas", 1)):
        yield Resource(ref.part(ref.kind, str(ordinal)), found.spec)


def run_console(kubectl: Kubectl, client: str, address: Address) -> None:
    """Serve the console until a signal arrives. Raises `CliError` if the cluster cannot be read at all."""
    configure_logs("info")
    inventory(kubectl)

    async def serve() -> None:
        async with ConsoleServer(address, lambda: ClusterSource(kubectl, client)) as server:
            echo(f"Console: {await server.start()}")
            echo("Press Ctrl-C to stop.")
            await asyncio.Event().wait()

    run_loop(cancel_on_signal(serve()))
