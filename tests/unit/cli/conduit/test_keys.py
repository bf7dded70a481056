"""The key files of `forebay conduit pub` and `sub`, and what these commands say about keys."""

import pytest
from typer.testing import CliRunner

from forebay.cli.conduit import commands
from forebay.cli.conduit.edge import _joining_remedy, edge_settings

KEY = "0123456789abcdef"
BINARY = b"\xff\xfe\r" + bytes(range(128, 145))


@pytest.fixture
def settings_with(tmp_path):
    def settings_with(content, device=""):
        (tmp_path / "key").write_bytes(content)
        keys = [f"1={tmp_path}/key"] if content else []
        return edge_settings("127.0.0.1:0", ["udp/127.0.0.1:7448"], keys, device)

    return settings_with


@pytest.mark.parametrize("line_end", ["", "\n", "\r\n", "\r"])
@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig"])
def test_key_of_a_device_is_read_with_any_line_end(settings_with, encoding, line_end):
    assert settings_with((KEY + line_end).encode(encoding), "oven").keys == {1: KEY.encode()}


@pytest.mark.parametrize(("content", "device"), [(f"{KEY}\r\n".encode("utf-8-sig"), ""), (BINARY, ""), (BINARY, "a")])
def test_shared_key_keeps_its_exact_bytes(settings_with, content, device):
    assert settings_with(content, device).keys == {1: content}


@pytest.mark.parametrize(
    ("content", "device", "ending"),
    [
        (b"", "", "add --key if the node has keys."),
        (KEY.encode("utf-16"), "oven", "with the key in --key, which must be UTF-8."),
        (KEY.encode(), "", "add --device if the key is a device's."),
        (f"{KEY}\n".encode(), "", "counts as part of a shared key."),
        (KEY.encode("utf-8-sig"), "", "counts as part of a shared key."),
    ],
)
def test_failure_to_join_says_how_the_key_can_be_the_reason(settings_with, content, device, ending):
    assert _joining_remedy(settings_with(content, device)).endswith(ending)


@pytest.mark.parametrize(
    ("arguments", "option"),
    [
        (["sub", "/a", "--device", "oven"], "--device"),
        (["sub", "/a", "--device", "oven", "--durable", "archive"], "--device"),
        (["sub", "/a", "--key", "1=key"], "--key"),
        (["pub", "/a", "x", "--key", "1=key"], "--key"),
        (["sub", "/a", "--device", "oven", "--join", "udp/127.0.0.1:7448"], ""),
        (["sub", "/a"], ""),
    ],
)
def test_option_that_needs_join_causes_a_warning_without_it(monkeypatch, arguments, option):
    monkeypatch.setattr(commands, "_run", lambda coroutine: coroutine.close())
    result = CliRunner().invoke(commands.group, arguments)
    assert result.exit_code == 0
    assert result.stderr.partition(",")[0] == (option and f"Warning: {option} is ignored without --join")
