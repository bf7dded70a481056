"""`forebay import mosquitto.conf`. The integration tests compare its result with a real Mosquitto."""

import json

import pytest
import yaml

from forebay.cli.errors import InputError
from forebay.cli.manifests.importers import import_files
from forebay.cli.options import Output
from forebay.migration.mosquitto import convert
from support.peers.mosquitto import password_line

PEM = "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n"
SECURED = "listener 1883\npassword_file /nonexistent/config/passwd\nacl_file C:\\mosquitto\\acl\n"
FILES = {"passwd": password_line("a", "x") + password_line("b", "y"), "acl": "pattern write up/%u/%c\n", "pem": PEM}


@pytest.fixture
def run(tmp_path_factory, capsys):
    """Return a function that imports files, and returns the specs and Secrets by name, and the notes by setting."""

    def run(configuration, save=str.encode, **others):
        directory = tmp_path_factory.mktemp("import")
        (directory / "conf.d").mkdir()
        for name, text in ({"mosquitto.conf": configuration} | FILES | others).items():
            (directory / name).write_bytes(save(text))
        import_files([directory / "mosquitto.conf"], directory / "out", "", Output.JSON)
        printed = capsys.readouterr().out
        assert "hunter2" not in printed
        manifests = [
            each for file in (directory / "out").glob("*.yaml") for each in yaml.safe_load_all(file.read_text())
        ]
        found = {each["metadata"]["name"]: each.get("spec") or each["stringData"] for each in manifests}
        return found, {each["subject"]: each["reason"] for each in reversed(json.loads(printed)["notes"])}

    return run


@pytest.mark.slow
@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig"])
def test_files_from_a_windows_editor_read_like_clean_ones(run, encoding):
    def save(text):
        return text.replace("listener ", " Listener\t").replace("\n", " \r\n\r\n").encode(encoding)

    assert run(SECURED, save)[0] == run(SECURED)[0]


def test_configuration_without_a_listener_stays_local(run):
    found, _ = run("persistence true")
    assert found["main"]["listeners"] == {"mqtt": {"port": 1883, "address": "127.0.0.1"}}
    assert found["main-anonymous"]["loopbackOnly"]


def test_included_limits_are_converted_and_other_settings_are_named(run):
    limits = "port 1884\nmax_connections 50\nmax_queued_messages 0\npersistent_client_expiration 2w\ninclude_dir .\n"
    main = "include_dir /nonexistent/conf.d\nmessage_size_limit 4096\nconnection up\nremote_password hunter2"
    found, notes = run(main, **{"conf.d/a.conf": limits, "conf.d/README": "Not a setting."})
    store = found["main"]
    assert store["mqtt"] == {
        "backlogOverflow": "TrimOffline",
        "dropRefusedMessages": True,
        "maxSessionExpiry": "14d",
        "maxSessionMessages": 10_000_000,
        "maxSessionBytes": 1 << 40,
        "maxInflightMessages": 20,
    }
    assert (store["messages"], store["virtualHosts"][0]["limits"]) == ({"maxSize": 5120}, {"maxConnections": 50})
    assert notes.keys() >= {"connection", "remote_password", "max_queued_messages", "allow_anonymous"}


def test_users_with_alike_topics_share_a_rule(run):
    found, _ = run(SECURED, acl="user a\ntopic read to/a\nuser b\ntopic read to/b\nuser c/d\ntopic deny my room/#")
    assert found["main-devices"]["permissions"][0]["mqtt"] == [
        {"usernames": ["a", "b"], "subscribe": ["to/{username}"]},
        {"usernames": ["c/d"], "deny": ["my room/#"]},
    ]


def test_empty_acl_gives_no_topics(run):
    assert run(SECURED, acl="")[0]["main-devices"]["permissions"] == [{"mqtt": [{}]}]


@pytest.mark.parametrize(
    ("refused", "harmless"),
    [
        ("crlfile ca.crl", ""),
        ("clientid_prefixes secure-", ""),
        ("plugin dynsec.so", ""),
        ("auth_plugin acl.so", ""),
        ("global_plugin acl.so", ""),
        ("plugin_load acl acl.so", ""),
        ("ciphers HIGH", ""),
        ("enable_proxy_protocol 2", ""),
        ("proxy_protocol_v2_require_tls true", "proxy_protocol_v2_require_tls false"),
        ("tls_version tlsv1.3", "tls_version tlsv1.2"),
        ("accept_protocol_versions 5", "accept_protocol_versions 3, 4,5"),
        ("allow_zero_length_clientid false", "allow_zero_length_clientid true"),
        ("allowed_networks 10.0.0.0/8", "set_tcp_nodelay true"),
    ],
)
def test_setting_whose_omission_may_admit_more_clients_is_refused(run, refused, harmless):
    with pytest.raises(InputError, match=refused.split()[0]):
        run(SECURED + "include_dir conf.d", **{"conf.d/a.conf": refused})
    run(SECURED + harmless)


TLS = "certfile pem\nkeyfile pem\ncafile pem\nrequire_certificate true\n"
CERTIFICATES = TLS + "use_identity_as_username true\n"
OPEN = "listener 2\nprotocol websockets\nallow_anonymous true\n"


