"""Programs, scripts and manifests written for a released version keep working."""

import re
import subprocess
from functools import cache

import pytest

from compat.fixtures import RELEASES, by_tier
from compat.surface import breaks, cli_surface, crd_surface, python_surface
from support.common.environment import CHECKOUT, FOREBAY
from support.common.yaml_text import load_yaml


@cache
def lines_of(surface):
    return list(surface())


def current_crds():
    paths = (CHECKOUT / "charts" / "forebay" / "files" / "crds").glob("*.yaml")
    return crd_surface([load_yaml(path.read_text()) for path in paths])


@pytest.mark.parametrize(("name", "current"), [("python", python_surface), ("cli", cli_surface), ("crd", current_crds)])
@pytest.mark.parametrize("release", RELEASES)
def test_released_python_cli_and_crd_apis_have_no_breaking_change(release, name, current):
    released = (RELEASES[release] / f"{name}.txt").read_text().splitlines()
    assert released
    assert breaks(released, lines_of(current)) == []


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
    recorded = {line.split()[0] for line in python_surface(internal=False)}
    assert "forebay.client.router:Thread.reply" in recorded
    assert "forebay.client.router:Thread.begin_turn" not in recorded


def test_recording_imports_no_module_that_an_older_release_may_lack():
    assert not re.findall(r"(?m)^(?:from|import) forebay.*", (CHECKOUT / "tests/compat/surface.py").read_text())


@pytest.mark.parametrize("release", by_tier(RELEASES))
def test_the_protos_have_no_breaking_change(release):
    released = RELEASES[release] / "protos.binpb"
    command = [FOREBAY.with_name("buf"), "breaking", CHECKOUT / "protos", "--against", released]
    result = subprocess.run(command, capture_output=True, text=True, check=False)
    assert result.returncode == 0, result.stdout + result.stderr
