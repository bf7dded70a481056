"""Long tables are printed without Rich's layout, whose cost is several times that of the command's work."""

from forebay.cli import output


def test_a_long_table_is_aligned_and_escaped_without_rich(capsys, monkeypatch):
    monkeypatch.delattr(output, "make_table")
    rows = [("日本", 1), ("a\x1b\n", 22), *[("x", 333)] * output.MAX_WRAPPED_ROWS]
    output.print_table("Title\x1b", ("name", ">n"), iter(rows))
    lines = capsys.readouterr().out.splitlines()
    assert lines[:5] == ["Title\\x1b", "name      n", "日本      1", "a\\x1b\\n  22", "x       333"]
    assert len(lines) == len(rows) + 2
