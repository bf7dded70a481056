"""Checking manifests."""

import asyncio
import re
import sys
from collections.abc import Sequence
from pathlib import Path

from forebay.api import ManifestError, Manifests, Violation, read_files
from forebay.cli.hosting.addresses import nntp_host
from forebay.cli.hosting.service_kind import kind_of, services_of
from forebay.cli.manifests.documents import document_of
from forebay.cli.options import Output
from forebay.cli.output import print_json, print_table
from forebay.outfeed import Surroundings
from forebay.runtime.changes import Identity
from forebay.runtime.listeners import loopback_listeners
from forebay.spill.planning import placeholder_url


def validate_files(files: Sequence[Path], output: Output) -> None:
    """Print what is in files. Raises `ManifestError` with all that is wrong in them."""
    try:
        manifests = read_files(files, check=lambda manifests: asyncio.run(refusals(manifests)))
    except ManifestError as error:
        if output is Output.JSON:
            print_json({"valid": False, "problems": error.problems, "warnings": [], "resources": []})
        raise
    identities = [resource.identity for resource in manifests.resources]
    warnings = [
        f"{service.kind}/{service.metadata.name}: {warning}"
        for service in services_of(manifests)
        for warning in loopback_listeners(service)
    ]
    if output is Output.JSON:
        resources = [{"kind": kind, "namespace": namespace, "name": name} for kind, namespace, name in identities]
        print_json({"valid": True, "problems": [], "warnings": warnings, "resources": resources})
    else:
        print_table(f"{len(identities)} resources, no fault", ("kind", "namespace", "name"), identities)
        for warning in warnings:
            print(f"Warning: {warning}", file=sys.stderr)


async def refusals(manifests: Manifests) -> dict[Identity, list[Violation]]:
    """Return what the services would refuse although the schema allows it. No service is started."""
    document = document_of(manifests, 1)
    surroundings = Surroundings(placeholder_url, nntp_host)
    found: dict[Identity, dict[Violation, None]] = {}
    for resource in services_of(manifests):
        service = kind_of(resource).make(resource.identity[1:], Path(), surroundings, None)
        for result in (await service.plan(document)).results:
            for field, description in result.violations:
                path = tuple(int(part) if part.isdecimal() else part for part in re.findall(r"[^.\[\]]+", field))
                found.setdefault(result.identity, {})[Violation(path, description)] = None
    return {identity: list(violations) for identity, violations in found.items()}
