"""The files `erasing.*` and `damaged.recorded`, as 0.5.0 first wrote them. Never change them here."""

from forebay.msgstore import RealDisk
from forebay.msgstore.damage_log import DamageLog, Finding
from forebay.msgstore.scan import Damage
from support.store.logged_queues import opened


async def test_interrupted_erasure_is_completed(tmp_path):
    level = tmp_path / "queues/uid/p1"
    level.mkdir(parents=True)
    (level / "0000000000.segment").write_bytes(b"never read")
    marker = tmp_path / "erasing.queues%2Fuid%2Fp1"
    marker.write_bytes(b"never read")
    async with opened(RealDisk(tmp_path)) as queues:
        assert not queues.storage.damage.pending
    assert not level.exists()
    assert not marker.exists()


def test_recorded_place_is_not_counted_again(tmp_path):
    (tmp_path / "damaged.recorded").write_bytes(b"queues/uid/0000000000.segment 96 64\n")
    damage = DamageLog(RealDisk(tmp_path))
    damage.add_places("queues/uid", [Damage("queues/uid/0000000000.segment", 96, 64, "", torn=False).place])
    assert damage.take().by_owner == {"queues/uid": Finding()}
