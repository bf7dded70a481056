"""The temporary services get the resources that `forebay validate` finds in the same files."""

import json
import subprocess
import sys

import pytest

from forebay.api import ManifestError, read_files
from forebay.testing import StartError
from forebay.testing.manifest_io import format_manifests, read_manifests
from forebay.testing.manifests import provide_spills, resource

STORE = "apiVersion: forebay.dev/v1alpha1\nkind: Store\nmetadata: {name: shop}\nspec: {}\n"
QUEUE = """apiVersion: forebay.dev/v1alpha1
kind: StoreQueue
metadata:
  name: jobs
spec:
  storeRef: {name: shop}
"""
JSON_QUEUE = json.dumps(resource("StoreQueue", "jobs", {"storeRef": {"name": "shop"}}))
BAD_SECRET = json.dumps({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "a"}, "data": {"key": "?"}})


def with_note(note):
    return QUEUE.replace("  name: jobs\n", f"  name: jobs\n  annotations:\n    note: {note}\n")


VALID = {
    "upper-case suffix": {"queue.YAML": QUEUE},
    "UTF-16": {"queue.yaml": QUEUE.replace("\n", "\r\n").encode("utf-16")},
    "macOS metadata": {"queue.yaml": QUEUE, "._queue.yaml": b"\0\5\x16\7"},
    "unrelated JSON": {"queue.yaml": QUEUE, "package.json": '{"name": "shop"}'},
    "JSON copy": {"queue.yaml": QUEUE, "queue.json": JSON_QUEUE},
    "malformed Secret in JSON": {"queue.json": JSON_QUEUE, "secret.json": BAD_SECRET},
    "kustomization": {
        "kustomization.yaml": "{resources: [store.yaml, listed.yaml], namespace: outer}",
        "listed.yaml": QUEUE.replace("  name: jobs\n", "  name: jobs\n  namespace: inner\n"),
        "unlisted.yaml": "[",
    },
    "typed list": {"all.yaml": f'{{"kind": "StoreQueueList", "items": [{JSON_QUEUE}]}}'},
    "Helm's values": {"queue.yaml": f"{QUEUE}  deliveryLimit: 1e+02\n  alwaysPersistent: y\n  ackTimeout:\n"},
    **{
        f"note {note}": {"queue.yaml": with_note(note)}
        for note in ("\U0001f680", '"\\N\\x7f"', "22:30", "2020-01-01", "!!str 7", "a, b", "y", '"null"')
    },
}


def write(directory, files):
    directory.mkdir()
    for name, content in {"store.yaml": STORE, **files}.items():
        (directory / name).write_bytes(content if isinstance(content, bytes) else content.encode())
    return directory


def as_served(manifest, tmp_path):
    """Return the resources that `forebay up` reads from the fixture's file."""
    (tmp_path / "served.yaml").write_text(format_manifests(read_manifests([manifest])), "ascii")
    return read_files([tmp_path / "served.yaml"]).resources


@pytest.mark.quick("kustomization", "Helm's values", "note 2020-01-01")
@pytest.mark.parametrize("files", VALID.values(), ids=list(VALID))
def test_valid_directory_gives_the_resources_of_validate(tmp_path, files):
    directory = write(tmp_path / "deploy", files)
    expected = read_files([directory]).resources
    assert len(expected) == 2
    assert as_served(directory, tmp_path) == expected


@pytest.mark.parametrize("text", [QUEUE + STORE, QUEUE + "spec: {}\n", QUEUE + "  deliveryLimit: !limit 3\n"])
def test_file_that_validate_cannot_parse_is_refused_with_its_message(tmp_path, text):
    directory = write(tmp_path / "deploy", {"queue.yaml": text})
    with pytest.raises(ManifestError) as expected:
        read_files([directory])
    with pytest.raises(StartError) as refusal:
        read_manifests([directory])
    assert str(refusal.value) == f"cannot read the manifest {expected.value}"


def test_quoted_number_stays_invalid(tmp_path):
    directory = write(tmp_path / "deploy", {"queue.yaml": f'{QUEUE}  deliveryLimit: "1e+02"\n'})
    with pytest.raises(ManifestError, match="deliveryLimit"):
        as_served(directory, tmp_path)


@pytest.mark.parametrize(("case", "name"), [("JSON copy", "StoreQueue/jobs"), ("malformed Secret in JSON", "Secret/a")])
def test_skipped_resource_is_logged(tmp_path, caplog, case, name):
    read_manifests([write(tmp_path / "deploy", VALID[case])])
    assert f"{name} is skipped" in caplog.text


def test_mapping_may_be_a_list_with_any_character(tmp_path):
    store = resource("Store", "shop", {})
    store["metadata"]["annotations"] = {"note": "\U0001f680"}
    [served] = as_served({"kind": "List", "items": [store]}, tmp_path)
    assert served.metadata.annotations == {"note": "\U0001f680"}


def test_spill_with_unset_fields_becomes_the_embedded_one_of_its_service():
    spill = resource("Spill", "shared", {"url": "redis://redis", "managed": None})
    spill["metadata"]["namespace"] = None
    resources = [spill, resource("Router", "shop", {"spillRef": {"name": "shared"}})]
    provide_spills(resources)
    assert (len(resources), spill["spec"]) == (2, {"managed": {"memory": "256MiB"}})


def test_missing_spill_is_added_in_the_namespace_of_its_service():
    resources = [resource("Router", "shop", {"spillRef": {"name": "shared"}})]
    resources[0]["metadata"]["namespace"] = "sales"
    provide_spills(resources)
    assert resources[1]["metadata"] == {"name": "shared", "namespace": "sales"}


def test_json_needs_no_pyyaml(tmp_path, monkeypatch):
    monkeypatch.setitem(sys.modules, "yaml", None)
    (tmp_path / "queue.json").write_text(JSON_QUEUE, "utf-8-sig")
    assert read_manifests([tmp_path, tmp_path / "queue.json"]) == [json.loads(JSON_QUEUE)] * 2
    with pytest.raises(StartError, match="cannot read the manifest"):
        read_manifests([tmp_path / "absent.json"])


@pytest.mark.slow
def test_reader_needs_no_models(tmp_path):
    secrets = {"malformed.json": BAD_SECRET, "secret.json": BAD_SECRET.replace("?", "").replace('"a"', '"b"')}
    directory = write(tmp_path / "deploy", VALID["Helm's values"] | secrets)
    program = """
import sys
sys.modules["pydantic"] = None
from forebay.testing.manifest_io import read_manifests
print(*(resource["kind"] for resource in read_manifests(sys.argv[1:])))
"""
    result = subprocess.run([sys.executable, "-c", program, directory], capture_output=True, text=True)
    assert result.stdout == "StoreQueue Store Secret\n"
    assert result.stderr.splitlines() == list(read_files([directory]).warnings)


def test_items_of_a_list_are_formatted_like_other_values():
    item = "\U0001f600"  # JSON would write two surrogates, which YAML does not join.
    alone = format_manifests([{"a": item}]).removeprefix('{"a": ').removesuffix("}")
    assert format_manifests([{"a": [item]}]) == f'{{"a": [{alone}]}}'


def test_mapping_of_the_kind_list_gives_its_items():
    queue = json.loads(JSON_QUEUE)
    assert read_manifests([{"apiVersion": "v1", "kind": "List", "items": [queue]}]) == [queue]


def test_spill_of_another_api_group_is_left_alone():
    foreign = resource("Spill", "shared", {"url": "redis://redis"}) | {"apiVersion": "example.org/v1"}
    provide_spills([foreign])
    assert foreign["spec"] == {"url": "redis://redis"}
