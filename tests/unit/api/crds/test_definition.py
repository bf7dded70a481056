"""The CRDs of all kinds, and the files generated from them."""

import re
import subprocess
import sys
from pathlib import Path

import pytest

from forebay.api.crds import definition
from forebay.api.kinds import RESOURCE_KINDS
from forebay.api.v1alpha1 import KINDS
from support.common.yaml_text import load_yaml

pytestmark = pytest.mark.slow

CHART = Path(__file__).parents[4] / "charts" / "forebay"
FILES = CHART / "files" / "crds"
MAX_FILE_BYTES = 200_000
CRDS = [pytest.param(definition(kind), id=name) for name, kind in KINDS.items()]


def version(crd):
    [only] = crd["spec"]["versions"]
    return only


def schemas(value, path=""):
    """Yield a schema and all nested schemas, with their paths."""
    yield path, value
    for name, field in value.get("properties", {}).items():
        yield from schemas(field, f"{path}.{name}")
    for keyword in ("items", "additionalProperties"):
        if keyword in value:
            yield from schemas(value[keyword], f"{path}[]")


def own_schemas(crd):
    """Return the schemas in spec and status."""
    fields = version(crd)["schema"]["openAPIV3Schema"]["properties"]
    return [pair for part in ("spec", "status") for pair in schemas(fields[part], part)]


def test_generated_crd_files_are_up_to_date():
    command = [sys.executable, CHART / "generate_crds.py", "--check"]
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    assert (done.returncode, done.stderr) == (0, "")


@pytest.mark.parametrize("crd", CRDS)
def test_crd_file_matches_its_model_and_is_within_the_size_limit(crd):
    file = FILES / f"{crd['metadata']['name']}.yaml"
    assert file.stat().st_size < MAX_FILE_BYTES
    found = load_yaml(file.read_text())
    del found["metadata"]["labels"], found["metadata"]["annotations"]  # added for the chart
    assert found == crd


@pytest.mark.parametrize("crd", CRDS)
def test_every_crd_schema_is_structural(crd):
    for path, schema in own_schemas(crd):
        assert not {"$ref", "title", "const"} & schema.keys(), path
        assert not {"additionalProperties", "properties"} <= schema.keys(), path
        assert schema.keys() & {"type", "x-kubernetes-int-or-string", "x-kubernetes-preserve-unknown-fields"}, path


@pytest.mark.parametrize("crd", CRDS)
def test_every_crd_string_and_array_has_a_size_limit(crd):
    """Kubernetes estimates the cost of validation rules from these limits."""
    for path, schema in own_schemas(crd):
        if schema.get("type") == "string":
            assert schema.keys() & {"maxLength", "enum"}, path
        if schema.get("type") == "array":
            assert schema.keys() >= {"maxItems", "x-kubernetes-list-type"}, path


@pytest.mark.parametrize("crd", CRDS)
def test_every_crd_field_has_a_description(crd):
    assert [path for path, schema in own_schemas(crd) if "description" not in schema and path[-1] != "]"] == []


@pytest.mark.parametrize("crd", CRDS)
def test_crd_requires_spec_and_has_a_status_subresource(crd):
    assert version(crd)["schema"]["openAPIV3Schema"]["required"] == ["spec"]
    assert version(crd)["subresources"] == {"status": {}}


@pytest.mark.parametrize("crd", CRDS)
def test_every_printer_column_shows_an_existing_field_or_the_age(crd):
    sections = version(crd)["schema"]["openAPIV3Schema"]["properties"]
    columns = version(crd)["additionalPrinterColumns"]
    assert [column["name"] for column in columns[:2]] == ["Ready", "Reason"]
    stat_paths = (re.split(r"[.\[]", column["jsonPath"])[1:3] for column in columns if column["name"] != "Age")
    assert len({column["name"] for column in columns}) == len(columns)
    assert all(field in sections[section]["properties"] for section, field in stat_paths)
    shown = [column["jsonPath"] for column in columns[2:] if not column.get("priority")]
    age = shown.index(".metadata.creationTimestamp")
    assert age in (1, 2)
    if reference := RESOURCE_KINDS[crd["spec"]["names"]["kind"]].parent_field:
        assert f".spec.{reference}.name" in shown


@pytest.mark.parametrize(
    ("kind", "short", "selectable"),
    [
        ("Spill", "spl", None),
        ("Outfeed", "of", ".spec.spillRef.name"),
        ("Peerfeed", "pf", ".spec.outfeedRef.name"),
        ("Store", "st", None),
        ("StoreQueue", "sq", ".spec.storeRef.name"),
        ("Announcer", "an", ".spec.spillRef.name"),
        ("Forwarder", "fw", ".spec.announcerRef.name"),
        ("Router", "rt", ".spec.spillRef.name"),
        ("RouterLink", "rl", ".spec.routerRef.name"),
        ("ConduitNode", "cn", ".spec.spillRef.name"),
        ("Shovel", "shv", None),
        ("Compaction", "cpt", ".spec.targetRef.name"),
    ],
)
def test_crd_has_the_expected_short_name_plural_and_selectable_fields(kind, short, selectable):
    crd = definition(KINDS[kind])
    names = crd["spec"]["names"]
    assert (names["shortNames"], names["categories"], names["plural"]) == ([short], ["forebay"], f"{kind.lower()}s")
    assert version(crd).get("selectableFields") == ([{"jsonPath": selectable}] if selectable else None)


@pytest.mark.parametrize(
    ("kind", "max_length"),
    [
        ("Spill", 40),
        ("Outfeed", 40),
        ("Peerfeed", 253),
        ("Store", 40),
        ("StoreQueue", 253),
        ("Announcer", 40),
        ("Forwarder", 253),
        ("Router", 40),
        ("RouterLink", 253),
        ("ConduitNode", 40),
        ("Shovel", 40),
        ("Compaction", 40),
    ],
)
def test_crd_name_rule_states_the_maximum_length(kind, max_length):
    rule, *_ = version(definition(KINDS[kind]))["schema"]["openAPIV3Schema"]["x-kubernetes-validations"]
    assert rule["fieldPath"] == ".metadata.name"
    assert rule["message"].endswith(f"at most {max_length} characters")


def test_resource_that_no_operator_has_seen_has_an_outdated_status():
    crd = definition(KINDS["StoreQueue"])
    assert version(crd)["schema"]["openAPIV3Schema"]["properties"]["status"]["default"] == {"observedGeneration": 0}


@pytest.mark.parametrize(("kind", "check"), [("Store", "^[^0-9]"), ("StoreQueue", ".forebay-team")])
def test_name_restriction_exempts_existing_resources(kind, check):
    _, rule, *_ = version(definition(KINDS[kind]))["schema"]["openAPIV3Schema"]["x-kubernetes-validations"]
    assert rule["optionalOldSelf"]
    assert check in rule["rule"].partition("oldSelf.hasValue() || ")[2]
