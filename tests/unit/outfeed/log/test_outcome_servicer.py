"""A release deletes only the closed files of the outcome log that the client has converted."""

import pytest

from forebay.common.errors import InvalidArgumentError
from forebay.outfeed.log.outcome_files import DIRECTORY
from forebay.outfeed.log.outcome_servicer import OutcomeLogServicer
from forebay.pb.outfeed.v1.outcome_log_pb2 import ReleaseOutcomeFilesRequest

FILES = {"1.jsonl", "2.jsonl", "3.jsonl", "4.part"}


@pytest.fixture
def directory(tmp_path):
    (tmp_path / DIRECTORY).mkdir()
    for name in FILES:
        (tmp_path / DIRECTORY / name).touch()
    return tmp_path / DIRECTORY


async def release(directory, **fields):
    await OutcomeLogServicer(directory.parent).ReleaseOutcomeFiles(ReleaseOutcomeFilesRequest(**fields), None)


def names_in(directory):
    return {file.name for file in directory.iterdir()}


async def test_damaged_and_unnamed_files_are_kept(directory):
    await release(directory, names=["1.jsonl"], damaged_names=["2.jsonl"])
    assert names_in(directory) == {"2.jsonl.damaged", "3.jsonl", "4.part"}


@pytest.mark.parametrize("field", ["names", "damaged_names"])
async def test_request_that_names_an_open_file_deletes_nothing(directory, field):
    with pytest.raises(InvalidArgumentError, match="not a closed file"):
        await release(directory, **{"names": ["1.jsonl"], field: ["2.jsonl", "4.part"]})
    assert names_in(directory) == FILES
