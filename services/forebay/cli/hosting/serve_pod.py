"""Implements `forebay serve` with the configuration that the operator mounts."""

from pathlib import Path

from forebay.cli.async_runner import run_loop
from forebay.cli.hosting.drain_timeout import exit_on_drain_timeout
from forebay.hosting.host_options import HostOptions
from forebay.hosting.pod import find_resource, read_document, run
from forebay.hosting.service_kind import ServiceKind
from forebay.runtime import configure_logs


def run_pod(hosting: HostOptions, kind: ServiceKind, directory: Path, name: str) -> None:
    """Run one service from a pod's mounted configuration until a signal, such as SIGTERM, stops it.

    Raises `ConfigurationError`, `InputError` and the errors of `serve`.
    """
    configure_logs("info")
    document = read_document(directory)
    resource = find_resource(document, kind, name)
    run_loop(exit_on_drain_timeout(run(hosting, resource, directory, document)))
