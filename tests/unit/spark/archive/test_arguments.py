"""Mistakes in the archive job's options, which are refused before Spark starts."""

import pytest

from forebay_spark import __main__ as program


@pytest.mark.parametrize(
    ("options", "problem"),
    [
        (["--schema", "id BIGNT"], "--schema: found 'BIGNT' after 'id'"),
        (["--schema", "id INT", "--event-time", "id"], "invalid --event-time: 'id' is not a TIMESTAMP"),
        (["--interval", "0s"], "--interval: 0s is out of range: use 1s to 1d"),
        (["--retention", "59m"], "use 1h to 3650d"),
        (["--format", "parquet", "--schema", "id INT"], "--schema needs a Delta table"),
        (["--store", "other:7672"], "give each Store a name"),
    ],
)
def test_invalid_archive_option_is_refused_before_spark_starts(options, problem, monkeypatch, capsys):
    monkeypatch.delattr(program, "spark_session")
    try:
        status = program.main(["archive", "--store", "main:7672", "--queue", "orders", "--output", "lake", *options])
    except SystemExit as error:
        status = error.code
    assert (status, problem in capsys.readouterr().err) == (program.USAGE_ERROR, True)


ARCHIVE = "archive --store main:7672 --queue orders --output lake"
REPLAY = "replay --store main:7672 --input lake"


@pytest.mark.parametrize(
    ("command", "refused", "examples"),
    [
        (f"{ARCHIVE} --status", "7690", ["-"]),
        (f"{ARCHIVE} --source-time-zone", "Berlin", ["Europe/Berlin"]),
        (f"{ARCHIVE} --interval", "0s", ["1s", "1d"]),
        (f"{ARCHIVE} --interval", "5", ["5s"]),
        (f"{ARCHIVE} --retention", "59m", ["1h", "3650d"]),
        (f"{ARCHIVE} --file-size", "0B", ["1B"]),
        (f"{ARCHIVE} --file-size", "5", ["5B"]),
        (f"{ARCHIVE} --max-rows-per-batch", "0", ["1"]),
        (f"{ARCHIVE} --conf", "cores=2", ["spark.NAME=VALUE"]),
        (f"{REPLAY} --rate", "0", ["500"]),
        (f"{REPLAY} --from", "yesterday", ["2026-03-01", "2026-03-01T12:00Z"]),
        ("backfill --output lake --from", "yesterday", ["2026-03-01"]),
    ],
)
def test_values_that_a_syntax_error_suggests_are_accepted(command, refused, examples, capsys):
    words = command.split()
    parser = program.build_parser(words[:1])
    with pytest.raises(SystemExit):
        parser.parse_args([*words, refused])
    advice = capsys.readouterr().err.rpartition(f"{words[-1]}: ")[2]
    for example in examples:
        assert example in advice
        parser.parse_args([*words, example])
