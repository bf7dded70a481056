"""The jobs receive what was typed after `forebay spark`."""

import shlex

import pytest
from typer.testing import CliRunner

from forebay.cli.errors import InputError
from forebay.cli.spark import commands
from forebay.cli.spark.commands import group
from forebay_spark.__main__ import build_parser

pytestmark = pytest.mark.slow


@pytest.fixture
def options_of(monkeypatch):
    def parse(command):
        jobs = []
        monkeypatch.setattr(commands, "run_job", lambda arguments, output: jobs.append(arguments))
        result = CliRunner().invoke(group, shlex.split(command), catch_exceptions=False)
        assert result.exit_code == 0, result.output
        return build_parser(jobs[0][:1]).parse_args(jobs[0])

    return parse


def test_archive_command_passes_its_options_to_the_job(options_of):
    options = options_of(
        "archive --store s:1 --queue a --queue b --output s3a://lake/x --max-rows-per-batch 5 --file-size 1MB "
        "--allow-data-loss --tls /tls --master spark://m:7077 --conf spark.a=b=c -o json"
    )
    assert (options.store, options.queue, str(options.output)) == (["s:1"], ["a", "b"], "s3a://lake/x")
    assert (options.max_rows_per_batch, options.file_size, options.allow_data_loss) == (5, 10**6, True)
    assert (options.tls, options.master, options.conf) == (["/tls"], "spark://m:7077", [("spark.a", "b=c")])


def test_archive_command_passes_table_and_multi_store_options_to_the_job(options_of):
    options = options_of(
        "archive --store a=s:1 --store b=s:2 --tls b=/tls --queue a/x --queue y --output s3://lake/x --format delta "
        "--schema 'id INT, at TIMESTAMP' --event-time at --drop-bodies --retention 2d --interval 30s --status :7690"
    )
    assert (options.store, options.tls, options.queue) == (["a=s:1", "b=s:2"], ["b=/tls"], ["a/x", "y"])
    assert (options.format, len(options.schema), options.event_time, options.drop_bodies) == ("delta", 2, "at", True)
    assert (options.retention.days, options.interval.seconds, options.status.port) == (2, 30, 7690)


@pytest.mark.parametrize("option", ["--schema", "--event-time", "--interval", "--retention", "--tls"])
def test_empty_archive_option_is_rejected(options_of, option):
    with pytest.raises(InputError, match=f"{option} is empty"):
        options_of(f"archive --store s:1 --queue a --output lake {option} ''")


def test_convert_archive_command_passes_the_output_path_to_the_job(options_of):
    assert str(options_of("convert-archive --output /lake").output) == "/lake"


def test_replay_command_passes_its_options_to_the_job(options_of):
    options = options_of(
        "replay --store s:1 --input file:///lake --from 2026-03-01 --until 2026-03-02 --where=-priority<0 "
        "--routing-key again --run-id once --rate 0.5"
    )
    assert options.rate == 0.5
    assert (str(options.input), options.since.day, options.until.day) == ("/lake", 1, 2)
    assert (options.queue, options.where, options.address, options.run_id) == ([], "-priority<0", "again", "once")


def test_replay_rejects_an_empty_filter(options_of):
    with pytest.raises(InputError, match="empty"):
        options_of("replay --store s:1 --input lake --where ''")


def test_replay_rejects_an_empty_run_id(options_of):
    with pytest.raises(InputError, match="empty"):
        options_of("replay --store s:1 --input lake --run-id ''")


def test_outcomes_and_report_keep_the_slashes_of_a_uri(options_of):
    outcomes = options_of("outcomes --outfeed hub:7119 --to s3a://lake/hub")
    report = options_of("report --outcomes s3a://lake/hub --to s3a://lake/hub.html")
    assert (outcomes.outfeed, outcomes.to, str(report.to)) == ("hub:7119", report.outcomes, "s3a://lake/hub.html")


def test_omitted_options_get_the_defaults_of_the_job_and_the_usual_store(options_of, monkeypatch):
    monkeypatch.setenv("FOREBAY_STORE", "s:1")
    options = options_of("archive --queue a --output lake --master '' --file-size ''")
    assert (options.store, options.master, options.file_size, options.tls) == (["s:1"], None, 128 << 20, [])
    assert options_of("report --outcomes a --to b").days == 7
