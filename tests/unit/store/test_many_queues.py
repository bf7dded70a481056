"""A change to a configuration with many resources does not repeat the work for the unchanged ones."""

import threading
from importlib.metadata import entry_points
from unittest.mock import patch

import pytest

from forebay.api import Manifests, manifests, read_objects
from forebay.api.manifests import read_object
from forebay.hosting.documents import build_document
from forebay.runtime import ConfigDocument
from forebay.runtime.config import changes
from forebay.runtime.config.applier import Configuration
from forebay.runtime.config.document import decode, encode
from forebay.runtime.security.secret import Secret
from forebay.store import configuration
from forebay.store.backing import registry
from support.common.manifests import NAMESPACE, announcer, forwarder, outfeed, peerfeed, store, storequeue
from support.store.socketless import SocketlessStore


def test_reading_a_configuration_scans_the_packages_once():
    document = ConfigDocument(1, (store(), *(storequeue(f"q{number}", implementation="other") for number in range(5))))
    with patch.object(configuration, "entry_points", wraps=entry_points) as scan:
        assert len(configuration.select(document, (NAMESPACE, "main")).rejected("StoreQueue")) == 5
    assert scan.call_count == 1


def test_queue_implementation_lookup_is_cached():
    registry.opener("variable")
    with patch.object(registry, "entry_points", wraps=entry_points) as scan:
        registry.opener("variable")
    assert scan.call_count == 0


def test_built_in_queue_implementation_needs_no_entry_point_scan():
    with patch.object(configuration, "entry_points") as scan:
        assert configuration.select(ConfigDocument(1, (store(), storequeue())), (NAMESPACE, "main")).queues
    assert scan.call_count == 0


@pytest.mark.parametrize(("parent", "child"), [(store, storequeue), (outfeed, peerfeed), (announcer, forwarder)])
def test_planning_a_change_validates_and_compares_only_the_new_resource(parent, child):
    before, after = (ConfigDocument(1, (parent(), *(child(f"c{n}") for n in range(count)))) for count in (20, 21))
    read_objects(before.manifests)
    with (
        patch.object(manifests, "read_object", wraps=manifests.read_object) as read,
        patch.object(changes, "_content") as content,
    ):
        found = changes.compare(before, after, (parent()["kind"], NAMESPACE, "main"))
    assert (read.call_count, content.call_count) == (1, 0)
    assert [name for (*_, name), change in found.items() if change.action is changes.Action.ADD] == ["c20"]


def test_validation_cache_distinguishes_equal_values_of_different_types():
    assert not read_objects([store(), storequeue(durable=True)])[1].violations
    assert read_objects([store(), storequeue(durable=1)])[1].violations


def test_missing_parent_violation_is_not_cached():
    assert read_objects([storequeue()])[0].violations
    assert not read_objects([storequeue(), store()])[0].violations


def test_document_from_files_shares_its_parsed_resources_with_the_same_one_from_grpc():
    local = build_document(Manifests(tuple(each.resource for each in read_objects([store(), storequeue()]))), 1)
    first, second = (read_objects(each.manifests)[1] for each in (local, decode(2, encode(local))))
    assert first.resource is second.resource


def test_secrets_are_compared_once_for_all_resources():
    resources = store(), *(storequeue(f"q{number}") for number in range(5))
    before, after = (ConfigDocument(1, resources, {"default/a": {"key": Secret("x")}}) for _ in range(2))
    with patch.object(Secret, "__eq__", return_value=True) as compared:
        changes.compare(before, after, ("Store", NAMESPACE, "main"))
    assert compared.call_count == 1


@pytest.mark.slow
async def test_large_configuration_is_parsed_off_the_event_loop(tmp_path):
    def note_thread(*arguments, **options):
        threads.add(threading.current_thread())
        return read_object(*arguments, **options)

    threads = set()
    document = ConfigDocument(1, (store(), *(storequeue(f"large{number}") for number in range(101))))
    async with SocketlessStore(tmp_path).running() as running:
        with patch.object(manifests, "read_object", note_thread):
            await Configuration(running.service.apply, running.service).plan(document)
    assert threads
    assert threading.current_thread() not in threads
