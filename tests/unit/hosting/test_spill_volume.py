"""The warning about a managed Spill whose volume cannot hold a rewrite of its append-only file."""

import pytest

from forebay.api import Manifests
from forebay.api.manifests import read_object
from forebay.hosting.risky_settings import cluster_risks
from support.common.risky_manifests import manifest


@pytest.mark.parametrize(
    ("managed", "remedy"),
    [
        ({}, ""),
        ({"storage": "1GiB"}, "1536MiB"),
        ({"storage": "1536MiB"}, ""),
        ({"memory": "4GiB"}, ""),
        ({"memory": "4GiB", "storage": "8GiB"}, "12GiB"),
    ],
)
def test_volume_needs_three_times_the_memory(managed, remedy):
    spill = read_object(manifest("Spill", managed=managed)).resource
    risks = cluster_risks(Manifests([spill]))
    assert [risk.violation.field for risk in risks] == (["spec.managed.storage"] if remedy else [])
    assert all(f"set it to {remedy} or more" in str(risk) for risk in risks)
