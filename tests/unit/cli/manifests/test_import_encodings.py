"""Bytes of a legacy encoding in the files that `forebay import` reads."""

import pytest

from forebay.cli.errors import InputError
from forebay.cli.manifests.importers import import_files, read_text
from forebay.cli.options import Output


@pytest.mark.parametrize("byte", [b"\xe9", b"\x85", b"\x81"])
def test_a_stray_byte_in_a_comment_changes_nothing_else(tmp_path, capsys, byte):
    (tmp_path / "f").write_bytes(b"# %b\nuser j\xc3\xbcrgen # %b\n" % (byte, byte))
    lines = read_text(tmp_path / "f").splitlines()
    assert [line.partition("#")[0] for line in lines] == ["", "user j\u00fcrgen "]
    assert not capsys.readouterr().err


def test_a_setting_in_a_legacy_encoding_is_an_error(tmp_path):
    (tmp_path / "f").write_bytes(b"# a\npassword \xfc\x80\n")
    with pytest.raises(InputError, match="f:2: is not UTF-8 text"):
        read_text(tmp_path / "f")


@pytest.mark.parametrize(
    ("name", "content"),
    [
        ("innfeed.conf", b'peer west {\n ip-name: w.example\n username: a\n password: "a #\xfc"\n}'),
        ("export.json", b'{"rabbit_version": "4.2.0", "queues": [{"name": "a #\xfc", "vhost": "/", "durable": true}]}'),
    ],
    ids=["INN", "RabbitMQ"],
)
def test_a_stray_byte_in_a_value_that_resembles_a_comment_is_an_error(tmp_path, name, content):
    (tmp_path / name).write_bytes(content)
    with pytest.raises(InputError, match="is not UTF-8 text"):
        import_files([tmp_path / name], tmp_path / "out", "", Output.JSON)
    assert not (tmp_path / "out").exists()
