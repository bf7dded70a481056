"""The changes that `kubectl forebay purge-now` and `resume` make. The cluster is a fake."""

import json

import pytest

from forebay.api import annotations
from forebay.cli.errors import IncompleteError, InputError
from forebay.cli.kubectl import maintenance_commands, options
from forebay.cli.kubectl.cluster import PLURALS
from unit.cli.kubectl.api_objects import condition, outfeed, resource

OPTIONS = {"namespace": "news", "context": "", "kubeconfig": ""}


class FakeCluster:
    """A paused Outfeed, and a Spill with its keys and those of a deleted one."""

    def __init__(self):
        services = [{"kind": "Outfeed", "name": name, "uid": f"uid-of-{name}"} for name in ("hub", "old")]
        hub = outfeed("hub").body
        hub["metadata"]["annotations"] = {annotations.PAUSED: "true"}
        self._bodies = [hub, resource("Spill", "main", condition("Ready"), services=services).body]
        self.patches = []

    def items(self, plurals, *_):
        return [each for each in self._bodies if PLURALS[each["kind"]] in plurals.split(",")]

    def get(self, plural, *_):
        return self.items(plural)[0]

    def run(self, verb, _plural, name, *flags):
        assert verb == "patch"
        [patch] = [each.removeprefix("--patch=") for each in flags if each.startswith("--patch=")]
        self.patches.append((name, json.loads(patch)["metadata"]["annotations"]))


@pytest.fixture
def cluster(monkeypatch):
    cluster = FakeCluster()
    monkeypatch.setattr(options, "Kubectl", lambda *_: cluster)
    return cluster


def test_purge_of_a_service_that_exists_is_refused(cluster):
    with pytest.raises(InputError, match="Outfeed/hub, which exists"):
        maintenance_commands.purge_now(uid="uid-of-hub", **OPTIONS)
    assert cluster.patches == []


def test_purge_of_a_deleted_service_is_requested_from_its_spill(cluster):
    with pytest.raises(IncompleteError, match="nothing was deleted"):
        maintenance_commands.purge_now(uid="uid-of-old", **OPTIONS)
    maintenance_commands.purge_now(uid="uid-of-old", yes=True, **OPTIONS)
    assert cluster.patches == [("main", {annotations.PURGE: "uid-of-old"})]


def test_resume_ends_the_pause(cluster, capsys):
    maintenance_commands.resume(resource="outfeed/hub", **OPTIONS)
    assert cluster.patches == [("hub", {annotations.PAUSED: None})]
    assert capsys.readouterr().out == "Resumed Outfeed/hub.\n"
