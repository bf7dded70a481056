"""The changes that `kubectl forebay purge-now` and `resume` make. The cluster is a fake."""

import json
from unittest.mock import Mock

import pytest

from forebay.api import annotations
from forebay.cli.errors import CliError, IncompleteError, InputError
from forebay.cli.kubectl import maintenance, maintenance_commands, options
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
    assert capsys.readouterr().out == "Resumed the reconciliation of Outfeed/hub.\n"


def cluster_with(monkeypatch, kind, *, is_annotated, is_paused, replicas=0):
    """Return a fake kubectl with one resource, whose status no operator updates."""
    monkeypatch.setattr(maintenance, "NOTICE_SECONDS", -1)
    metadata = {"name": "one", "namespace": "news", "generation": 1}
    metadata["annotations"] = {annotations.PAUSED: "true"} if is_annotated else {}
    body = {"kind": kind, "metadata": metadata, "spec": {"pause": is_paused}}
    listed = {PLURALS[kind]: [body], "statefulsets.apps": [{"spec": {"replicas": replicas}}]}
    return Mock(items=lambda plural, *_: listed[plural], get=lambda *_: body)


def patched(kubectl):
    """Return the top-level field of each patch."""
    return [next(iter(json.loads(call.args[5].removeprefix("--patch=")))) for call in kubectl.run.call_args_list]


def test_pause_that_is_not_confirmed_says_so(monkeypatch, capsys):
    kubectl = cluster_with(monkeypatch, "StoreQueue", is_annotated=False, is_paused=False)
    maintenance.pause(kubectl, "storequeue/one")
    assert patched(kubectl) == ["spec"]
    assert "messages may still be delivered" in capsys.readouterr().err


def test_pause_that_the_annotation_blocks_fails(monkeypatch):
    kubectl = cluster_with(monkeypatch, "StoreQueue", is_annotated=True, is_paused=False)
    with pytest.raises(CliError, match="keeps the operator from applying it"):
        maintenance.pause(kubectl, "storequeue/one")


@pytest.mark.parametrize(
    ("kind", "replicas", "fields"),
    [("StoreQueue", 0, ["metadata", "spec"]), ("Shovel", 1, ["metadata", "spec"]), ("Shovel", 0, ["metadata"])],
)
def test_resume_ends_both_pauses_but_only_starts_a_stopped_shovel(monkeypatch, kind, replicas, fields):
    kubectl = cluster_with(monkeypatch, kind, is_annotated=True, is_paused=True, replicas=replicas)
    maintenance.resume(kubectl, f"{kind.lower()}/one")
    assert patched(kubectl) == fields


@pytest.mark.parametrize(("status", "reason"), [("Unknown", "Applying"), ("False", "Refused"), ("True", "Applied")])
def test_resume_is_confirmed_only_when_the_service_has_applied_it(monkeypatch, capsys, status, reason):
    kubectl = cluster_with(monkeypatch, "StoreQueue", is_annotated=False, is_paused=True)
    ready = {"type": "Ready", "status": status, "reason": reason, "message": ""}
    kubectl.get()["status"] = {"observedGeneration": 1, "conditions": [ready]}
    maintenance.resume(kubectl, "storequeue/one")
    assert ("not paused any more" in capsys.readouterr().out) == (status == "True")
