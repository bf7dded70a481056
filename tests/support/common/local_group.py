"""Runs manifests in this process, as `forebay up` does."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path

import yaml

from forebay.hosting.host_options import HostOptions
from forebay.hosting.selection import all_services
from forebay.hosting.service_group import ServiceGroup, ServiceGroupConfig, open_service_group
from forebay.runtime import serve
from support.common.ports import free_port


def manifest(kind: str, name: str, **spec) -> dict:
    return {"apiVersion": "forebay.dev/v1alpha1", "kind": kind, "metadata": {"name": name}, "spec": spec}


def spilling_service(kind: str, name: str, *listeners: str, **spec) -> dict:
    """Build a service that listens on free ports, and uses the Spill `main`."""
    ports = {each: {"port": free_port()} for each in ("grpc", "health", *listeners)}
    return manifest(kind, name, listeners=ports, spillRef={"name": "main"}, **spec)


def grpc_address(service: dict) -> str:
    return f"127.0.0.1:{service['spec']['listeners']['grpc']['port']}"


def packing(size: str, **spec) -> dict:
    """Build a Compaction of the Spill `main` with a threshold."""
    target = {"kind": "Spill", "name": "main"}
    return manifest("Compaction", "merge", job="compact-spill", targetRef=target, threshold={"size": size}, **spec)


def write_manifests(directory: Path, *manifests: dict) -> list[Path]:
    file = directory / "all.yaml"
    file.write_text(yaml.safe_dump_all(manifests))
    return [file]


@asynccontextmanager
async def run_group(directory: Path, *manifests: dict) -> AsyncIterator[ServiceGroup]:
    """Run the services for the block."""
    config = ServiceGroupConfig(HostOptions(directory / "data"), write_manifests(directory, *manifests))
    async with open_service_group(config, all_services) as group:
        # `group.run` would also end this process some time after the shutdown.
        serving = asyncio.ensure_future(serve(list(group.hosts.values())))
        started = asyncio.gather(*(host.started.wait() for host in group.hosts.values()))
        try:
            await next(asyncio.as_completed([serving, started]))
            yield group
        finally:
            serving.cancel()
            started.cancel()
            await asyncio.gather(serving, started, return_exceptions=True)
