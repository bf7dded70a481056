"""Jobs refuse URIs that they cannot use, and readers refuse a directory that is not the driver's."""

import shutil

import pytest

from forebay_spark.__main__ import USAGE_ERROR, main
from forebay_spark.errors import OptionError, UnsharedPathError
from forebay_spark.sources.messages import MessagesSource
from support.spark.data_directories import message_files, opened

pytestmark = pytest.mark.slow


@pytest.mark.parametrize(
    "command",
    [
        "compact-outcomes --to lake --outcomes s3a://bucket/log",
        "compact-outcomes --to lake --outcomes hdfs:/log",
        "feed-report --outcomes lake --to s3n://bucket/report.html",
        "feed-report --to report.html --outcomes https://bucket",
        "verify-messages --data s3a://bucket",
        "verify-messages --data data --figures s3a://bucket/figures",
    ],
)
def test_unsupported_uri_is_refused_before_spark_starts(command, capsys):
    with pytest.raises(SystemExit) as raised:
        main(command.split())
    *_, option, uri = command.split()
    assert raised.value.code == USAGE_ERROR
    assert f"{option}: {uri.partition(':')[0]}:// URIs are not supported" in capsys.readouterr().err


def test_messages_data_source_refuses_an_s3_uri():
    with pytest.raises(OptionError, match="URIs are not supported"):
        MessagesSource({"path": "s3a://bucket"}).reader(None)


@pytest.mark.parametrize("table", ["records", "references"])
async def test_task_accepts_a_copy_of_the_data_directory_only_if_it_is_identical(tmp_path, table):
    path = tmp_path / "data"
    async with opened(path) as data:
        await data.accept(0, 3)
    reader = MessagesSource({"path": str(path), "table": table}).reader(None)
    [part] = reader.partitions()
    shutil.copytree(path.rename(tmp_path / "driver"), path)
    assert sum(map(len, reader.read(part))) == 3
    for lose in (message_files(path)[0].unlink, lambda: shutil.rmtree(path)):
        lose()
        with pytest.raises(UnsharedPathError, match="mount the same volume"):
            list(reader.read(part))
