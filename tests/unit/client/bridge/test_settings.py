"""Settings of a bridge."""

import pytest

from forebay.client.bridge import BridgeSettingError, BridgeSettings, ZenohSettings
from forebay.client.bridge.zenoh_session import configuration


@pytest.mark.parametrize(
    ("options", "problem"),
    [
        ({"outward": ("plant",)}, "outward has the invalid pattern 'plant': it must start with / or \\*\\*"),
        ({"inward": ("/a//b",)}, "inward has the invalid pattern '/a//b': it contains //"),
        ({"inward": ("/a/**", "/*/b")}, "inward: '/a/\\*\\*' and '/\\*/b' overlap"),
        ({"prefix": "/site"}, "prefix is '/site': must be a key without wildcards, such as plant/conduit"),
        ({"prefix": "site/*"}, "prefix is 'site/\\*'"),
        ({"conduit": -1}, "conduit is -1: must be at least 0"),
        ({"waiting_samples": 0}, "waiting_samples is 0: must be at least 1"),
    ],
)
def test_invalid_bridge_setting_error_names_the_setting(options, problem):
    with pytest.raises(BridgeSettingError, match=problem):
        BridgeSettings(**options)


def test_bridge_accepts_patterns_that_do_not_overlap():
    assert BridgeSettings(outward=("/a/**", "/b/*", "/c"), prefix="site/one").outward == ("/a/**", "/b/*", "/c")


def test_connect_endpoints_alone_disable_listening_and_multicast_discovery():
    config = configuration(ZenohSettings(connect=("tcp/a:1",)))
    assert (config.get_json("listen/endpoints"), config.get_json("scouting/multicast/enabled")) == ("[]", "false")


def test_listen_endpoint_or_file_restores_the_defaults_of_zenoh(tmp_path):
    (file := tmp_path / "zenoh.json5").write_text("{}")
    for options in ({"listen": ("tcp/127.0.0.1:0",)}, {"file": file}):
        config = configuration(ZenohSettings(connect=("tcp/a:1",), **options))
        assert "tcp/" in config.get_json("listen/endpoints")
        assert config.get_json("scouting/multicast/enabled") != "false"


def test_zenoh_options_override_the_configuration_file(tmp_path):
    file = tmp_path / "zenoh.json5"
    file.write_text("{mode: 'router', connect: {endpoints: ['tcp/a:1']}, scouting: {multicast: {enabled: false}}}")
    config = configuration(ZenohSettings(file, "client", listen=("tcp/127.0.0.1:0",)))
    assert config.get_json("mode") == '"client"'
    assert config.get_json("connect/endpoints") == '["tcp/a:1"]'
    assert config.get_json("listen/endpoints") == '["tcp/127.0.0.1:0"]'
    assert config.get_json("scouting/multicast/enabled") == "false"


@pytest.mark.parametrize(
    "options",
    [{"mode": "server"}, {"connect": ("nowhere",)}],
    ids=["mode", "endpoint"],
)
def test_invalid_zenoh_mode_or_endpoint_is_a_setting_error(options):
    with pytest.raises(BridgeSettingError, match="invalid zenoh settings"):
        configuration(ZenohSettings(**options))


def test_missing_zenoh_configuration_file_is_a_setting_error(tmp_path):
    with pytest.raises(BridgeSettingError, match="invalid zenoh settings"):
        configuration(ZenohSettings(tmp_path / "none.json5"))