@pytest.mark.parametrize(
    "listeners",
    [
        "listener 1 10.0.0.5\npassword_file passwd\n" + OPEN,
        "listener 1\nbind_interface eth1\npassword_file passwd\n" + OPEN,
        "listener 1\npassword_file passwd\n" + TLS + OPEN,
        "listener 1 10.0.0.5\n" + CERTIFICATES + OPEN + "certfile pem\nkeyfile pem\n",
    ],
    ids=["address", "interface", "second factor", "certificates"],
)
def test_login_that_another_listener_would_open_to_more_clients_is_refused(run, listeners):
    with pytest.raises(InputError, match="would also log in on port 2"):
        run("per_listener_settings true\n" + listeners)
    for alone in listeners.split("listener 2"):
        run(alone if alone.startswith("listener") else f"listener 2{alone}")


def test_local_passwords_stay_local_beside_certificates_from_anywhere(run):
    found, _ = run("password_file passwd\nlistener 1 127.0.0.1\nlistener 2\n" + CERTIFICATES)
    users = {
        name: (*found[name]["devices"], found[name].get("loopbackOnly"))
        for name in ("main-devices", "main-local-devices")
    }
    assert users == {"main-devices": ("caFrom", None), "main-local-devices": ("passwordsFrom", True)}


def test_interface_takes_precedence_over_the_address(run):
    found, _ = run("listener 1 0.0.0.0\nbind_interface lo\nallow_anonymous true")
    assert (found["main"]["listeners"]["mqtt"]["address"], found["main-anonymous"]["loopbackOnly"]) == (
        "127.0.0.1",
        True,
    )


def test_user_name_replaces_the_client_id_only_on_its_listener(run):
    found, _ = run(SECURED + "use_username_as_clientid true\nlistener 2\nprotocol websockets")
    assert found["main"]["mqtt"]["usernameAsClientIdListeners"] == ["mqtt"]


def test_listener_for_other_machines_still_admits_anonymous_clients(run):
    found, _ = run("listener 1883 0.0.0.0\nallow_anonymous true")
    assert found["main"]["mqtt"]["anonymousListeners"] == ["mqtt"]


def test_each_listener_keeps_its_security_or_is_skipped(run):
    found, notes = run(
        "per_listener_settings true\nlistener 1\nallow_anonymous true\nlistener 2\nprotocol websockets\nmount_point a\n"
        "listener 3\ncertfile pem\nkeyfile pem\ncafile pem\nrequire_certificate true\nuse_identity_as_username true"
    )
    assert found["main"]["mqtt"]["anonymousListeners"] == ["mqtt"]
    assert found["main"]["listeners"]["mqtts"]["tls"]["requireClientCertificate"]
    assert found["main-devices-ca"] == {"ca.crt": PEM}
    assert "port 2 is skipped" in notes["listener"]


def test_passwords_of_a_local_listener_stay_local(run):
    found, notes = run(
        "per_listener_settings true\nlistener 1 127.0.0.1\npassword_file passwd\n"
        "listener 2\nprotocol websockets\nallow_anonymous true\nacl_file acl"
    )
    assert found["main-devices"]["loopbackOnly"]
    assert "passwords of other listeners also log in here" in notes["listener"]


def test_large_password_file_is_divided_and_plain_passwords_are_left_out(run, monkeypatch):
    monkeypatch.setattr(convert, "SECRET_BYTES", 100)
    found, notes = run(SECURED, passwd=FILES["passwd"] + "c:hunter2")
    sources = found["main-devices"]["devices"]["passwordsFrom"]
    assert [found[each["secretRef"]["name"]]["passwords"] for each in sources] == FILES["passwd"].splitlines(True)
    assert "mosquitto_passwd" in notes["(skipped)"]


@pytest.mark.parametrize(
    ("configuration", "acl", "problem"),
    [
        ("listener 70000", "", "conf:1: invalid listener '70000'"),
        ("listener 1\nallow_anonymous yes", "", "conf:2: invalid allow_anonymous 'yes'"),
        ("listener 1\nkeyfile pem", "", "conf:2: invalid keyfile"),
        (SECURED + "acl_file gone", "", "conf:4: the acl_file 'gone' was not found"),
        (SECURED, "\ntopic deny a/#/b", "acl:2: invalid topic"),
        (SECURED, "users a", "acl:1 is invalid"),
    ],
)
def test_invalid_line_is_named(run, configuration, acl, problem):
    with pytest.raises(InputError, match=problem):
        run(configuration, acl=acl)


def test_implicit_limits_are_carried_over_and_stricter_ones_are_named(run):
    found, notes = run("listener 1 127.0.0.1\nprotocol websockets\nallow_anonymous true")
    limits = {"maxSessionMessages": 1040, "maxSessionBytes": 1 << 40, "maxInflightMessages": 20}
    assert found["main"]["mqtt"].items() >= limits.items()
    assert found["main"]["messages"] == {"maxSize": 64 << 20}
    assert "spec.listeners.ws.allowedOrigins" in notes["websockets_origin"]
    assert notes.keys() >= {"message_size_limit", "topics and filters", "retained messages", "offline sessions"}


def test_open_listener_that_begins_to_check_names_is_named(run):
    listeners = "listener 1883\nallow_anonymous true\nlistener 8080\nprotocol websockets\nallow_anonymous true\n"
    found, notes = run(f"per_listener_settings true\n{listeners}password_file passwd\n")
    assert "ignoreUnknownLogins" not in found["main"]["mqtt"]
    assert "in no password file is refused" in notes["allow_anonymous"]
