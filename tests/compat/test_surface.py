"""Programs, scripts and manifests written for a released version keep working."""

import re
import subprocess

import pytest

from compat.fixtures import RELEASED_DATA, RELEASES, by_tier
from compat.released_names import add_names, read_names
from compat.surface import (
    PACKAGES,
    UNDOCUMENTED,
    breaks,
    cli_surface,
    crd_surface,
    documented_python_surface,
    package_of,
    python_surface,
)
from support.common.environment import CHECKOUT, FOREBAY
from support.common.yaml_text import load_yaml


def current_crds():
    paths = (CHECKOUT / "charts" / "forebay" / "files" / "crds").glob("*.yaml")
    return crd_surface([load_yaml(path.read_text()) for path in paths])


@pytest.mark.parametrize(("name", "current"), [("python", python_surface), ("cli", cli_surface), ("crd", current_crds)])
def test_released_python_cli_and_crd_apis_have_no_breaking_change(name, current):
    first_releases = read_names(RELEASED_DATA / f"{name}.txt")
    assert first_releases
    assert set(first_releases.values()) <= set(RELEASES)
    current_lines = list(current())
    found = []
    for release in RELEASES:
        released = [line for line, first in first_releases.items() if first == release]
        found += [f"{problem} (released in {release})" for problem in breaks(released, current_lines)]
    assert found == []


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


def test_recording_omits_the_members_that_are_marked_as_internal():
    recorded = {line.split()[0] for line in documented_python_surface()}
    assert "forebay.client.router:Thread.reply" in recorded
    assert "forebay.client.router:Thread.begin_turn" not in recorded


def test_recording_omits_the_packages_that_the_manual_does_not_document():
    pages = [page for page in (CHECKOUT / "docs").rglob("*.md") if page.parent.name != "contributing"]
    manual = "\n".join(page.read_text() for page in pages)
    imported = set(re.findall(r"from (forebay[\w.]*) import", manual))
    recorded = {package_of(line) for line in documented_python_surface()}
    assert imported & set(UNDOCUMENTED) == set()
    assert set(PACKAGES) - recorded == set(UNDOCUMENTED)


def test_recording_keeps_the_first_release_of_each_signature(tmp_path):
    file = tmp_path / "python.txt"
    file.write_text("0.1.0 close\n0.1.0 send 0:body\n")
    add_names(file, "0.2.0", ["send 0:body ttl=", "close"])
    assert file.read_text() == "0.1.0 close\n0.1.0 send 0:body\n0.2.0 send 0:body ttl=\n"


def test_recording_imports_no_module_that_an_older_release_may_lack():
    assert not re.findall(r"(?m)^(?:from|import) forebay.*", (CHECKOUT / "tests/compat/surface.py").read_text())


@pytest.mark.parametrize("release", by_tier(RELEASES))
def test_the_protos_have_no_breaking_change(release):
    released = RELEASES[release] / "protos.binpb"
    command = [FOREBAY.with_name("buf"), "breaking", CHECKOUT / "protos", "--against", released]
    result = subprocess.run(command, capture_output=True, text=True, check=False)
    assert result.returncode == 0, result.stdout + result.stderr
