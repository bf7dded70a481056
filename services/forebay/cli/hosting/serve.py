"""Implements `forebay serve` with manifest files."""

from collections.abc import Sequence

from forebay.api import Manifests
from forebay.api.v1alpha1 import Service as ServiceResource
from forebay.cli.async_runner import run_loop
from forebay.cli.hosting.drain_timeout import exit_on_drain_timeout
from forebay.hosting.selection import select_service
from forebay.hosting.service_group import ServiceGroupConfig, open_service_group
from forebay.hosting.service_kind import ServiceKind
from forebay.runtime import configure_logs


def run_serve(config: ServiceGroupConfig, kind: ServiceKind, name: str) -> None:
    """Run one service from manifest files until a signal, such as SIGTERM, stops it."""
    configure_logs("info")

    def select(manifests: Manifests) -> Sequence[ServiceResource]:
        return [select_service(manifests, kind.model, name)]

    async def serve_group() -> None:
        async with open_service_group(config, select) as group:
            await group.run()

    run_loop(exit_on_drain_timeout(serve_group()))
