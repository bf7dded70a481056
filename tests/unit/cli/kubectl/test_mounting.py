"""The plugin offers the client commands of `forebay`."""

import shlex
from functools import cache

import pytest
import typer
from typer.main import get_command

from forebay.api.kinds import SERVICE_KINDS
from forebay.cli.errors import InputError
from forebay.cli.kubectl.cluster import resolve_service
from forebay.cli.kubectl.main import app as plugin
from forebay.cli.kubectl.mounting import mount_group
from forebay.cli.main import app
from forebay.cli.options import StoreAddressOption, TlsOption
from forebay.cli.service_groups import SERVICE_GROUPS, ServiceGroup

pytestmark = pytest.mark.slow


@cache
def commands(application):
    """Return all commands by their words."""

    def walk(path, command):
        if not hasattr(command, "commands"):
            yield path, command
        for name, inner in getattr(command, "commands", {}).items():
            yield from walk((*path, name), inner)

    return dict(walk((), get_command(application)))


def options(command):
    return [option for each in command.params for option in each.opts if option.startswith("-")]


def test_every_service_kind_has_a_group():
    assert {kind for group in SERVICE_GROUPS.values() for kind in group.kinds} == SERVICE_KINDS.keys()


def test_plugin_has_every_client_command_with_its_options():
    local_options = {"--address", "--tls", "--join", "--udp", "--key"}
    for path, command in commands(app).items():
        if path[0] in SERVICE_GROUPS and "--address" in options(command):
            mounted = options(commands(plugin)[path])
            assert set(options(command)) - set(mounted) <= local_options, path
            assert not {"--address", "--tls", "--join"} & set(mounted), path
            assert len(mounted) == len(set(mounted)), path


def test_example_of_every_plugin_command_is_a_valid_command_line():
    for path, command in commands(plugin).items():
        words = shlex.split(command.epilog.split("`")[1])
        prefix = ["kubectl", "forebay", *path]
        assert words[: len(prefix)] == prefix
        command.make_context(path[-1], words[len(prefix) :])


def test_new_client_command_is_mounted_without_further_code():
    group = typer.Typer()

    @group.command(epilog="Example: `forebay store count-words orders --address localhost:1`")
    def count_words(queue: str, address: StoreAddressOption = "", tls: TlsOption = None):
        pass

    parent = typer.Typer()
    mount_group(parent, "store", group, ServiceGroup(group, ("Store",), "main"))
    mounted = commands(parent)["store", "count-words"]
    assert mounted.epilog == "Example: `kubectl forebay store count-words main orders`"
    given = mounted.make_context("count-words", ["main", "orders", "-n", "shop"]).params
    assert (given["service_name"], given["queue"], given["namespace"]) == ("main", "orders", "shop")


def test_promote_requires_the_pod():
    required = [each.name for each in commands(plugin)["store", "promote"].params if each.required]
    assert required == ["store", "pod"]


def test_service_of_another_kind_is_refused_before_any_call():
    with pytest.raises(InputError, match="does not apply to the kind Router") as caught:
        resolve_service(None, "router/chat", ["Store"])
    assert caught.value.remedy == "Specify store/NAME."
