"""Long tables are printed without Rich's layout, whose cost is several times that of the command's work."""

from rich.table import Table

from forebay.cli import output
from forebay.cli.rich_classes import MAX_WRAPPED_ROWS, PlainConsole


def test_a_long_table_is_aligned_and_escaped_without_rich(capsys, monkeypatch):
    monkeypatch.delattr(Table, "_render")
    rows = [("日本", 1), ("a\x1b\n", 22), *[("x", 333)] * MAX_WRAPPED_ROWS]
    output.print_table("Title\x1b", ("name", ">n"), iter(rows))
    lines = capsys.readouterr().out.splitlines()
    assert lines[:5] == ["Title\\x1b", "name      n", "日本      1", "a\\x1b\\n  22", "x       333"]
    assert len(lines) == len(rows) + 2


def test_a_long_table_is_not_cut_off_in_a_narrow_terminal(capsys):
    table = output.make_table(("name", ">n"))
    for _ in range(MAX_WRAPPED_ROWS + 1):
        table.add_row("x" * 30, "1")
    assert PlainConsole(width=100).measure(table).maximum == 32
    PlainConsole(width=20).print(table)
    assert capsys.readouterr().out.splitlines()[-1] == f"{'x' * 30} 1"
