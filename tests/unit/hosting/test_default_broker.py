"""The settings and checks of `forebay up` without a file."""

import shutil
from pathlib import Path

import pytest

from forebay.api import read_files, with_uids
from forebay.api.v1alpha1 import Store
from forebay.cli.errors import InputError
from forebay.cli.hosting.commands import up
from forebay.cli.hosting.summary import listener_addresses
from forebay.hosting.default_broker import DefaultBroker, Login, parse_host, parse_ports, read_login
from forebay.hosting.host_options import HostOptions
from forebay.store.budgets.memory_shares import STREAM_BYTES, MemoryShares
from support.common.environment import CHECKOUT

HOSTING = HostOptions(Path("unused"))
LOGIN = Login("shop app", "boat hook")


def test_full_mqtt_backlogs_drop_no_confirmed_message():
    [store] = DefaultBroker(HOSTING, parse_host(""), {}, None).manifests.of(Store)
    assert store.spec.mqtt.backlog_overflow == "BlockPublishers"


@pytest.mark.parametrize("page", ["README.md", "docs/getting-started.md"])
def test_manual_shows_the_default_urls(page):
    urls = DefaultBroker(HOSTING, parse_host(""), {}, None).urls()
    assert list(urls) == ["grpc", "amqp", "mqtt", "management"]
    assert all(f" {url}\n" in (CHECKOUT / page).read_text() for url in urls.values())


@pytest.mark.parametrize(
    ("host", "options", "public"),
    [
        ("0.0.0.0", {}, {"amqp", "mqtt", "management", "grpc"}),
        ("::", {"tls": Path("tls")}, {"amqp", "mqtt", "management", "grpc"}),
        ("127.0.0.1", {"tls": Path("tls")}, set()),
    ],
)
def test_only_listeners_with_a_login_leave_loopback(host, options, public):
    hosting = HostOptions(Path("unused"), **options)
    [store] = DefaultBroker(hosting, host, {}, LOGIN).manifests.of(Store)
    addresses = listener_addresses(store, hosting)
    assert {name for name, address in addresses.items() if not address.startswith("127.0.0.1:")} == public
    assert store.spec.mqtt.anonymous_user is None


def test_waiting_calls_are_limited_but_all_streams_can_reconnect_at_once():
    [store] = DefaultBroker(HOSTING, parse_host(""), {}, None).manifests.of(Store)
    streams = MemoryShares.of(store.spec).budget // STREAM_BYTES
    assert streams <= HOSTING.settings(store).grpc.pending_calls < 2 * streams
    assert HOSTING.settings(store).grpc.limits_each_connection


@pytest.mark.parametrize(
    ("host", "addresses"), [("0.0.0.0", ("0.0.0.0:7672", "")), ("192.0.2.1", ("127.0.0.1:7672", "192.0.2.1:7672"))]
)
def test_public_grpc_requires_a_login_and_keeps_loopback(monkeypatch, tmp_path, host, addresses):
    configs = []
    monkeypatch.setattr("forebay.cli.hosting.commands.run_up", lambda config, _: configs.append(config))
    monkeypatch.setenv("FOREBAY_USERNAME", "app")
    monkeypatch.setenv("FOREBAY_PASSWORD", "secret")
    up(listen=host, data=tmp_path, insecure=True)
    [store] = configs[0].broker.manifests.of(Store)
    settings = configs[0].hosting.settings(store).grpc
    assert (settings.listen, settings.login_listen) == addresses
    assert settings.requires_login


def test_public_address_requires_a_login():
    with pytest.raises(InputError, match="requires a user and a password"):
        DefaultBroker(HOSTING, "0.0.0.0", {}, None)


def test_urls_follow_the_ports_and_omit_a_chosen_password():
    ports = parse_ports(["AMQP=5000", "mqtt=off", "management=off"])
    assert DefaultBroker(HOSTING, "::", ports, LOGIN).urls() == {
        "grpc": "[::1]:7672",
        "amqp": "amqp://shop%20app:$FOREBAY_PASSWORD@[::1]:5000",
    }


@pytest.mark.parametrize(
    "text", ["5672", "stomp=1", "amqp=", "amqp=0", "amqp=65536", "amqp=²", "grpc=off", "mqtt=5672"]
)
def test_invalid_port_is_refused(text):
    with pytest.raises(InputError, match="--port"):
        DefaultBroker(HOSTING, "127.0.0.1", parse_ports([text]), None)


@pytest.mark.parametrize(("username", "password"), [("app", ""), ("", "hook"), ("a:b", "hook"), ("app", "hook\udcff")])
def test_invalid_login_is_refused_without_showing_the_password(username, password):
    with pytest.raises(InputError, match="FOREBAY_") as caught:
        read_login({"FOREBAY_USERNAME": username, "FOREBAY_PASSWORD": password})
    assert "hook" not in caught.value.message


def test_data_of_a_store_with_other_manifests_is_refused(tmp_path):
    broker = DefaultBroker(HostOptions(tmp_path), "127.0.0.1", {}, LOGIN)
    (tmp_path / "store" / "default.main").mkdir(parents=True)
    with_uids(broker.manifests, tmp_path)
    broker.check_data()
    with_uids(read_files([CHECKOUT / "examples" / "store"]), tmp_path)
    with pytest.raises(InputError, match="StoreQueue jobs"):
        broker.check_data()


def test_notes_explain_the_grpc_login_and_a_small_volume(tmp_path, monkeypatch):
    usage = shutil.disk_usage(tmp_path)._replace(free=48 << 20)
    monkeypatch.setattr(shutil, "disk_usage", lambda _: usage)
    notes = " ".join(DefaultBroker(HostOptions(tmp_path, insecure=True), "0.0.0.0", {}, LOGIN).notes())
    for expected in ("0.0.0.0: grpc, amqp", "need the login too", "percent-encoded", "less than 128 MiB"):
        assert expected in notes


def test_data_of_a_store_with_another_name_is_refused(tmp_path):
    (tmp_path / "store" / "default.shop").mkdir(parents=True)
    with pytest.raises(InputError, match="holds the Store shop, but the default broker is called main"):
        DefaultBroker(HostOptions(tmp_path), "127.0.0.1", {}, LOGIN).check_data()
