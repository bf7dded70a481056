"""The chart's admission policy gives the same warnings as `forebay validate` does for each resource alone."""

import json

import pytest

from forebay.api import Manifests
from forebay.api.conditions import LAST_APPLIED
from forebay.api.manifests import read_object
from forebay.api.warning_rules import DEFAULTS, EXPOSURES, IGNORE_WARNINGS
from forebay.hosting.defaults import cluster_risks
from support.common.eventually import eventually
from support.kube.helm_chart import render
from unit.hosting.test_defaults import CASES, queue

pytestmark = pytest.mark.slow

MANIFESTS = [manifest for manifests, _ in CASES for manifest in manifests]


@pytest.fixture
async def warning_server(apiserver, server):
    bodies = [each for each in render({"applyWarnings": True}) if each["kind"].startswith("ValidatingAdmission")]
    apiserver.admin.apply(*bodies)
    await eventually(lambda: server.dry_run(queue())[1], within=120, every=0.2)
    yield server
    apiserver.admin.kubectl("delete", *(f"{each['kind']}/{each['metadata']['name']}" for each in bodies))


def annotated(manifest, annotations):
    return manifest | {"metadata": manifest["metadata"] | {"annotations": annotations}}


def validated(manifest):
    return sorted(map(str, cluster_risks(Manifests((read_object(manifest, lenient=True).resource,)))))


async def test_policy_warns_like_validate_about_files_and_their_exports(warning_server):
    seen = []
    for manifest in MANIFESTS:
        applied = annotated(manifest, {LAST_APPLIED: json.dumps(manifest)})
        stored, warnings = warning_server.dry_run(applied)
        assert warnings == validated(manifest) == validated(stored), manifest
        seen += warnings
        stored, warnings = warning_server.dry_run(manifest)
        assert [each.partition(". If you have stated")[0] for each in warnings] == validated(stored), manifest
    for rule in (*DEFAULTS, *EXPOSURES):
        assert any(each.startswith(rule.kind) and each.endswith(str(rule.violation)) for each in seen), rule.violation
    silenced = annotated(queue(maxLength=5), {IGNORE_WARNINGS: "spec.alwaysPersistent, spec.overflow"})
    assert warning_server.dry_run(silenced)[1] == []
