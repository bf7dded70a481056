"""Manifests from files and from documents."""

import re
from unittest.mock import Mock

import pytest
import yaml

from forebay.api import ManifestError, read_files, read_objects
from forebay.api.v1alpha1 import Outfeed, Peerfeed, SecretReference, Spill
from unit.api.samples import OUTFEED, PEERFEED, SPILL, changed


def write(path, *manifests):
    path.write_text(yaml.safe_dump_all(manifests))
    return path


def problems(*paths):
    with pytest.raises(ManifestError) as caught:
        read_files(paths)
    return list(caught.value.problems)


def test_yaml_files_in_a_directory_are_read_in_name_order(tmp_path):
    write(tmp_path / "b.yml", PEERFEED)
    write(tmp_path / "a.yaml", SPILL, OUTFEED)
    (tmp_path / "notes.txt").write_text("no manifest")
    manifests = read_files([tmp_path])
    assert [resource.identity for resource in manifests.resources] == [
        ("Spill", "default", "spill"),
        ("Outfeed", "default", "main"),
        ("Peerfeed", "default", "peer-b"),
    ]


def test_manifests_can_be_filtered_by_resource_kind(tmp_path):
    manifests = read_files([write(tmp_path / "a.yaml", SPILL, OUTFEED, PEERFEED)])
    assert [resource.metadata.name for resource in manifests.of(Peerfeed)] == ["peer-b"]
    assert len(manifests.of(Spill)) == len(manifests.of(Outfeed)) == 1


def test_error_names_file_line_resource_field_value_and_remedy(tmp_path):
    file = tmp_path / "x.yaml"
    file.write_text(
        "apiVersion: forebay.dev/v1alpha1\nkind: Peerfeed\nmetadata:\n  name: peer-b\nspec:\n"
        "  outfeedRef: {name: main}\n  hosts: [a]\n  window: 0\n"
    )
    assert problems(write(tmp_path / "a.yaml", SPILL, OUTFEED), file) == [
        f"{file}:8: Peerfeed/peer-b: spec.window: 0 is too small; expected 1 to 10000"
    ]


def test_errors_from_all_manifest_files_are_reported_together(tmp_path):
    write(tmp_path / "a.yaml", SPILL, OUTFEED, changed(changed(PEERFEED, "spec.window", 0), "spec.port", 0))
    write(tmp_path / "b.yaml", changed(SPILL, "metadata.name", "B"))
    (tmp_path / "c.yaml").write_text("a: [")
    (tmp_path / "d.yaml").write_bytes(b"a: \xff")
    missing = tmp_path / "none.yaml"
    fields = [problem.split(": ", 3)[:3] for problem in problems(tmp_path, missing)]
    assert [part for _, *part in fields] == [
        [
            "invalid YAML",
            "did not find expected node content; indent with spaces and quote strings that contain special characters",
        ],
        ["is not UTF-8 text, or has a control character; save it as UTF-8"],
        ["cannot be read", "No such file or directory; check the path and its permissions"],
        ["Peerfeed/peer-b", "spec.port"],
        ["Peerfeed/peer-b", "spec.window"],
        ["Spill/B", "metadata.name"],
    ]


