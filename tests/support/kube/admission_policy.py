"""Compares the warnings of the chart's admission policy with those of `forebay validate`."""

from contextlib import asynccontextmanager

from forebay.api import Manifests
from forebay.api.manifests import read_object
from forebay.api.warning_rules import DEFAULTS, EXPOSURES, IGNORE_WARNINGS
from forebay.hosting.risky_settings import cluster_risks
from support.common.eventually import eventually
from support.common.risky_manifests import CASES, risky_store
from support.kube.helm_chart import render

MANIFESTS = [manifest for manifests, _ in CASES for manifest in manifests]


@asynccontextmanager
async def policy_installed(apiserver, server):
    bodies = [each for each in render({"applyWarnings": True}) if each["kind"].startswith("ValidatingAdmission")]
    apiserver.admin.apply(*bodies)
    try:
        await eventually(lambda: server.dry_run(risky_store(), server_side=True)[1], within=120, every=0.2)
        yield
    finally:
        apiserver.admin.kubectl("delete", *(f"{each['kind']}/{each['metadata']['name']}" for each in bodies))


def annotated(manifest, annotations):
    return manifest | {"metadata": manifest["metadata"] | {"annotations": annotations}}


def validated(manifest):
    """Return the warnings of `forebay validate`."""
    risks = cluster_risks(Manifests((read_object(manifest, lenient=True).resource,)))
    return sorted(map(str, risks))


async def check_policy(apiserver, server):
    seen = []
    async with policy_installed(apiserver, server):
        for manifest in MANIFESTS:
            expected = validated(manifest)
            for server_side in False, True:
                stored, warnings = server.dry_run(manifest, server_side=server_side)
                assert warnings == expected == validated(stored), manifest
            seen += expected
        silenced = annotated(risky_store(), {IGNORE_WARNINGS: "spec.tls, spec.minInSyncReplicas"})
        assert server.dry_run(silenced, server_side=True)[1] == []
    for rule in (*DEFAULTS, *EXPOSURES):
        assert any(each.startswith(rule.kind) and each.endswith(str(rule.violation)) for each in seen), rule.violation
