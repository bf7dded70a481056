"""The Shovel manifest, and the addresses of its endpoints."""

import pytest

from forebay.api import read_objects
from forebay.hosting.addresses import cluster_address
from forebay.runtime import ConfigDocument
from forebay.runtime.config.changes import compare
from forebay.shovel.configuration import ShovelEnvironment, select
from support.common.manifests import conduitnode, router, shovel, store

FROM_THREAD = {"router": {"name": "main", "thread": "archive"}}
TO_STORE = {"store": {"name": "main", "address": "out"}}


def to_router(**fields):
    return {"router": {"name": "main", **fields}}


def selected(**spec):
    document = ConfigDocument(1, (store(), conduitnode(), router(), shovel(**spec)))
    namespace = read_objects(document.manifests)[0].namespace
    return select(document, (namespace, "main"), ShovelEnvironment(address=cluster_address)), namespace


def test_a_subscription_is_read_at_one_pod_and_a_store_at_its_service():
    source = {"conduit": {"name": "main", "subscription": "all", "replica": 1}}
    selection, namespace = selected(source=source, destination=TO_STORE)
    assert [each.address for each in selection.endpoints.values()] == [
        f"main-conduitnode.{namespace}.svc@main-conduitnode-1.main-conduitnode-pods.{namespace}.svc:7449",
        f"main-store.{namespace}.svc:7672",
    ]


@pytest.mark.parametrize(
    ("spec", "field", "problem"),
    [
        ({"destination": {}}, "spec.destination.store", "set one of store, conduit, router or outfeed"),
        ({"destination": {"store": {"name": "other"}}}, "spec.destination.store.name", "Store other not found"),
        ({"destination": {"store": {"address": "a"}}}, "spec.destination.store.name", "set one of name or remote"),
        ({"destination": {"router": {"name": "main"}}}, "spec.destination.router.thread", "thread or group"),
        ({"destination": {"conduit": {"name": "main", "uri": "/a/*"}}}, "spec.destination.conduit.uri", "wildcards"),
        ({"destination": TO_STORE, "deadLetter": {"name": "main"}}, "spec.deadLetter.address", "required"),
        ({"destination": {"store": {"name": "main"}}}, "spec.destination", "leads back to the source"),
        ({"destination": {"store": {"name": "main", "queue": "shop::"}}}, "spec.destination.store.queue", "no queue"),
        ({"destination": to_router(thread="skal-x")}, "spec.destination.router.thread", "reserved"),
        ({"destination": to_router(group="x" * 300)}, "spec.destination.router.group", "300 characters"),
        ({"destination": to_router(group="g", messageName="x" * 300)}, "spec.destination.router.messageName", "300"),
        (
            {"source": {"router": {"name": "main", "thread": "skal"}}, "destination": TO_STORE},
            "spec.source.router.thread",
            "reserved",
        ),
        ({"source": FROM_THREAD, "destination": to_router(thread="archive")}, "spec.destination", "leads back"),
        ({"source": FROM_THREAD, "destination": to_router(thread="archive@local")}, "spec.destination", "leads back"),
        ({"destination": {"conduit": {"name": "main", "uri": "/a//b"}}}, "spec.destination.conduit.uri", "single /"),
        (
            {
                "source": {"conduit": {"name": "main", "subscription": "all", "create": {"uri": "/plant/**"}}},
                "destination": {"conduit": {"name": "main", "uri": "/plant/copy"}},
            },
            "spec.destination",
            "leads back to the source",
        ),
        (
            {"destination": {"store": {"remote": {"endpoint": "a:1", "secretRef": {"name": "far"}}}}},
            "spec.destination.store.remote.secretRef",
            "tls.crt not found in Secret far",
        ),
    ],
)
def test_an_invalid_shovel_is_refused_with_its_field(spec, field, problem):
    selection, _ = selected(**spec)
    [violation] = selection.results[0].violations
    assert selection.resource is None
    assert violation.field == field
    assert problem in violation.description


def test_same_thread_name_in_another_domain_is_not_a_loop():
    selection, _ = selected(source=FROM_THREAD, destination=to_router(thread="archive@west"))
    assert selection.resource is not None


def test_a_plan_does_not_report_a_former_endpoint_as_removed():
    before, after = (
        ConfigDocument(1, (store(), router(), shovel(destination=destination)))
        for destination in ({"router": {"name": "main", "thread": "bob"}}, TO_STORE)
    )
    identity = read_objects(after.manifests)[-1].identity
    assert list(compare(before, after, identity)) == [identity]


@pytest.mark.parametrize(("queue", "exchange"), [("billing::outbox", "billing::amq.topic"), ("outbox", None)])
def test_messages_and_dead_letters_stay_in_the_virtual_host_of_the_source(queue, exchange):
    source = {"store": {"name": "main", "queue": queue}}
    selection, _ = selected(source=source, destination=TO_STORE, deadLetter={"name": "main", "address": "failed"})
    _, *destinations = selection.endpoints.values()
    assert [each.spec.exchange for each in destinations] == [exchange, exchange]
