"""Programs and scripts that follow the manual of the last release keep working, and stored resources stay valid."""

import json
import re
import subprocess
from pathlib import Path

import pytest

from compat.fixtures import RELEASED_DATA, RELEASES
from compat.released_names import add_names, read_names
from compat.surface import breaks, cli_surface, crd_surface, documented_python_surface, python_lines
from support.common.environment import CHECKOUT, FOREBAY
from support.common.yaml_text import load_yaml

WITHDRAWN = {
    "python.txt": [],
    "cli.txt": ["forebay/spark/replay --address", "forebay_spark/replay --address"],
    "protos.binpb": [
        "DeclarePublisherResponse.reads_more",
        "FollowBegin.records_losses",
        "FollowResponse.accepts_moves",
        "FollowResponse.accepts_pieces",
        "FollowResponse.applies_keys_and_windows",
        "GetStatusResponse.accepts_parts",
        "Hello.confirms_stop",
        "LinkHello.fragments",
        "LinkHello.late_obituaries",
        "Parcel.partial_receipts",
    ],
}
"""The pinned names, options and fields that the next release removes. Empty the lists when that release is recorded."""
DELETED_FIELD = re.compile(r'Previously present field "\d+" with name "(\w+)" on message "(\w+)" was deleted\.')


def pinned(name):
    lines = (RELEASED_DATA / name).read_text().splitlines()
    assert lines
    return lines


@pytest.mark.slow
def test_documented_python_names_of_the_last_release_keep_working():
    released = pinned("python.txt")
    current = list(python_lines(line.split()[0] for line in released))
    assert breaks(released, current) == [f"{name} is missing" for name in WITHDRAWN["python.txt"]]


def test_changelog_names_what_is_withdrawn():
    next_release = (CHECKOUT / "CHANGELOG.md").read_text().split("\n## ")[1]
    names = [re.split(r"[ .]", entry)[-1] for entries in WITHDRAWN.values() for entry in entries]
    assert [name for name in names if f"`{name}`" not in next_release] == []


@pytest.mark.slow
def test_documented_commands_of_the_last_release_keep_working():
    withdrawn = [f"{command} lacks {option}=" for command, option in map(str.split, WITHDRAWN["cli.txt"])]
    assert breaks(pinned("cli.txt"), list(cli_surface())) == withdrawn


@pytest.mark.slow
def test_crds_keep_the_fields_of_every_release():
    first_releases = read_names(RELEASED_DATA / "crd.txt")
    assert first_releases
    assert set(first_releases.values()) <= set(RELEASES)
    paths = (CHECKOUT / "charts" / "forebay" / "files" / "crds").glob("*.yaml")
    current = list(crd_surface([load_yaml(path.read_text()) for path in paths]))
    assert breaks(list(first_releases), current) == []


@pytest.mark.parametrize(
    ("current", "expected"),
    [
        ("send 0:body= ttl= priority=", []),
        ("post 0:body ttl=", ["send is missing"]),
        ("send 0:body", ["send lacks ttl="]),
        ("send 0:body ttl= key", ["send requires key"]),
        ("send 0:body ttl", ["send lacks ttl=", "send requires ttl"]),
        ("send 0:key= 1:body= ttl=", ["send lacks 0:body"]),
    ],
)
def test_compatibility_check_allows_only_optional_additions(current, expected):
    assert breaks(["send 0:body ttl="], [current]) == expected


@pytest.fixture(scope="module")
def documented():
    return {line.split()[0] for line in documented_python_surface(CHECKOUT)}


@pytest.mark.slow
def test_recording_has_methods_and_attributes_but_no_internal_members(documented):
    members = {name.partition(":Thread.")[2] for name in documented}
    assert {"reply", "address", "ending"} <= members
    assert not {"begin_turn", "gate", "settlements", "turn", "discards_unawaited_replies"} & members


def test_recording_has_every_name_that_a_user_page_imports(documented):
    pages = [page for page in (CHECKOUT / "docs").rglob("*.md") if page.parent.name != "contributing"]
    imports = re.findall(r"from (forebay(?!\.pb)[\w.]*) import (\w+(?:, \w+)*)", "\n".join(map(Path.read_text, pages)))
    imported = {f"{module}:{name}" for module, names in imports for name in names.split(", ")}
    assert imported
    assert imported - documented == set()


def test_recording_keeps_the_first_release_of_each_signature(tmp_path):
    file = tmp_path / "python.txt"
    file.write_text("0.1.0 close\n0.1.0 send 0:body\n")
    add_names(file, "0.2.0", ["send 0:body ttl=", "close"])
    assert file.read_text() == "0.1.0 close\n0.1.0 send 0:body\n0.2.0 send 0:body ttl=\n"


def test_the_protos_have_no_breaking_change():
    released = RELEASED_DATA / "protos.binpb"
    command = [FOREBAY.with_name("buf"), "breaking", CHECKOUT / "protos", "--against", released]
    result = subprocess.run([*command, "--error-format=json"], capture_output=True, text=True, check=False)
    problems = [json.loads(line)["message"] for line in result.stdout.splitlines()]
    assert bool(result.returncode) == bool(problems), result.stderr
    assert sorted(DELETED_FIELD.sub(r"\2.\1", problem) for problem in problems) == WITHDRAWN["protos.binpb"]
