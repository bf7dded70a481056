"""How the catalog assigns stored data to resources."""

import codecs

import pytest
from hypothesis import given
from hypothesis import strategies as st

from forebay.lifecycle import catalog_file
from forebay.lifecycle.catalog import Catalog, ChildResource, DataState

SERVICE = "Store", "default", "main"
VERSION_1 = b"""{"version": 1, "kind": "Store", "namespace": "old", "name": "old", "uid": "s", "entries": [
{"id": "1", "name": "a", "uid": "7", "state": "missing", "immutable": {"durable": true},
 "spec": {}, "detached_seconds": 9}
]}
"""


def children(**uids):
    return [ChildResource(name, uid, {}) for name, uid in uids.items()]


def served(catalog):
    return {entry.name: entry.id for entry in catalog.attached()}


@pytest.fixture
def catalog():
    catalog = Catalog(*SERVICE)
    catalog.assign("s", children(a="1"))
    return catalog


@pytest.mark.parametrize(
    ("uids", "expected"),
    [({"a": "2"}, {"a": "1"}), ({"b": "1"}, {"b": "1"}), ({"b": "2"}, {"b": "2"}), ({"a": ""}, {"a": "1"})],
)
def test_stored_data_is_matched_to_a_resource_by_name_then_by_uid(catalog, uids, expected):
    catalog.assign("s", children(**uids))
    assert served(catalog) == expected


def test_name_match_takes_precedence_over_a_copied_uid(catalog):
    catalog.assign("s", children(b="1", a="2"))
    assert served(catalog)["a"] == "1" != served(catalog)["b"]


@pytest.mark.parametrize(("service", "uid", "expected"), [("s", "2", "2"), ("s", "1", "1"), ("restored", "2", "1")])
def test_data_of_a_deleted_resource_is_adopted_only_by_same_uid_or_after_restore(catalog, service, uid, expected):
    catalog.assign("s", [], deleting=True)
    catalog.assign(service, children(a=uid), deleting=True)
    assert served(catalog) == {"a": expected}


def test_a_restored_service_may_arrive_before_its_children(catalog):
    for found in ([], [], children(a="2")):
        catalog.assign("restored", found, deleting=True)
    assert served(catalog) == {"a": "1"}


def test_replaced_data_is_never_adopted_automatically(catalog):
    catalog.assign("s", children(a="2"), deleting=True)
    del catalog.entries["2"]
    catalog.assign("restored", children(a="3"))
    assert served(catalog) == {"a": "3"}


def test_data_from_before_catalogs_is_matched_by_uid_and_checked():
    catalog = Catalog(*SERVICE)
    catalog.discover({"1": {}, "2": {"maxPriority": 3}})
    conflicts = catalog.assign("s", [ChildResource("a", "1", {}), ChildResource("b", "2", {}, {"maxPriority": 0})])
    assert (served(catalog), conflicts["b"].field) == ({"a": "1"}, "spec.maxPriority")


UIDS = st.sampled_from(["", "1", "2", "3"])
NAMES = st.sampled_from("abc")


@pytest.mark.slow
@given(st.lists(st.tuples(UIDS, st.dictionaries(NAMES, UIDS), st.booleans(), st.none() | NAMES), max_size=8))
def test_random_assignments_never_lose_or_share_a_catalog_entry(steps):
    catalog = Catalog(*SERVICE)
    for service, uids, deleting, target in steps:
        before = set(catalog.entries)
        if target and catalog.detached():
            catalog.rename(catalog.detached()[0].id, target)
        catalog.assign(service, children(**uids), deleting=deleting)
        names = [entry.name for entry in catalog.entries.values() if entry.state is not DataState.REPLACED]
        assert before <= catalog.entries.keys()
        assert served(catalog).keys() == uids.keys()
        assert len(names) == len(set(names))


@pytest.mark.parametrize("content", [VERSION_1, codecs.BOM_UTF8 + VERSION_1.replace(b"\n", b"\r\n\r\n")])
def test_catalog_format_version_1_is_read_and_written_as_version_2(tmp_path, content):
    catalog_file.write(tmp_path, content)
    catalog = catalog_file.read(tmp_path, SERVICE)
    assert [(each.id, each.name, each.detached_seconds) for each in catalog.detached()] == [("1", "a", 9)]
    catalog_file.write(tmp_path, catalog_file.CatalogEncoder().encode(catalog))
    assert catalog_file.read(tmp_path, SERVICE) == catalog
    assert (tmp_path / catalog_file.NAME).read_bytes().startswith(b'{"version": 2,')


@pytest.mark.parametrize(
    ("old", "new", "problem"),
    [
        (b'"version": 1', b'"version": 3', "format version 3"),
        (b"Store", b"Outfeed", "holds Outfeed data"),
        (b'"id": "1"', b'"id": "../x"', "is not an ID"),
        (b"missing", b"lost", r"entries\.0\.state"),
        (b"entries", b"other", "'entries' is missing"),
        (b"]}", b"", "line 5"),
    ],
)
def test_invalid_catalog_file_raises_a_descriptive_error(tmp_path, old, new, problem):
    catalog_file.write(tmp_path, VERSION_1.replace(old, new))
    with pytest.raises(catalog_file.CatalogError, match=problem):
        catalog_file.read(tmp_path, SERVICE)
