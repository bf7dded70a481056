"""A reload from invalid files applies their access rules, and nothing else."""

import json

import pytest

from forebay.api import read_files
from forebay.cli.hosting.revocations import StatedRules
from forebay.cli.manifests.documents import build_document

NETWORKS = ["10.0.0.0/8", "192.0.2.0/24"]


def manifest(kind, name, **spec):
    return {"apiVersion": "forebay.dev/v1alpha1", "kind": kind, "metadata": {"name": name}, "spec": spec}


def outfeed(**spec):
    return [manifest("Outfeed", "main", spillRef={"name": "s"}, **spec), manifest("Spill", "s", url="redis://redis")]


def store(password, *users):
    secret = {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "login"}, "stringData": {"key": password}}
    spec = {"storeRef": {"name": "main"}, "passwordFrom": {"secretRef": {"name": "login", "key": "key"}}}
    return [manifest("Store", "main"), secret, *(manifest("StoreUser", name, **spec) for name in users)]


@pytest.fixture
def reload(tmp_path):
    """Return the documents before and after a reload."""

    def reload(before, after, other_file=""):
        file = tmp_path / "main.yaml"
        file.write_text("\n---\n".join(map(json.dumps, before)))
        document = build_document(read_files([tmp_path]), 1)
        file.write_text("\n---\n".join(map(json.dumps, after)))
        (tmp_path / "other.yaml").write_text(other_file)
        service = (before[0]["kind"], "default", "main")
        return document, StatedRules([tmp_path]).applied_to(document, service, ["names"])

    return reload


@pytest.mark.parametrize(
    ("spec", "allowed"),
    [
        ({"listeners": {"nntp": {"allow": NETWORKS[:1]}}}, NETWORKS[:1]),
        ({"listeners": {"nntp": {"allowed": NETWORKS[:1]}}}, NETWORKS),
        ({"listeners": {"nttp": {}}}, NETWORKS),
        ({"listener": {}}, NETWORKS),
        ({"listeners": {"nntp": {"allow": NETWORKS[0]}}}, NETWORKS[:1]),
        ({"listeners": {"nntp": {"allow": ["0.0.0.0/0"], "user": []}}}, NETWORKS),
        ({"listeners": {"nntp": {"allow": ["10.1.0.0/16", "::/0"]}}}, ["10.1.0.0/16"]),
        ({}, None),
    ],
)
def test_invalid_outfeed_restricts_or_removes_its_listener_but_never_opens_it(reload, spec, allowed):
    _, after = reload(outfeed(listeners={"nntp": {"allow": NETWORKS}}), outfeed(articles="wrong", **spec))
    listener = after.manifests[0]["spec"]["listeners"].get("nntp")
    assert (listener and listener["allow"]) == allowed


def test_other_changes_are_not_applied(reload):
    listeners = {"nntp": {"allow": NETWORKS}}
    before, after = reload(outfeed(listeners=listeners), outfeed(listeners=listeners, pathIdentity="hub"), "{")
    assert after == before


@pytest.mark.parametrize(("rule", "names"), [({"names": ["a"]}, ["a"]), ({"nmes": ["a"]}, ["a", "b"])])
def test_rules_apply_only_if_they_are_valid(reload, rule, names):
    _, after = reload(
        [manifest("Router", "main", names=[{"principal": "*", "names": ["a", "b"]}])],
        [manifest("Router", "main", names=[{"principal": "*", **rule}], maxThreads="wrong")],
    )
    assert after.manifests[0]["spec"]["names"][0]["names"] == names


@pytest.mark.parametrize(("other_file", "users"), [(json.dumps(manifest("StoreQueue", "q")), ["a"]), ("{", ["a", "b"])])
def test_user_is_removed_unless_it_may_be_in_an_unreadable_file(reload, other_file, users):
    _, after = reload(store("old", "a", "b"), store("new", "a"), other_file)
    assert [each["metadata"]["name"] for each in after.manifests[1:]] == users
    assert after.secrets["default/login"]["key"].reveal() == "new"


def test_outdated_copy_does_not_undo_a_revocation(reload):
    before, after = reload(store("new", "a"), store("old", "a") + store("new", "a") + store("old", "a"))
    assert after == before


def test_syntax_error_in_another_document_does_not_delay_a_revocation(reload):
    changed = json.dumps(outfeed(listeners={"nntp": {"allow": NETWORKS[:1]}})[0])
    _, after = reload(outfeed(listeners={"nntp": {"allow": NETWORKS}}), [], f"{{\n---\n{changed}\n---\n[")
    assert after.manifests[0]["spec"]["listeners"]["nntp"]["allow"] == NETWORKS[:1]
