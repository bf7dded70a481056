"""Implements `forebay validate`: checks manifests against the schema and against each service's own rules."""

import asyncio
import re
from collections.abc import Sequence
from pathlib import Path

from forebay.api import ManifestError, Manifests, Violation, read_files
from forebay.api.v1alpha1 import ConduitNode
from forebay.cli.options import Output
from forebay.cli.output import print_json, print_listing
from forebay.cli.terminal import echo
from forebay.common.plurals import Count
from forebay.conduit.specs import multicast_warnings
from forebay.hosting.admission_warnings import admission_warnings
from forebay.hosting.documents import build_document
from forebay.hosting.risky_settings import cluster_risks
from forebay.hosting.service_kind import service_kind, service_resources
from forebay.runtime.config.changes import Identity
from forebay.runtime.host_environment import HostEnvironment
from forebay.runtime.network.listeners import loopback_listeners
from forebay.spill.resource import placeholder_url


def validate_files(files: Sequence[Path], output: Output) -> None:
    """Validate manifest files, and print their resources and any warnings. Raises `ManifestError` with all errors."""
    try:
        manifests = read_files(files, teams=True, check=lambda manifests: asyncio.run(service_violations(manifests)))
    except ManifestError as error:
        if output is Output.JSON:
            print_json({"valid": False, "problems": error.problems, "warnings": [], "resources": []})
        raise
    identities = [resource.identity for resource in manifests.resources]
    warnings = list(manifests.warnings)
    if not identities:
        names = ", ".join(map(str, files))
        warnings.append(f"no Forebay resource was found in {names}; check the path, and each apiVersion and kind")
    warnings += [
        f"{service.kind}/{service.metadata.name}: {warning}"
        for service in service_resources(manifests)
        for warning in loopback_listeners(service)
    ]
    warnings += [
        f"{node.kind}/{node.metadata.name}: {warning}"
        for node in manifests.of(ConduitNode)
        if not node.spec.host_network  # Such a manifest is for a cluster, where a node listens on all addresses.
        for warning in multicast_warnings(node.spec, HostEnvironment.listen_address)
    ]
    warnings += map(str, (*cluster_risks(manifests), *admission_warnings(manifests)))
    if output is Output.JSON:
        resources = [{"kind": kind, "namespace": namespace, "name": name} for kind, namespace, name in identities]
        print_json({"valid": True, "problems": [], "warnings": warnings, "resources": resources})
    else:
        if identities:
            echo(f"{Count(len(identities), 'resource')}, no errors")
            print_listing(("kind", "namespace", "name"), identities)
        for warning in warnings:
            echo(f"Warning: {warning}", err=True)


async def service_violations(manifests: Manifests) -> dict[Identity, list[Violation]]:
    """Return the violations that the services find in schema-valid manifests. No service is started."""
    document = build_document(manifests, 1)
    environment = HostEnvironment(managed_url=placeholder_url)
    found: dict[Identity, dict[Violation, None]] = {}
    for resource in service_resources(manifests):
        service = service_kind(resource).make(resource.identity[1:], Path(), environment)
        for result in (await service.plan(document)).results:
            for field, description in result.violations:
                path = tuple(int(part) if part.isdecimal() else part for part in re.findall(r"[^.\[\]]+", field))
                found.setdefault(result.identity, {})[Violation(path, description)] = None
    return {identity: list(violations) for identity, violations in found.items()}
