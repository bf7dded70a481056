"""Commands that need no service, within this process."""

import json
import subprocess
import sys
from importlib.metadata import version
from pathlib import Path
from unittest.mock import Mock

import pytest
import typer

from forebay.cli.main import app

QUICKSTART = Path(__file__).parents[3] / "examples" / "quickstart"
INVALID_MANIFEST = """\
apiVersion: forebay.dev/v1alpha1
kind: Outfeed
metadata:
  name: hub
spec:
  spillRef: {name: gone}
  listeners: {grpc: {prt: 1}}
"""


@pytest.fixture
def forebay(capsys):
    """Return a function that runs a command and returns its exit status, stdout and stderr."""

    def run(*arguments):
        with pytest.raises(SystemExit) as caught:
            app([*map(str, arguments)])
        printed = capsys.readouterr()
        return caught.value.code or 0, printed.out, printed.err

    return run


@pytest.fixture
def invalid_manifests(tmp_path):
    (tmp_path / "hub.yaml").write_text(INVALID_MANIFEST)
    return tmp_path


def test_version_command_prints_the_package_version(forebay):
    assert forebay("version") == (0, version("forebay") + "\n", "")
    assert json.loads(forebay("version", "--output", "json")[1]) == {"version": version("forebay")}


@pytest.mark.slow
def test_validate_prints_the_number_of_valid_resources(forebay):
    status, out, _ = forebay("validate", "-f", QUICKSTART)
    assert status == 0
    assert "6 resources, no errors" in out


def test_validate_reports_every_error_with_its_location_and_a_suggestion(forebay, invalid_manifests):
    status, _, err = forebay("validate", "-f", invalid_manifests)
    assert status == 1
    assert f"{invalid_manifests}/hub.yaml:6: Outfeed/hub: spec.spillRef.name: Spill gone not found" in err
    assert "hub.yaml:7: Outfeed/hub: spec.listeners.grpc.prt: is an unknown field; did you mean port?" in err


def test_validate_accepts_a_queue_for_the_store_of_another_namespace(forebay, tmp_path):
    head = {"apiVersion": "forebay.dev/v1alpha1", "kind": "StoreQueue", "metadata": {"name": "jobs"}}
    (tmp_path / "team.yaml").write_text(json.dumps(head | {"spec": {"storeRef": {"name": "a", "namespace": "b"}}}))
    assert forebay("validate", "-f", tmp_path)[0] == 0


def test_validate_lists_errors_in_json_output(forebay, invalid_manifests):
    status, out, _ = forebay("validate", "-f", invalid_manifests, "-o", "json")
    found = json.loads(out)
    assert status == 1
    assert (found["valid"], len(found["problems"])) == (False, 2)


def test_validate_lists_resources_in_json_output(forebay):
    found = json.loads(forebay("validate", "-f", QUICKSTART, "-o", "json")[1])
    assert found["valid"]
    assert {"kind": "Outfeed", "namespace": "default", "name": "hub"} in found["resources"]


def test_validate_warns_about_a_listener_on_loopback(forebay, tmp_path):
    listeners = {"http": {"address": "::1"}, "udp": {"address": "127.0.0.1", "enabled": False}}
    head = {"apiVersion": "forebay.dev/v1alpha1", "kind": "Announcer", "metadata": {"name": "lan"}}
    (tmp_path / "lan.yaml").write_text(json.dumps(head | {"spec": {"listeners": listeners}}))
    [warning] = json.loads(forebay("validate", "-f", tmp_path, "-o", "json")[1])["warnings"]
    assert warning.startswith("Announcer/lan: spec.listeners.http.address: ::1 is unreachable from outside a pod")
    status, _, err = forebay("validate", "-f", tmp_path)
    assert (status, err) == (0, f"Warning: {warning}\n")


@pytest.mark.parametrize(
    ("spec", "fields"),
    [
        ({}, []),
        ({"listeners": {"ws": {}}}, []),
        ({"mirrors": 1}, ["spec.minInSyncReplicas"]),
    ],
)
def test_validate_warns_only_about_risky_defaults(forebay, tmp_path, spec, fields):
    head = {"apiVersion": "forebay.dev/v1alpha1", "kind": "Store", "metadata": {"name": "main"}}
    (tmp_path / "store.yaml").write_text(json.dumps(head | {"spec": spec}))
    warnings = json.loads(forebay("validate", "-f", tmp_path, "-o", "json")[1])["warnings"]
    assert [each.split(": ")[1] for each in warnings] == fields


@pytest.mark.parametrize(
    "file", ["announcer/announcer.yaml", "router/routers.yaml", "router/links.yaml", "conduit/nodes.yaml"]
)
def test_example_manifests_contain_no_loopback_address(file):
    assert "127.0.0.1" not in (QUICKSTART.parent / file).read_text()


@pytest.mark.parametrize("command", ["up", "apply"])
def test_up_and_apply_fail_on_invalid_manifests(forebay, invalid_manifests, command):
    status, _, err = forebay(command, "-f", invalid_manifests, "--data", invalid_manifests / "data")
    assert status == 1
    assert "did you mean port?" in err


