"""Manifests in the forms that Kubernetes users have: lists, kustomizations and files saved on Windows."""

import io
import json
from pathlib import Path

import pytest
import yaml

from forebay.api import ManifestError, read_files
from forebay.api.files import text_file


def spill(name, **metadata):
    metadata = {"name": name, **metadata}
    return {"apiVersion": "forebay.dev/v1alpha1", "kind": "Spill", "metadata": metadata, "spec": {"managed": {}}}


def write(directory, files):
    for name, value in files.items():
        (directory / name).parent.mkdir(parents=True, exist_ok=True)
        (directory / name).write_text(yaml.safe_dump(value, sort_keys=False))
    return directory


def names(path):
    return ["/".join(resource.identity[1:]) for resource in read_files([path]).resources]


def problems(path):
    with pytest.raises(ManifestError) as caught:
        read_files([path])
    return "\n".join(caught.value.problems)


@pytest.mark.parametrize("kind", ["List", "SpillList"])
def test_the_output_of_kubectl_get_is_read(tmp_path, kind):
    served = spill("a", resourceVersion="7", creationTimestamp="2026-01-01T00:00:00Z") | {"status": {"ready": True}}
    write(tmp_path, {"all.yaml": {"apiVersion": "v1", "kind": kind, "items": [served, spill("b")], "metadata": {}}})
    assert names(tmp_path) == ["default/a", "default/b"]


def test_an_error_in_a_list_has_the_line_of_its_field(tmp_path):
    write(tmp_path, {"all.yaml": {"kind": "List", "items": [spill("a"), spill("B")]}})
    assert "all.yaml:12: Spill/B: metadata.name:" in problems(tmp_path)


@pytest.mark.parametrize("file", ["all.yaml", "all.json"])
@pytest.mark.parametrize("kind", ["list", "LIST", "Lists", "Items", "ConfigMapList"])
def test_a_mistyped_list_of_resources_is_an_error(tmp_path, file, kind):
    (tmp_path / file).write_text(json.dumps({"apiVersion": "v1", "kind": kind, "items": [spill("a")]}))
    assert f"kind: '{kind}' has Forebay's resources as items; use List" in problems(tmp_path)


def test_a_list_of_other_objects_is_skipped(tmp_path):
    pods = {"apiVersion": "v1", "kind": "PodList", "items": [{"kind": "Pod"}, {"metadata": {"name": "web"}}]}
    write(tmp_path, {"pods.yaml": pods, "spill.yaml": spill("a")})
    assert len(read_files([tmp_path]).resources) == 1


def test_a_kustomization_selects_the_files_and_the_outermost_namespace_applies(tmp_path):
    files = {
        "base/kustomization.yaml": {"resources": ["a.yaml"], "namespace": "inner"},
        "base/a.yaml": spill("a", namespace="own"),
        "prod/kustomization.yaml": {"resources": ["../base", "b.yaml", "ns.yaml"], "namespace": "prod", "patches": []},
        "prod/b.yaml": spill("b"),
        "prod/ns.yaml": {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "prod"}},
        "prod/unlisted.yaml": spill("c"),
    }
    write(tmp_path, files)
    assert names(tmp_path / "prod") == ["prod/a", "prod/b"]
    assert names(tmp_path / "base/kustomization.yaml") == ["inner/a"]


@pytest.mark.parametrize(
    ("kustomization", "problem"),
    [
        ({"resources": [], "patches": [{"path": "p.yaml"}]}, "2: patches: needs kustomize; run `kubectl kustomize"),
        ({"resources": ["https://example.com/base"]}, "resources[0]: https://example.com/base not found"),
        ({"resources": ["."]}, "resources[0]: . is already included"),
        ({"resources": "a.yaml"}, "resources: is not a list of paths"),
        ({"resources": ["a\0" * 5000]}, "not found"),
        ({"namespace": 7}, "namespace: is not a string"),
        (["a.yaml"], "is not a mapping"),
    ],
)
def test_unsupported_or_invalid_kustomization_is_rejected(tmp_path, kustomization, problem):
    assert problem in problems(write(tmp_path, {"kustomization.yaml": kustomization}))


@pytest.mark.parametrize("kind", ["Spil", ["Spill"], {"a": 1}])
def test_mistyped_kind_is_an_error_instead_of_being_skipped(tmp_path, kind):
    assert "is not a known kind" in problems(write(tmp_path, {"a.yaml": spill("a") | {"kind": kind}}))


