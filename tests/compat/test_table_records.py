"""Every kind of record in a Store's tables has a fixture and a description, and keeps its bytes.

The fixture has records that release 0.5.0 has written, by key. Add those of a new kind, and change none.
"""

import json
import re
from types import SimpleNamespace

import pytest

from forebay.store import upgrades
from forebay.store.broker import records as broker
from forebay.store.broker.record_kind import RecordKind
from forebay.store.mqtt import records as mqtt
from support.common.environment import CHECKOUT, DATA

KINDS = {each.prefix: each for area in (broker, mqtt) for each in vars(area).values() if isinstance(each, RecordKind)}
RECORDED = {
    key: value.encode() if isinstance(value, str) else bytes.fromhex(value["hex"])
    for key, value in json.loads((DATA / "table-records-v1.json").read_text()).items()
}


def recorded(kind):
    return {key: value for key, value in RECORDED.items() if key.startswith(kind.prefix)}


@pytest.mark.parametrize("prefix", KINDS)
def test_recorded_records_are_read_and_written_again_with_the_same_bytes(prefix):
    kind, written = KINDS[prefix], {}
    for key, value in kind.items(SimpleNamespace(values=RECORDED)):
        kind.put(SimpleNamespace(put=written.__setitem__), key, value)
    assert written, f"add a record with the prefix {prefix} to the fixture"
    if kind is mqtt.FEEDS:  # The compressed bytes depend on the version of zlib.
        assert [*kind.items(SimpleNamespace(values=written))] == [*kind.items(SimpleNamespace(values=RECORDED))]
    else:
        assert written == recorded(kind)


def test_each_recorded_record_belongs_to_exactly_one_kind():
    assert sorted(key for kind in KINDS.values() for key in recorded(kind)) == sorted(RECORDED)


def test_docstrings_list_each_prefix():
    assert [prefix for prefix in KINDS if f"`{prefix}`" not in broker.__doc__ + mqtt.__doc__] == []


@pytest.mark.slow
def test_tables_are_changed_only_through_the_kinds_of_the_two_modules():
    store = CHECKOUT / "services/forebay/store"
    sources = {str(file.relative_to(store)): file.read_text() for file in store.rglob("*.py")}

    def files_with(pattern):
        return sorted(name for name, source in sources.items() if re.search(pattern, source))

    assert files_with(r"(table|mqtt_state)\.(put|put_later|delete)\(") == ["broker/record_kind.py"]
    assert files_with(r"= RecordKind\b") == ["broker/records.py", "mqtt/records.py"]


def changing_json(change):
    return lambda value: json.dumps(change(json.loads(value))).encode()


def longer(array):
    return [*array, "added"]


def with_member(record):
    return record | {"added": 1}


def longer_progress(record):
    cursor, last_id, in_flight, snapshots = record
    return longer([cursor, last_id, [*map(longer, in_flight)], [*map(longer, snapshots)]])


ADDITIONS = {
    "queue/": changing_json(lambda record: with_member(record) | {"declaration": with_member(record["declaration"])}),
    "undo/": changing_json(with_member),
    "session/": changing_json(longer),
    "filter/": changing_json(longer),
    "progress/": changing_json(longer_progress),
    "grants/": changing_json(lambda grants: [longer([longer(scope), *rest]) for scope, *rest in grants]),
    **dict.fromkeys(
        ("share/", "requeue/", "undo-uptime", "interrupted/will/", "keep-alive/will/"), lambda value: value + b" added"
    ),
}


@pytest.mark.parametrize("prefix", ADDITIONS)
def test_fields_that_a_later_release_adds_are_ignored(prefix):
    decode = KINDS[prefix].value.decode
    for value in recorded(KINDS[prefix]).values():
        assert decode(ADDITIONS[prefix](value)) == decode(value)


def test_fields_that_a_later_release_adds_to_an_owner_are_ignored():
    for value in recorded(broker.FORWARDING).values():
        extended = changing_json(lambda owners: [*map(longer, owners)])(value)
        assert broker.decode_owners(extended) == broker.decode_owners(value)
        assert not upgrades.has_former_owners(extended)
