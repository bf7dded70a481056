"""Resource UIDs that are persisted in the data directory."""

from contextlib import suppress
from itertools import count
from unittest.mock import patch

import pytest

from forebay.api import Manifests, UidsError, with_uids
from forebay.api.manifests import read_object
from forebay.api.uids import UIDS_FILE, write_uids
from support.common.sync_recorder import recorded_syncs
from unit.api.samples import OUTFEED, PEERFEED, SPILL, changed


@pytest.fixture
def new_uid():
    numbers = count(1)
    return lambda: f"uid-{next(numbers)}"


def manifests(*values):
    return Manifests(tuple(read_object(value).resource for value in values))


def uids(named):
    return [resource.metadata.uid for resource in named.resources]


def test_each_resource_is_assigned_its_own_uid(tmp_path, new_uid):
    assert uids(with_uids(manifests(SPILL, OUTFEED), tmp_path, new_uid)) == ["uid-1", "uid-2"]


def test_generated_uids_are_distinct_uuids(tmp_path):
    [first, second] = uids(with_uids(manifests(SPILL, OUTFEED), tmp_path))
    assert len({first, second}) == 2
    assert len(first) == 36


def test_assigned_uids_persist_across_reloads(tmp_path, new_uid):
    with_uids(manifests(SPILL, OUTFEED), tmp_path, new_uid)
    assert uids(with_uids(manifests(PEERFEED, OUTFEED, SPILL), tmp_path, new_uid)) == ["uid-3", "uid-2", "uid-1"]


def test_resource_that_is_removed_and_added_again_keeps_its_uid(tmp_path, new_uid):
    with_uids(manifests(SPILL, OUTFEED), tmp_path, new_uid)
    with_uids(manifests(SPILL), tmp_path, new_uid)
    assert uids(with_uids(manifests(SPILL, OUTFEED), tmp_path, new_uid)) == ["uid-1", "uid-2"]


def test_same_name_in_another_kind_or_namespace_gets_another_uid(tmp_path, new_uid):
    same = [changed(SPILL, "metadata.name", "main"), OUTFEED, changed(OUTFEED, "metadata.namespace", "news")]
    assert uids(with_uids(manifests(*same), tmp_path, new_uid)) == ["uid-1", "uid-2", "uid-3"]


def test_uid_from_the_manifest_is_used_and_persisted(tmp_path, new_uid):
    given = changed(SPILL, "metadata.uid", "given")
    assert uids(with_uids(manifests(given), tmp_path, new_uid)) == ["given"]
    assert uids(with_uids(manifests(SPILL), tmp_path, new_uid)) == ["given"]


def test_assigning_uids_leaves_specs_and_secrets_unchanged(tmp_path, new_uid):
    before = Manifests(manifests(OUTFEED).resources, {"default/redis": {"url": "x"}})
    after = with_uids(before, tmp_path, new_uid)
    assert after.secrets == before.secrets
    assert after.resources[0].spec == before.resources[0].spec


def test_uid_file_is_not_rewritten_without_new_resources(tmp_path, new_uid):
    with_uids(manifests(SPILL), tmp_path, new_uid)
    inode = (tmp_path / "uids").stat().st_ino
    with_uids(manifests(SPILL), tmp_path, new_uid)
    assert (tmp_path / "uids").stat().st_ino == inode


def test_assigning_uids_creates_a_missing_data_directory(tmp_path, new_uid):
    with_uids(manifests(SPILL), tmp_path / "data" / "main", new_uid)
    assert [file.name for file in (tmp_path / "data" / "main").iterdir()] == ["uids"]


@pytest.mark.parametrize("text", ["", "{", "[]", '{"a": 5}', "\xff"])
def test_corrupt_uid_file_is_an_error(tmp_path, text):
    (tmp_path / "uids").write_bytes(text.encode("latin-1"))
    with pytest.raises(UidsError, match="uids: is not a JSON object of strings; restore the file, or delete it"):
        with_uids(manifests(SPILL), tmp_path)


def test_uids_are_replaced_atomically_and_survive_a_power_loss(tmp_path):
    path = tmp_path / UIDS_FILE
    with recorded_syncs(tmp_path) as syncs:
        write_uids(path, {"Store/default/main": "uid"})
        assert syncs.durable() == syncs.current()
        assert syncs.versions(UIDS_FILE) == {None, path.read_bytes()}


def test_uids_whose_rename_was_not_synced_survive_a_power_loss_after_the_next_call(tmp_path, new_uid):
    with recorded_syncs(tmp_path) as syncs:
        with patch("forebay.api.uids._sync_directory", side_effect=OSError), suppress(OSError):
            with_uids(manifests(SPILL), tmp_path, new_uid)
        with_uids(manifests(SPILL), tmp_path, new_uid)
        assert syncs.durable() == syncs.current()