@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16"])
def test_manifests_with_a_bom_utf16_or_crlf_are_read(tmp_path, encoding):
    (tmp_path / "A.YAML").write_text(yaml.safe_dump(spill("a")), encoding=encoding, newline="\r\n")
    (tmp_path / "._A.YAML").write_bytes(b"\0\5\x16\7\xff")
    assert names(tmp_path) == ["default/a"]


def test_an_oversized_file_is_refused_without_reading_it_all(tmp_path):
    with (tmp_path / "a.yaml").open("wb") as sparse:
        sparse.truncate(1 << 40)
    assert "a.yaml: exceeds the limit of 4,194,304 bytes" in problems(tmp_path)


def secret(**fields):
    return {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "redis"}, **fields}


EXTERNAL = spill("a") | {"spec": {"urlFrom": {"secretRef": {"name": "redis", "key": "url"}}}}


def write_json(directory, files):
    for name, value in files.items():
        (directory / name).write_text(value if isinstance(value, str) else json.dumps(value, indent="\t"))


@pytest.mark.parametrize(
    "head",
    [
        "apiVersion: cert-manager.io/v1\nkind: Certificate",
        "apiVersion: route.openshift.io/v1\nkind: Route",
        "apiVersion: rabbitmq.com/v1beta1\nkind: Shovel",
        "apiVersion: external-secrets.io/v1\nkind: SecretStore",
        "apiVersion: kustomize.toolkit.fluxcd.io/v1\nkind: Kustomization",
        "apiVersion: v1\nkind: PersistentVolume",
        "kind: Deployment",
    ],
)
def test_objects_of_other_programs_are_skipped_whatever_they_contain(tmp_path, head):
    other = f"{head}\nspec: {{a: 1, a: 2, b: !!binary AA==}}\n"
    (tmp_path / "a.yaml").write_text(f"{other}---\n{json.dumps(spill('a'))}")
    assert names(tmp_path) == ["default/a"]


@pytest.mark.parametrize(
    ("version", "kind"),
    [
        ("forbay.dev/v1alpha1", "Store"),
        ("forebay.io/v1alpha1", "Stor"),
        ("forebay.example.com/v1", "Store"),
        ("Forebay.dev/v1alpha1", "Queue"),
        ("forebay.dev", "Queue"),
        ("v1alpha1", "Store"),
        ("apps/v1", "StoreQeue"),
        ("example.com/v1", "StoreQueue"),
        ("v1", "secret"),
        (None, "Store"),
    ],
)
def test_object_with_a_mistyped_kind_or_version_is_an_error(tmp_path, version, kind):
    write(tmp_path, {"a.yaml": spill("a") | {"apiVersion": version, "kind": kind}})
    assert "apiVersion: " in problems(tmp_path)


def test_an_unreadable_value_matters_only_in_its_own_item_of_a_list(tmp_path):
    items = "kind: List\nitems:\n- {apiVersion: v1, kind: Pod, a: !x 1}\n- {kind: Spill, b: !x 1}"
    (tmp_path / "a.yaml").write_text(items)
    [problem] = problems(tmp_path).splitlines()
    assert problem.startswith(f"{tmp_path}/a.yaml:4: b: has the unsupported tag")


@pytest.mark.parametrize(
    "second", [spill("b"), {"apiVersion": "v1", "kind": "ConfigMap"}, {"apiVersion": "v1", "kind": "List", "items": []}]
)
def test_a_missing_separator_hides_no_resource(tmp_path, second):
    (tmp_path / "a.yaml").write_text(yaml.safe_dump(spill("a")) + yaml.safe_dump(second))
    assert "put --- between two manifests" in problems(tmp_path)


def test_the_last_value_of_a_repeated_field_applies_with_a_warning(tmp_path):
    (tmp_path / "a.yaml").write_text(yaml.safe_dump(secret()) + "stringData: {url: old, url: hunter2}")
    manifests = read_files([tmp_path])
    assert manifests.secrets == {"default/redis": {"url": "hunter2"}}
    [warning] = manifests.warnings
    assert warning.endswith("stringData.url: is a duplicate key, so only its last value applies; remove one occurrence")


def test_json_manifests_of_a_directory_are_read_and_other_json_is_ignored(tmp_path):
    others = {
        "package.json": {"name": "app", "kind": "Store"},
        "tsconfig.json": "{ // a comment",
        "state.json": {"kind": "report", "resources": [spill("nested")]},
        "shop.json": {"apiVersion": "v2", "kind": "Store", "address": "High Street"},
        "template.json": secret(data={"url": "${URL}"}),
    }
    write_json(tmp_path, {"a.json": EXTERNAL, "s.json": secret(stringData={"url": "redis://a"}), **others})
    assert names(tmp_path) == ["default/a"]


