"""`forebay init`, the summary of its services, `--version` and `-h`."""

import json
from importlib.metadata import version

import pytest
from typer.testing import CliRunner

from forebay.api import read_files
from forebay.cli.errors import InputError
from forebay.cli.hosting.summary import print_summary
from forebay.cli.kubectl.main import app as plugin
from forebay.cli.main import app
from forebay.cli.manifests.commands import init
from forebay.cli.options import Output
from forebay.hosting.host_options import HostOptions
from forebay.hosting.selection import cluster_only
from forebay.hosting.service_kind import service_resources
from forebay_operator.main import app as operator

KINDS = {"outfeed": "Outfeed", "store": "Store", "announcer": "Announcer", "router": "Router", "conduit": "ConduitNode"}


@pytest.fixture(autouse=True)
def demo(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    return tmp_path / "demo"


def kinds(directory):
    return {service.kind for service in service_resources(read_files([directory]))}


@pytest.mark.quick("announcer")
@pytest.mark.parametrize("name", KINDS)
def test_init_writes_valid_manifests_for_each_single_service(demo, name):
    init([name, name.upper(), "demo"])
    assert kinds(demo) == {KINDS[name]}


def test_no_example_outfeed_drops_articles_from_a_full_volume(demo):
    init(["outfeed", "demo"])
    assert {each.spec.storage.when_full.value for each in service_resources(read_files([demo]))} == {"refuse"}


def test_the_shovel_example_includes_its_stores(demo):
    init(["shovel", "demo"])
    assert kinds(demo) == {"Shovel", "Store"}


def test_cluster_only_features_of_the_telemetry_example_are_reported(demo):
    init(["telemetry", "demo"])
    assert kinds(demo) == {"ConduitNode", "Shovel", "Store"}
    [mirrors] = cluster_only(read_files([demo]))
    assert "Store plant runs without its mirrors" in mirrors
    manifest = demo / "telemetry.yaml"
    manifest.write_text(manifest.read_text().replace("interval: 5s", ""))
    assert "Compaction archive needs Kubernetes" in list(cluster_only(read_files([demo])))[1]


def test_storage_secret_of_a_continuous_archive_is_reported(demo):
    init(["telemetry", "demo"])
    manifest = demo / "telemetry.yaml"
    storage = "job: archive\n  objectStorage: {secretRef: {name: lake}}"
    manifest.write_text(manifest.read_text().replace("job: archive", storage))
    assert "archive: spec.objectStorage needs Kubernetes" in list(cluster_only(read_files([demo])))[1]


def test_readme_of_the_directory_does_not_conflict_with_that_of_the_example(demo):
    demo.mkdir()
    (demo / "README.md").write_text("My project")
    init(["telemetry", "demo"])
    assert (demo / "README.md").read_text() == "My project"


def test_user_without_credentials_is_reported_unless_it_is_the_anonymous_user(demo):
    init(["mqtt", "demo"])
    assert list(cluster_only(read_files([demo]))) == []
    manifest = demo / "store.yaml"
    manifest.write_text(manifest.read_text().replace("anonymousUser: local", "maxSubscriptions: 5"))
    [warning] = cluster_only(read_files([demo]))
    assert "StoreUser local has no password" in warning


def test_init_adds_services_to_an_existing_directory(demo):
    for name in KINDS:
        init([name, "demo"])
    assert kinds(demo) == set(KINDS.values())


def test_no_two_example_services_share_an_address(demo, capsys):
    init(["demo"])
    capsys.readouterr()
    print_summary(service_resources(read_files([demo])), HostOptions(demo), ["west"], Output.JSON)
    services = {each["name"]: each for each in json.loads(capsys.readouterr().out)["services"]}
    addresses = [address for each in services.values() for address in set(each["listeners"].values())]
    assert len(addresses) == len(set(addresses))
    assert services["hub"]["listeners"]["nntp"] == "127.0.0.1:7120"
    assert [name for name, each in services.items() if each["state"] == "delayed"] == ["west"]


@pytest.mark.parametrize("name", ["store.yaml", "articles"])
def test_init_writes_nothing_if_a_target_file_exists(demo, name):
    demo.mkdir()
    (demo / name).write_text("mine")
    with pytest.raises(InputError, match=f"{name} already exists"):
        init(["demo"])
    assert [path.read_text() for path in demo.iterdir()] == ["mine"]


@pytest.mark.parametrize(
    ("words", "error"),
    [
        (["stor", "demo"], "unknown service 'stor'"),
        (["store"], "directory is missing"),
        (["conduit", "telemetry", "demo"], "telemetry cannot be combined"),
    ],
)
def test_init_with_invalid_arguments_writes_nothing(tmp_path, words, error):
    with pytest.raises(InputError, match=error):
        init(words)
    assert list(tmp_path.iterdir()) == []


def test_printed_commands_quote_the_directory(capsys):
    init(["store", "my {demo}"])
    assert "forebay up -f 'my {demo}'" in capsys.readouterr().out


@pytest.mark.slow
@pytest.mark.parametrize("command", [app, plugin, operator], ids=["forebay", "kubectl", "operator"])
def test_every_program_supports_the_version_and_short_help_flags(command):
    assert CliRunner().invoke(command, ["--version"]).output == f"{version('forebay')}\n"
    assert CliRunner().invoke(command, ["-h"]).output == CliRunner().invoke(command, ["--help"]).output
