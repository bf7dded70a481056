"""The NetworkPolicies of services, by default and when the chart values name their clients and monitors."""

import pytest

from support.kube.operator_objects import (
    all_objects,
    announcer,
    conduitnode_with_listeners,
    find_one,
    objects_of_announcer,
    objects_of_conduitnode,
    objects_of_outfeed,
    objects_of_router,
    objects_of_store,
    outfeed,
    router,
    settings,
    store,
)
from support.kube.policy_peers import OWN_NAMESPACE, pods_in

OPERATOR, CLIENT, MONITOR = ({"podSelector": {"matchLabels": {"app": name}}} for name in ("op", "shop", "monitor"))
FOREBAY = {"podSelector": {"matchLabels": {"app.kubernetes.io/part-of": "forebay"}}}
CLIENTS, MONITORS = [OPERATOR, FOREBAY, CLIENT], [OPERATOR, FOREBAY, MONITOR]
NARROWED = settings(networkPolicy={"clients": [CLIENT], "metrics": [MONITOR], "operator": [OPERATOR]})
DEFAULT = settings(networkPolicy={"operator": [OPERATOR]})
INSIDE = {"type": "ClusterIP"}
SECRET = {"secretRef": {"name": "keys", "key": "key"}}
ROUTER_LISTENERS = {"tcp": {}, "udp": {"keyFrom": SECRET}}
FEEDERS = {"users": [{"username": "us", "passwordFrom": SECRET}]}
NETWORKS = {"allow": ["192.0.2.0/24"]}


def peers(objects):
    """Return the peers of each port, in the order of the listeners. None admits any address."""
    return [rule.get("from") for rule in find_one(objects, "NetworkPolicy")["spec"]["ingress"]]


unexposed_services = pytest.mark.parametrize(
    ("build", "service"),
    [
        (objects_of_announcer, announcer()),
        (objects_of_conduitnode, conduitnode_with_listeners()),
        (objects_of_router, router(listeners=ROUTER_LISTENERS)),
        (objects_of_outfeed, outfeed(listeners={"nntp": FEEDERS})),
        (objects_of_outfeed, outfeed(listeners={"nntp": NETWORKS})),
        (objects_of_outfeed, outfeed(listeners={"nntp": {}})),
        (objects_of_store, store(listeners={"amqp": {}, "mqtt": {}}, externalService=INSIDE)),
    ],
    ids=["announcer", "conduitnode", "router", "outfeed-users", "outfeed-allow", "outfeed", "store"],
)


@unexposed_services
def test_unexposed_ports_admit_their_namespace_by_default_and_metrics_also_monitoring(build, service):
    *client_ports, health = peers(build(service, DEFAULT))
    for admitted in client_ports:
        assert [peer for peer in admitted if peer != {"ipBlock": {"cidr": "192.0.2.0/24"}}] == [OPERATOR, OWN_NAMESPACE]
    assert health == [OPERATOR, OWN_NAMESPACE, pods_in("monitoring")]


@unexposed_services
def test_unexposed_service_has_no_load_balancer_or_node_port(build, service):
    assert {body["spec"]["type"] for body in build(service) if body["kind"] == "Service"} == {"ClusterIP"}


@pytest.mark.parametrize(
    ("kind", "holder"),
    [("ClusterIP", "shop-store"), ("NodePort", "shop-store-pods"), ("LoadBalancer", "shop-store-pods")],
)
def test_health_port_is_on_exactly_one_service_which_is_not_exposed(kind, holder):
    services = [body for body in objects_of_store(store(service={"type": kind})) if body["kind"] == "Service"]
    found = [
        body["metadata"]["name"] for body in services for port in body["spec"]["ports"] if port["name"] == "health"
    ]
    assert found == [holder]


@unexposed_services
def test_every_unexposed_port_admits_only_the_chosen_peers_and_forebay(build, service):
    *client_ports, health = peers(build(service, NARROWED))
    assert client_ports == [CLIENTS] * len(client_ports)
    assert health == MONITORS


def test_ports_of_a_load_balancer_stay_open():
    assert peers(objects_of_announcer(announcer(externalService={}), NARROWED)) == [CLIENTS, None, None, MONITORS]
    linked = router(listeners=ROUTER_LISTENERS, externalService={})
    assert peers(objects_of_router(linked, NARROWED)) == [CLIENTS, CLIENTS, None, MONITORS]
    exposed = store(listeners={"amqp": {}, "mqtt": {}}, externalService={"listeners": ["mqtt"]})
    assert peers(objects_of_store(exposed, NARROWED)) == [CLIENTS, CLIENTS, None, MONITORS]


@pytest.mark.parametrize("nntp", [FEEDERS, NETWORKS])
def test_exposed_client_service_keeps_its_clients_but_not_its_metrics_open(nntp):
    exposed = outfeed(listeners={"nntp": nntp}, service={"type": "NodePort"})
    assert peers(objects_of_outfeed(exposed, NARROWED)) == [*peers(objects_of_outfeed(exposed))[:2], MONITORS]


def test_ports_for_forebay_alone_do_not_admit_the_clients():
    mirrored = store(mirrors=1, listeners={"amqp": {}})
    assert peers(objects_of_store(mirrored, NARROWED))[2] == peers(objects_of_store(mirrored))[2]


def test_empty_list_admits_only_forebay_and_leaves_the_other_audience_alone():
    chosen = settings(networkPolicy={"clients": [], "operator": [OPERATOR]})
    assert peers(objects_of_store(chosen=chosen)) == [
        [OPERATOR, FOREBAY],
        [OPERATOR, OWN_NAMESPACE, pods_in("monitoring")],
    ]


@pytest.mark.parametrize(("chosen", "others"), [(DEFAULT, [OPERATOR, OWN_NAMESPACE]), (NARROWED, CLIENTS)])
def test_client_ports_admit_the_namespaces_that_the_manifest_names(chosen, others):
    grants = [{"namespace": "team", "names": ["team.*"]}]
    shared = store(grants=grants, clients=["till"], clientNamespaces={"till": "front", "removed": "former"})
    grpc, health = peers(objects_of_store(shared, chosen))
    assert grpc == [*others, pods_in("front", "team")]
    assert health == peers(objects_of_store(chosen=chosen))[1]


def test_narrowing_changes_nothing_but_the_policies():
    changed = {new["kind"] for old, new in zip(all_objects(), all_objects(chosen=NARROWED), strict=True) if old != new}
    assert changed == {"NetworkPolicy"}
