"""How `--lines` splits a file into message bodies."""

import pytest

from forebay.cli.errors import InputError
from forebay.cli.store.publish import READ_BYTES, read_batches


async def bodies(path, content):
    path.write_bytes(content)
    return [body async for batch in read_batches([], [path], lines=True, keep_blank=True) for body in batch]


@pytest.mark.parametrize("first", [b"", b"\xe9\0", bytes(READ_BYTES + 1)], ids=["empty", "binary", "long"])
@pytest.mark.parametrize("mark", [b"", b"\xef\xbb\xbf"])
async def test_lines_keep_their_bytes_without_a_leading_mark(tmp_path, mark, first):
    assert await bodies(tmp_path / "f", mark + first + b"\r\nb\nc") == [first, b"b", b"c"]


async def test_utf16_is_an_error(tmp_path):
    with pytest.raises(InputError, match="f is UTF-16"):
        await bodies(tmp_path / "f", "a\nb".encode("utf-16"))