@pytest.mark.parametrize(
    "text",
    [json.dumps(spill("a"))[:-1], "// note\n" + json.dumps(spill("a")), json.dumps(spill("a") | {"kind": "Spil"})],
)
def test_a_damaged_json_manifest_is_an_error(tmp_path, text):
    write_json(write(tmp_path, {"b.yaml": spill("b")}), {"a.json": text})
    assert "a.json:" in problems(tmp_path)
    assert "YAML" not in problems(tmp_path)


def test_yaml_wins_over_its_json_export_with_a_warning(tmp_path):
    write_json(write(tmp_path, {"b.yaml": spill("a")}), {"a.json": spill("a", namespace="shop")})
    assert names(tmp_path) == ["default/a"]
    [warning] = read_files([tmp_path]).warnings
    assert f"a.json:1: Spill/a is skipped: {tmp_path}/b.yaml:1 has it too" in warning


def json_list(*items):
    return json.dumps({"apiVersion": "v1", "kind": "List", "items": items})


BACKUP = json_list(spill("a", resourceVersion="7"), spill("deleted", resourceVersion="8"))


@pytest.mark.parametrize("text", [BACKUP, BACKUP + " " * 4 * 1024**2], ids=["small", "large"])
def test_backups_beside_yaml_files_change_nothing(tmp_path, text):
    write_json(write(tmp_path, {"a.yaml": spill("a")}), {"monday.json": text, "tuesday.json": text})
    assert names(tmp_path) == ["default/a"]
    assert "is skipped" in read_files([tmp_path]).warnings[-1]


def test_oversized_export_without_other_manifests_is_an_error(tmp_path):
    write_json(tmp_path, {"export.json": BACKUP + " " * 4 * 1024**2})
    assert "export.json: " in problems(tmp_path)


@pytest.mark.parametrize("text", [json_list(spill("a"), spill("b")), json_list(spill("b", resourceVersion="7"))])
def test_json_that_is_no_backup_adds_its_resources(tmp_path, text):
    write_json(write(tmp_path, {"a.yaml": spill("a")}), {"b.json": text})
    assert names(tmp_path) == ["default/a", "default/b"]


def test_a_json_manifest_in_unmarked_utf16_is_an_error(tmp_path):
    write(tmp_path, {"a.yaml": spill("a")})
    (tmp_path / "b.json").write_text(json.dumps(spill("b")), encoding="utf-16-le")
    assert "b.json:1: is not UTF-8 text" in problems(tmp_path)


def test_a_json_file_that_is_named_beside_its_directory_is_read_once(tmp_path):
    write_json(tmp_path, {"a.json": spill("a")})
    manifests = read_files([tmp_path, tmp_path / "a.json"])
    assert (len(manifests.resources), manifests.warnings) == (1, ())


def test_standard_input_is_kept_for_a_reload(monkeypatch, request):
    request.addfinalizer(text_file._standard_input.cache_clear)
    monkeypatch.setattr("sys.stdin", io.TextIOWrapper(io.BytesIO(json.dumps(spill("a")).encode("utf-16"))))
    assert names(Path("-")) == names(Path("-")) == ["default/a"]


@pytest.mark.parametrize(
    ("secrets", "problem"),
    [
        ([secret(data={"url": "/w=="})], "Secret/redis: data.url is not UTF-8 text; save it as UTF-8"),
        ([secret(stringData={"url": "redis://a"})] * 2, "Secret/redis: is a duplicate"),
    ],
)
def test_a_binary_or_repeated_secret_is_an_error_only_if_it_is_needed(tmp_path, secrets, problem):
    write(tmp_path, {f"{number}.yaml": each for number, each in enumerate(secrets)})
    assert names(tmp_path) == []
    assert problem in problems(write(tmp_path, {"a.yaml": EXTERNAL}))


@pytest.mark.parametrize("name", ["1e3", "y", "089"])
def test_a_valid_string_stays_one_although_kubectl_reads_another_type(tmp_path, name):
    (tmp_path / "a.yaml").write_text(yaml.safe_dump(spill("NAME", labels=None)).replace("NAME", name))
    assert names(tmp_path) == [f"default/{name}"]


def test_an_octal_number_gets_a_warning(tmp_path):
    (tmp_path / "a.yaml").write_text(yaml.safe_dump(spill("a", generation="NUMBER")).replace("NUMBER", "010"))
    [warning] = read_files([tmp_path]).warnings
    assert "metadata.generation: has a leading zero, so YAML reads it as octal; remove the zero" in warning