@pytest.mark.parametrize(
    ("manifests", "problem"),
    [
        pytest.param(
            [SPILL, SPILL], "Spill/spill: metadata.name: is a duplicate; remove or rename one resource", id="twice"
        ),
        pytest.param(
            [OUTFEED],
            "Outfeed/main: spec.spillRef.name: Spill spill not found in namespace default; add it to the manifests",
            id="no parent",
        ),
        pytest.param(
            [SPILL, OUTFEED, changed(PEERFEED, "spec.outfeedRef.name", "mains")],
            "Peerfeed/peer-b: spec.outfeedRef.name: Outfeed mains not found in namespace default; did you mean main?",
            id="misspelt parent",
        ),
        pytest.param(
            [SPILL, OUTFEED, changed(changed(PEERFEED, "spec.hosts", None), "spec.target", {"name": "other"})],
            "Peerfeed/peer-b: spec.target.name: Outfeed other not found in namespace default; expected one of main",
            id="no target",
        ),
        pytest.param(
            [SPILL, changed(OUTFEED, "metadata.namespace", "news")],
            "Outfeed/main: spec.spillRef.name: Spill spill not found in namespace news; add it to the manifests",
            id="parent elsewhere",
        ),
        pytest.param(
            [changed(SPILL, "kind", "Spil")],
            "Spil/spill: kind: Spil is not a known kind; did you mean Spill?",
            id="kind",
        ),
        pytest.param(
            [changed(SPILL, "kind", None)], "spill: kind: None is not a known kind; expected one of Spill", id="no kind"
        ),
        pytest.param(
            [changed(SPILL, "apiVersion", "forebay.dev/v1")],
            "Spill/spill: apiVersion: forebay.dev/v1 is not supported; use forebay.dev/v1alpha1",
            id="version",
        ),
        pytest.param(
            [["x"]], "manifest: is not a mapping; a manifest needs apiVersion, kind, metadata and spec", id="list"
        ),
        pytest.param(
            [changed(SPILL, "extra", 1)],
            "Spill/spill: extra: is an unknown field; expected one of apiVersion",
            id="extra",
        ),
    ],
)
def test_duplicate_dangling_or_unrecognized_manifests_are_rejected(tmp_path, manifests, problem):
    [found] = problems(write(tmp_path / "a.yaml", *manifests))
    assert found.split(": ", 1)[1].startswith(problem)


def test_missing_parent_is_reported_along_with_other_validation_errors(tmp_path):
    found = problems(write(tmp_path / "a.yaml", changed(OUTFEED, "spec.listeners.grpc.port", 0)))
    assert ["spec.listeners.grpc.port" in found[0], "spec.spillRef.name" in found[1]] == [True, True]


def test_an_error_of_many_resources_is_worked_out_once_and_counted(tmp_path, monkeypatch):
    suggest = Mock(return_value="did you mean hub?")
    monkeypatch.setattr("forebay.api.manifests.suggestion", suggest)
    spec = PEERFEED["spec"] | {"outfeedRef": {"name": "hbu"}}
    peers = [PEERFEED | {"metadata": PEERFEED["metadata"] | {"name": f"p{n}"}, "spec": spec} for n in range(25)]
    *shown, rest = problems(write(tmp_path / "all.yaml", SPILL, OUTFEED, *peers))
    assert len(shown) == 10
    assert rest.startswith("15 more resources: spec.outfeedRef.name: Outfeed hbu not found")
    suggest.assert_called_once()


def test_child_of_an_invalid_parent_gets_no_error_of_its_own(tmp_path):
    [found] = problems(write(tmp_path / "a.yaml", SPILL, changed(OUTFEED, "spec.storage.size", 1), PEERFEED))
    assert "Outfeed/main" in found


def test_directory_without_manifests_is_an_error(tmp_path):
    assert problems(tmp_path) == [f"{tmp_path}: contains no .yaml, .yml or .json manifests; specify another directory"]


def test_secrets_are_separate_from_resources_and_resolved_by_reference(tmp_path):
    secret = {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "redis"}, "stringData": {"url": "redis://x"}}
    manifests = read_files([write(tmp_path / "a.yaml", secret)])
    assert manifests.resources == ()
    assert manifests.secret("default", SecretReference(name="redis", key="url")) == "redis://x"
    assert "redis://x" not in repr(manifests)


