"""The code behaves as each release since 0.5.0 did, except where two releases conflict."""

from fnmatch import fnmatchcase
from functools import cache

import pytest
from google.protobuf.descriptor_pb2 import FileDescriptorSet

from compat.behavior.columns import proposed_columns
from compat.behavior.conflicts import CONFLICTS
from compat.behavior.exceptions import exceptions_in
from compat.behavior.idle_streams import NOT_PROBED
from compat.behavior.records import breaks, documented_entries, observers, recorded
from compat.fixtures import RELEASES
from support.common.environment import CHECKOUT
from support.common.prerequisites import missing
from support.common.releases import releases_since
from support.kube.access import program

OBSERVERS = {kind: cache(observe) for kind, observe in observers(CHECKOUT).items()}
MARKS = {"defaults": [pytest.mark.slow], "upgrade-rights": [pytest.mark.slow, pytest.mark.external]}


def matching(names, patterns):
    return {name for name in names if any(fnmatchcase(name, pattern) for pattern in patterns)}


@pytest.mark.parametrize("kind", [pytest.param(kind, marks=MARKS.get(kind, ())) for kind in OBSERVERS])
@pytest.mark.parametrize("release", releases_since("0.5.0"))
def test_behavior_differs_from_a_release_only_in_the_known_conflicts(release, kind):
    if kind == "upgrade-rights" and not program("helm"):
        missing("needs helm")
    released = recorded(release, kind)
    assert released
    found = breaks(kind, released, OBSERVERS[kind]())
    patterns = [name for each in CONFLICTS if (each.release, each.kind) == (release, kind) for name in each.names]
    known = matching(found, patterns)
    assert {name: values for name, values in found.items() if name not in known} == {}
    assert [pattern for pattern in patterns if not matching(found, [pattern])] == [], "these conflicts have ended"


@pytest.mark.parametrize(
    ("kind", "name"),
    [
        ("idle-streams", "StoreService/Publish"),
        ("documented-exceptions", "forebay.client.router:Thread.reply raises ValueError"),
        ("upgrade-rights", "ValidatingAdmissionPolicy"),
        ("raised-exceptions", "Node with a missing listen address"),
        ("columns", "protobuf logs: *.log_records.element.attributes.element.value"),
    ],
)
def test_records_show_what_release_0_6_0_broke(kind, name):
    assert matching(breaks(kind, recorded("0.5.0", kind), recorded("0.6.0", kind)), [name])


def test_recording_omits_undocumented_packages_but_keeps_the_defaults_of_resources():
    kept = {"forebay.api.v1alpha1:StoreSpec.mirrors": "0", "forebay.client:Message.priority": "0", "chart.image": "''"}
    assert documented_entries(kept | {"forebay.spill:SpillSettings.url": "''"}) == kept


def test_message_depth_of_4_gives_the_columns_of_0_5_0():
    assert breaks("columns", recorded("0.5.0", "columns"), proposed_columns(4)) == {}


@pytest.mark.parametrize("conflict", CONFLICTS, ids=lambda each: each.option)
def test_upgrade_pages_name_the_option_for_each_conflict(conflict):
    pages = (CHECKOUT / "docs" / "operations").glob("upgrade*.md")
    assert any(conflict.option in page.read_text() for page in pages)


@pytest.mark.parametrize("release", releases_since("0.5.0"))
def test_every_streaming_rpc_is_probed_or_has_a_reason(release):
    files = FileDescriptorSet.FromString((RELEASES[release] / "protos.binpb").read_bytes()).file
    services = [service for file in files for service in file.service]
    streams = {f"{each.name}/{method.name}" for each in services for method in each.method if method.server_streaming}
    assert streams == {*recorded(release, "idle-streams"), *NOT_PROBED}


@pytest.mark.parametrize(
    ("docstring", "expected"),
    [
        ("Send.\n\nRaises:\n    ValueError: Unlike a\n        KeyError: it is invalid.\n", {"ValueError"}),
        ("Open. Raises `OSError`, `SettingError`. A `KeyError` is logged.", {"OSError", "SettingError"}),
        ("Open. Raises\n`OSError`.", {"OSError"}),
        ("Return the last `KeyError`.", set()),
    ],
)
def test_documented_exceptions_are_found_in_sections_and_sentences(docstring, expected):
    assert exceptions_in(docstring) == expected
