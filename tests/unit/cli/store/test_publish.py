from pathlib import Path

import pytest

from forebay.cli.errors import CliError, InputError
from forebay.cli.store.publish import MessageTemplate, outcome_counts, parse_headers, read_batches
from forebay.client import PublishCounts


async def bodies(*given, paths=(), lines=False, keep_blank=False):
    return [body async for batch in read_batches(given, paths, lines, keep_blank=keep_blank) for body in batch]


async def test_bodies_of_the_command_line_come_before_those_of_files(tmp_path):
    (tmp_path / "a").write_bytes(b"from a\n")
    assert await bodies("first", "Grüße", paths=[tmp_path / "a"]) == [b"first", "Grüße".encode(), b"from a\n"]


async def test_lines_option_reads_each_line_as_a_message_body(tmp_path):
    (tmp_path / "a").write_bytes(b"one\r\n\ntwo\nlast")
    assert await bodies(paths=[tmp_path / "a"], lines=True, keep_blank=True) == [b"one", b"", b"two", b"last"]


async def test_blank_lines_are_skipped_and_counted(tmp_path, capsys):
    (tmp_path / "a").write_bytes(b"\n one \r\n\r\n \t\ntwo\n ")
    assert await bodies(paths=[tmp_path / "a"], lines=True) == [b" one ", b"two"]
    assert "skipped 4 blank lines" in capsys.readouterr().err


async def test_keeping_blank_lines_needs_the_lines_option():
    with pytest.raises(InputError, match="--keep-blank-lines needs --lines"):
        await bodies("text", keep_blank=True)


async def test_missing_body_file_is_an_error(tmp_path):
    with pytest.raises(CliError, match="gone: No such file"):
        await bodies(paths=[tmp_path / "gone"])


@pytest.mark.parametrize(("name", "error"), [("gone", CliError), (".", OSError)])
async def test_a_wrong_path_is_found_before_anything_is_published(tmp_path, name, error):
    with pytest.raises(error, match=tmp_path.name):
        await anext(read_batches(["first"], [tmp_path / name], lines=False))


async def test_a_body_that_is_not_utf8_keeps_its_bytes():
    assert await bodies(b"\xff".decode(errors="surrogateescape")) == [b"\xff"]


def test_header_options_are_parsed_as_name_value_pairs():
    assert parse_headers(["kind=order", "note=a=b", "empty="]) == {"kind": "order", "note": "a=b", "empty": ""}


@pytest.mark.parametrize("text", ["kind", "=order", ""])
def test_malformed_header_option_is_an_error(text):
    with pytest.raises(InputError, match="expected NAME=VALUE"):
        parse_headers([text])


async def test_lines_are_read_in_batches_and_may_span_them(tmp_path):
    lines = [b"%d" % number * (1 + number % 50) for number in range(20_000)] + [bytes(1 << 20), b""]
    (tmp_path / "a").write_bytes(b"".join(line + b"\r\n" for line in lines))
    batches = [batch async for batch in read_batches([], [tmp_path / "a"], lines=True, keep_blank=True)]
    assert [line for batch in batches for line in batch] == lines
    assert 1 < len(batches) < 20


def test_message_template_applies_its_properties_to_a_body():
    message = MessageTemplate("orders", {"kind": "order"}, 0.5, 4, transient=True).build(b"x")
    assert (message.address, message.body, message.ttl_ms, message.priority) == ("orders", b"x", 500, 4)
    assert message.transient
    assert dict(message.headers) == {"kind": "order"}


def test_publish_counts_are_keyed_by_outcome_name():
    counts = PublishCounts(confirmed=3, refused=1)
    assert outcome_counts(counts) == {"confirmed": 3, "duplicate": 0, "unrouted": 0, "refused": 1}


@pytest.mark.slow
async def test_an_endless_line_is_refused_at_the_size_limit():
    with pytest.raises(InputError, match="/dev/zero: a message exceeds the limit"):
        await bodies(paths=[Path("/dev/zero")], lines=True)


async def test_missing_file_has_the_remedy_of_the_calling_command(tmp_path):
    with pytest.raises(CliError) as caught:
        await anext(read_batches([], [tmp_path / "21.5"], False, "Omit --file."))
    assert caught.value.remedy == "Omit --file."
