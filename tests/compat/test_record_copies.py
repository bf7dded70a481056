"""An Outfeed's copies of feed log records.

`record-copies-v1.tar.xz` is the volume of an Outfeed that confirmed `ARTICLES` for the absent peer `west`, five at a
time. Its log was then cut within the second commit, as by a power loss. Never record it again.
"""

import io
import shutil

import pytest

from forebay.backup.reader import ArchiveReader
from forebay.backup.restore import restore
from forebay.feed_log_format.message_key import message_key
from forebay.feed_log_format.record_copies import GUARD
from forebay.pb.backup.v1.backup_pb2 import BackupRequest
from forebay.pb.backup.v1.backup_pb2_grpc import BackupServiceStub
from forebay_spark.sources.data_directory import DataDirectory
from forebay_spark.sources.message_files import MessageFiles
from forebay_spark.sources.message_references import FeedReferences
from support.common.eventually import eventually
from support.outfeed.article_storage import content, message_id
from support.outfeed.articles import Article
from support.outfeed.server import OutfeedServer
from support.peers.recording_peer import RecordingPeer
from support.peers.valkey import run_valkey
from support.store.recorded_data import extract

FIXTURE = "record-copies-v1.tar.xz"
ARTICLES = [Article(message_id(f"n{number}"), content(f"n{number}")) for number in range(20)]


@pytest.fixture
async def peer():
    peer = RecordingPeer()
    await peer.start()
    yield peer
    await peer.stop()


@pytest.fixture
async def outfeed(tmp_path, peer):
    async with run_valkey() as valkey:
        server = OutfeedServer(tmp_path, valkey.url, watch=False, command=True)
        server.peer("west", peer.port, pause=True)
        yield server
        await server.close()


def volume_of(outfeed):
    return outfeed.data / "outfeed/default.hub"


async def offer_in_commits(outfeed):
    for first in range(0, len(ARTICLES), 5):
        offered = await outfeed.offer(ARTICLES[first : first + 5])
        assert len(offered.confirmed) == 5
    assert (volume_of(outfeed) / "feed" / GUARD).exists()


async def assert_delivers_all(outfeed, peer):
    outfeed.peer_options["west"]["pause"] = False
    await outfeed.start()
    await eventually(lambda: len(peer.articles) == len(ARTICLES))
    assert (peer.articles.keys(), peer.repeats) == ({each.message_id for each in ARTICLES}, [])
    assert (await outfeed.problems()).keys() <= {"SpillUnavailable"}  # It may still be connecting.


def test_spark_reads_the_recorded_articles_and_no_copy(tmp_path):
    extract(FIXTURE, tmp_path)
    directory = DataDirectory(tmp_path)
    for table in (FeedReferences(directory), MessageFiles(directory)):
        ids = [row["id"] for part in table.parts(1) for batch in table.read(part) for row in batch.to_pylist()]
        assert ids == [message_key(each.message_id) for each in ARTICLES]


@pytest.mark.slow
async def test_recorded_articles_are_delivered_and_remembered(outfeed, peer):
    extract(FIXTURE, volume_of(outfeed))
    await assert_delivers_all(outfeed, peer)
    assert len((await outfeed.offer(ARTICLES)).duplicates) == len(ARTICLES)


@pytest.mark.slow
async def test_backup_of_a_running_outfeed_is_delivered_once(outfeed, peer):
    await outfeed.start()
    await offer_in_commits(outfeed)
    chunks = [each.data async for each in BackupServiceStub(outfeed.channel).Backup(BackupRequest())]
    await outfeed.kill()
    shutil.rmtree(volume_of(outfeed))
    restore(ArchiveReader(io.BytesIO(b"".join(chunks))), volume_of(outfeed))
    await assert_delivers_all(outfeed, peer)