def test_until_delivered_without_offer_is_a_usage_error(forebay):
    status, _, err = forebay("up", "-f", QUICKSTART, "--until-delivered")
    assert status == 2
    assert "--offer" in err


def test_compact_without_until_delivered_is_a_usage_error(forebay):
    status, _, err = forebay("up", "-f", QUICKSTART, "--compact")
    assert status == 2
    assert "--until-delivered" in err


def test_serve_requires_a_name_when_several_services_match(forebay, tmp_path):
    status, _, err = forebay("serve", "outfeed", "-f", QUICKSTART, "--data", tmp_path)
    assert status == 2
    assert "default/hub, default/east, default/west" in err


def test_invalid_redis_url_is_reported_without_its_password(forebay, tmp_path):
    url = "http://:hidden@localhost"
    status, out, err = forebay("up", "-f", QUICKSTART, "--data", tmp_path, "--redis", url)
    assert status == 1
    assert "unknown scheme" in err
    assert "hidden" not in out + err


@pytest.mark.slow
def test_every_command_has_help_with_an_example(forebay):
    commands = [
        ["up"],
        ["apply"],
        ["validate"],
        ["import"],
        ["channel"],
        ["version"],
        ["serve", "outfeed"],
        ["serve", "store"],
    ]
    commands += [["outfeed", name] for name in ("offer", "peers", "top", "explain", "pause", "resume", "flush")]
    commands += [
        ["outfeed", "dead-letters"],
        ["outfeed", "replay"],
        ["outfeed", "refusals"],
        ["top"],
        ["spill", "purge"],
    ]
    calls = ("publish", "consume", "get", "browse", "purge", "queues", "queue", "status")
    commands += [["store", name] for name in calls]
    for command in commands:
        status, out, _ = forebay(*command, "--help")
        assert status == 0
        assert " ".join(["Example: forebay", *command]) in out.replace("\n", " ")


LIST_HEAVY_IMPORTS = """
import sys
from forebay.cli.main import app
try:
    app(sys.argv[1:])
except SystemExit:
    pass
heavy = "grpc", "redis", "uvloop", "aiohttp", "forebay.runtime.monitoring.logs", "forebay.api.v1alpha1", "yaml"
print([name for name in heavy if name in sys.modules])
"""


@pytest.mark.slow
@pytest.mark.parametrize(
    "arguments", [["version"], ["--help"], ["outfeed", "--help"], ["store", "--help"], ["spill", "--help"]]
)
def test_help_and_version_do_not_import_heavy_modules(arguments):
    command = [sys.executable, "-c", LIST_HEAVY_IMPORTS, *arguments]
    assert subprocess.run(command, capture_output=True, text=True, check=True).stdout.splitlines()[-1] == "[]"


@pytest.mark.parametrize("text", ["", "# nothing yet", "{apiVersion: v1, kind: Secret, metadata: {name: login}}"])
def test_validate_says_that_it_found_no_resource(forebay, tmp_path, text):
    (tmp_path / "store.yaml").write_text(text)
    status, out, err = forebay("validate", "-f", tmp_path)
    assert (status, out) == (0, "")
    assert f"Warning: no Forebay resource was found in {tmp_path}" in err
    assert "no Forebay resource" in json.loads(forebay("validate", "-f", tmp_path, "-o", "json")[1])["warnings"][-1]


def test_validate_counts_one_resource_in_the_singular(forebay, tmp_path):
    manifest = "apiVersion: forebay.dev/v1alpha1\nkind: Store\nmetadata: {name: main}\nspec: {}"
    (tmp_path / "store.yaml").write_text(manifest)
    assert "1 resource, no errors" in forebay("validate", "-f", tmp_path)[1]


@pytest.mark.parametrize(
    ("arguments", "remedy"),
    [
        (["store", "publish", "orders", "hello"], "write --body before it"),
        (["store", "publish", "orders", "long" * 100], "write --body before it"),
        (["outfeed", "explain", "a1@example.com"], "give its message ID as '<ID>'"),
    ],
)
def test_text_in_place_of_a_file_gets_a_remedy(forebay, arguments, remedy):
    status, _, err = forebay(*arguments, "--address", "127.0.0.1:1")
    assert status == 1
    assert remedy in err


def test_url_in_place_of_its_file_is_refused_without_its_password(forebay):
    status, _, err = forebay("spill", "purge", "outfeed", "u", "--url-file", "redis://:secret@127.0.0.1:1")
    assert status == 1
    assert "use --url" in err
    assert "secret" not in err


@pytest.mark.parametrize("words", ["store declare-queue", "conduit subscriptions list"])
def test_only_the_selected_command_is_built_and_the_others_remain(forebay, monkeypatch, words):
    build = Mock(wraps=typer.main.get_command_from_info)
    monkeypatch.setattr(typer.main, "get_command_from_info", build)
    assert forebay(*words.split(), "--absent")[0] == 2
    assert build.call_count == 1
    *group, name = words.split()
    assert name in forebay(*group, name[:-1])[2]
    assert build.call_count > 2