@pytest.mark.parametrize(
    ("name", "key", "problem"),
    [
        ("other", "url", "Secret default/other not found; add it to the manifests"),
        ("redis", "u", "Secret default/redis has no key u; add it"),
    ],
)
def test_missing_secret_or_key_is_reported_at_the_referencing_field(tmp_path, name, key, problem):
    secret = {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "redis"}, "stringData": {"url": "x"}}
    spill = changed(SPILL, "spec", {"urlFrom": {"secretRef": {"name": name, "key": key}}})
    file = write(tmp_path / "a.yaml", secret, spill)
    (found,) = problems(file)
    assert re.fullmatch(rf"{file}:\d+: Spill/spill: spec.urlFrom.secretRef: {problem}", found)


def test_missing_certificate_secret_is_reported_once(tmp_path):
    spec = {"listeners": {"mqtts": {"tls": {"secretRef": {"name": "public"}}}}}
    store = {**SPILL, "kind": "Store", "spec": spec}
    (found,) = problems(write(tmp_path / "a.yaml", store))
    assert found.endswith("mqtts.tls.secretRef: Secret default/public not found; add it to the manifests")


def test_invalid_secret_is_reported_with_its_line(tmp_path):
    file = write(tmp_path / "a.yaml", SPILL, {"apiVersion": "v1", "kind": "Secret", "metadata": {}})
    assert problems(file) == [f"{file}:8: Secret: metadata.name is required; add it"]


def test_unknown_field_of_a_document_is_a_warning():
    manifest = changed(changed(PEERFEED, "spec.newThing", 5), "spec.queue", {"size": 50, "newer": {"a": 1}})
    reading = read_objects([SPILL, OUTFEED, manifest])[2]
    assert reading.violations == []
    assert reading.resource.spec.queue.size == 50
    assert sorted(reading.warnings) == [
        "spec.newThing: is unknown to this version and was ignored",
        "spec.queue.newer: is unknown to this version and was ignored",
    ]


def test_unknown_field_inside_a_list_is_a_warning():
    rules = [{"principal": "a"}, {"principal": "b", "newer": 1}]
    reading = read_objects([SPILL, changed(OUTFEED, "spec.access", rules)])[1]
    assert reading.warnings == ["spec.access[1].newer: is unknown to this version and was ignored"]
    assert [rule.principal for rule in reading.resource.spec.access] == ["a", "b"]


def test_unknown_field_warning_does_not_hide_a_validation_error():
    manifest = changed(changed(PEERFEED, "spec.newThing", 5), "spec.window", 0)
    reading = read_objects([SPILL, OUTFEED, manifest])[2]
    assert [violation.field for violation in reading.violations] == ["spec.window"]
    assert len(reading.warnings) == 1


def test_read_objects_does_not_mutate_its_input():
    manifest = changed(PEERFEED, "spec.newThing", 5)
    read_objects([manifest])
    assert manifest["spec"]["newThing"] == 5


def test_invalid_resource_does_not_prevent_parsing_the_others():
    readings = read_objects([SPILL, OUTFEED, changed(PEERFEED, "spec.window", 0)])
    assert [reading.resource is not None for reading in readings] == [True, True, False]


def test_parse_result_identifies_the_resource_even_if_it_is_invalid():
    metadata = {"name": "p", "namespace": "news", "uid": "u-1", "generation": 7}
    [reading] = read_objects([{**PEERFEED, "metadata": metadata, "spec": {}}])
    about = reading.kind, reading.namespace, reading.name, reading.uid, reading.generation
    assert about == ("Peerfeed", "news", "p", "u-1", 7)


@pytest.mark.parametrize("generation", [-1, 2**63, "7", None])
def test_invalid_generation_is_reported_as_zero(generation):
    [reading] = read_objects([{**SPILL, "metadata": {"name": "a", "generation": generation}}])
    assert reading.generation == 0


@pytest.mark.parametrize("value", [None, 5, [], {}, {"kind": 5, "metadata": [], "spec": []}])
def test_non_manifest_value_yields_violations_instead_of_an_exception(value):
    [reading] = read_objects([value])
    assert reading.violations
    assert reading.resource is None
