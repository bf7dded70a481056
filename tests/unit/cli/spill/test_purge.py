"""The Redis URL of `forebay spill purge`."""

import pytest

from forebay.api import ManifestError
from forebay.cli.spill.purge import read_url


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig"])
def test_a_url_file_from_windows_is_read(tmp_path, encoding):
    (tmp_path / "url").write_text("redis://cache:6379\r\n", encoding=encoding)
    assert read_url("", tmp_path / "url").reveal() == "redis://cache:6379"


def test_a_url_file_in_utf16_is_an_error(tmp_path):
    (tmp_path / "url").write_text("redis://cache:6379", encoding="utf-16")
    with pytest.raises(ManifestError, match="url:1: is not UTF-8 text; save it as UTF-8"):
        read_url("", tmp_path / "url")
