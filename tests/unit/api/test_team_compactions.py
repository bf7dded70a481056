"""Manifests of a Compaction whose Store is in another namespace."""

import json

import pytest

from forebay.api import ManifestError, read_files
from support.common.manifests import manifest


@pytest.fixture
def file(tmp_path):
    target = {"kind": "Store", "name": "main", "namespace": "platform"}
    spec = {"job": "archive", "targetRef": target, "userRef": {"name": "archiver"}, "archive": {"queues": ["orders"]}}
    path = tmp_path / "lake.yaml"
    path.write_text(json.dumps(manifest("Compaction", "lake", spec)))
    return path


def test_team_compaction_is_valid_without_the_store(file):
    [compaction] = read_files([file], teams=True).resources
    assert compaction.target_namespace == "platform"


def test_team_compaction_does_not_run_outside_kubernetes(file):
    with pytest.raises(ManifestError, match=r"targetRef\.namespace: platform is another namespace"):
        read_files([file])
