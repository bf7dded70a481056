"""Implements `forebay status`: asks each service for its status, and prints one row for each."""

import asyncio
import os
from collections.abc import Sequence
from dataclasses import asdict, dataclass, field
from pathlib import Path

from forebay.cli import options
from forebay.cli.errors import START_SERVICES, IncompleteError, UnreachableError
from forebay.cli.output import print_json, print_table
from forebay.cli.terminal import echo_line
from forebay.client import ConfigClient, ServiceError, UnavailableError
from forebay.client.service_state import READY, UNKNOWN, UNREACHABLE, state_of
from forebay.client.urls import without_login
from forebay.common.private_sockets import private_address
from forebay.hosting.local_services import read_record
from forebay.pb.config.v1 import config_pb2 as pb
lazy from forebay.api import read_files
lazy from forebay.hosting.addresses import names_by_address
lazy from forebay.hosting.selection import all_services

TIMEOUT = 10.0
DEFAULT_ADDRESSES = {
    "FOREBAY_STORE": options.DEFAULT_STORE,
    "FOREBAY_OUTFEED": options.DEFAULT_ADDRESS,
    "FOREBAY_ANNOUNCER": options.DEFAULT_ANNOUNCER,
    "FOREBAY_ROUTER": options.DEFAULT_ROUTER,
    "FOREBAY_CONDUIT": options.DEFAULT_CONDUIT,
    "FOREBAY_SHOVEL": options.DEFAULT_SHOVEL,
}
"""Maps each environment variable that sets a service's address to the default address of that service."""


@dataclass
class ServiceStatus:
    """The state and problems of one service, as one row of `forebay status`."""

    service: str
    address: str
    state: str
    version: str = ""
    problems: list[str] = field(default_factory=list)
    warnings: list[str] = field(default_factory=list)
    """The service's warnings, also about its configuration. They affect neither the state nor the exit status."""


async def show_status(
    files: Sequence[Path], addresses: Sequence[str], data: Path, tls: Path | None, output: options.Output
) -> None:
    """Print the status of the services. Raises `UnreachableError` or `IncompleteError` unless all are ready."""
    expected = dict.fromkeys(addresses, "") | _from_manifests(files) or read_record(data)
    names = expected or dict.fromkeys(default_addresses(), "")
    asked = {private_address(without_login(address), data): name for address, name in names.items()}
    rows = await asyncio.gather(*(_ask(name, address, tls) for address, name in asked.items()))
    if not expected:
        rows = [row for row in rows if row.state != UNREACHABLE or not is_refused(row.problems[0])]
    _print(rows, output)
    if not rows:
        raise UnreachableError(
            "no service is running at a default address",
            f"Use --data, -f or --address to find them. {START_SERVICES}",
        )
    if unreachable := sum(row.state == UNREACHABLE for row in rows):
        raise UnreachableError(f"{unreachable} of {len(rows)} services cannot be reached")
    if unhealthy := sum(row.state != READY for row in rows):
        raise IncompleteError(f"{unhealthy} of {len(rows)} services have problems")


def default_addresses() -> list[str]:
    """Return the address at which the client commands look for each kind of service."""
    return [os.environ.get(variable) or default for variable, default in DEFAULT_ADDRESSES.items()]


def is_refused(problem: str) -> bool:
    """Return whether a call has failed because nothing listens at its address."""
    return "connection refused" in problem


def _from_manifests(files: Sequence[Path]) -> dict[str, str]:
    if not files:
        return {}

    return names_by_address(all_services(read_files(files)))


async def _ask(name: str, address: str, tls: Path | None) -> ServiceStatus:
    try:
        async with ConfigClient.connect(address, tls) as client, asyncio.timeout(TIMEOUT):
            return summarize(name, address, await client.status())
    except TimeoutError:
        return ServiceStatus(name, address, UNREACHABLE, problems=[f"no answer within {TIMEOUT:g} s"])
    except ServiceError as error:
        state = UNREACHABLE if isinstance(error, UnavailableError) else UNKNOWN
        return ServiceStatus(name, address, state, problems=[error.message])


def summarize(name: str, address: str, status: pb.GetStatusResponse) -> ServiceStatus:
    """Convert a service's status response to a row of `forebay status`.

    If `name` is empty, the row has the name that the service itself reports.
    """
    problems = [describe(problem) for problem in status.degradations]
    problems += [
        f"{result.kind} {result.name} was not applied: {violation.field}: {violation.description}"
        for result in status.resources
        for violation in result.violations
    ]
    state = state_of(status)
    warnings = [describe(warning) for warning in status.warnings]
    warnings += [f"{item.kind} {item.name}: {text}" for item in status.resources for text in item.warnings]
    return ServiceStatus(name or _own_name(status), address, state, status.version, problems, warnings)


def describe(problem: pb.Degradation) -> str:
    """Format a problem that a service reports as `KIND NAME: message`, or as the message if it names no resource."""
    return f"{problem.kind} {problem.name}: {problem.message}".lstrip(" :")


def _own_name(status: pb.GetStatusResponse) -> str:
    """Return a service's kind and name from the resource list in its status response.

    Services that share a process also list each other's resources. If the name is therefore ambiguous, only the kind is
    returned.
    """
    own = [f"{item.kind} {item.name}" for item in status.resources if item.kind.lower() == status.service.lower()]
    return own[0] if len(own) == 1 else status.service


def _print(rows: Sequence[ServiceStatus], output: options.Output) -> None:
    if output is options.Output.JSON:
        print_json([asdict(row) for row in rows])
    elif rows:
        cells = ((row.service, row.address, row.state, row.version) for row in rows)
        print_table("", ("service", "address", "state", "version"), cells)
        for row in rows:
            for problem in row.problems:
                echo_line(f"{row.service or row.address}: {problem}")
        # Services of one process report each other's resources too.
        for warning in dict.fromkeys(warning for row in rows for warning in row.warnings):
            echo_line(f"Warning: {warning}")
