"""Shovels: their endpoints, access, certificate and status."""

from datetime import timedelta

import pytest
from cryptography import x509

from forebay.cli.kubectl.cluster import Inventory
from forebay.cli.kubectl.objects import Pod, Resource
from forebay.cli.kubectl.problems import problems
from forebay.cli.kubectl.tree import find_trees
from forebay.hosting.addresses import cluster_address
from forebay.hosting.pod import CLIENT_TLS
from forebay.pb.shovel.v1 import shovel_pb2 as pb
from forebay.shovel.configuration import ShovelEnvironment, select
from forebay_operator.kube.kinds import NETWORK_POLICY, POD, SECRET, SHOVEL, STATEFUL_SET, STORE
from forebay_operator.permissions import PERMISSIONS
from forebay_operator.queue import Depth, Key
from forebay_operator.reconcile.secret_store import secret_bytes
from support.kube.operator_harness import conduitnode, outfeed, spill, store
from support.kube.store_readers import SOURCE, shovel

MOVER = Key("Shovel", "news", "mover")
PRINCIPAL = "mover.shovel.news.client.forebay"


@pytest.fixture
async def deployed(harness):
    harness.apply(conduitnode(), store(), shovel())
    await harness.settle()
    return harness


def addresses(harness):
    """The addresses that a real shovel finds in the configuration that its pod was sent."""
    selection = select(
        harness.service("mover", "shovel").document, ("news", "mover"), ShovelEnvironment(address=cluster_address)
    )
    return [each.address for each in selection.endpoints.values()]


def message(harness):
    return harness.kube.get(SHOVEL, "mover")["status"]["conditions"][0]["message"]


@pytest.mark.slow
async def test_shovel_gets_a_pod_with_its_own_client_certificate(deployed):
    assert deployed.ready(SHOVEL, "mover") == ("True", "Applied")
    chain = secret_bytes(deployed.kube.get(SECRET, "mover-shovel-identity"))["tls.crt"]
    names = x509.load_pem_x509_certificate(chain).extensions.get_extension_for_class(x509.SubjectAlternativeName)
    assert names.value.get_values_for_type(x509.DNSName) == [PRINCIPAL]
    spec = deployed.kube.get(STATEFUL_SET, "mover-shovel")["spec"]
    mounts = {each["name"]: each["mountPath"] for each in spec["template"]["spec"]["containers"][0]["volumeMounts"]}
    assert mounts["client-tls"] == mounts["tls"].removesuffix("tls") + CLIENT_TLS
    assert "volumeClaimTemplates" not in spec
    ingress = deployed.kube.get(NETWORK_POLICY, "mover-shovel")["spec"]["ingress"]
    assert [rule["ports"][0]["port"] for rule in ingress] == [7680, 9680]
    assert set(deployed.kube.requests) <= {
        (verb, permission.resource) for permission in PERMISSIONS for verb in permission.verbs
    }


@pytest.mark.slow
async def test_reconciling_an_unchanged_shovel_writes_nothing(deployed):
    await deployed.verify()
    deployed.kube.writes.clear()
    await deployed.verify()
    assert deployed.kube.writes == []


@pytest.mark.slow
async def test_shovel_config_tracks_endpoint_ports_but_not_unrelated_edits(deployed):
    document = deployed.service("mover", "shovel").document
    deployed.apply(store(virtualHosts=[{"name": "app"}]))
    await deployed.settle()
    assert deployed.service("mover", "shovel").document == document
    deployed.apply(store(listeners={"grpc": {"port": 7000}}))
    await deployed.settle()
    assert addresses(deployed)[1] == "shop-store.news.svc:7000"


async def test_shovel_resolves_an_outfeed_endpoint_without_its_spill_in_the_config(harness):
    harness.apply(conduitnode(), spill(), outfeed(), shovel(destination={"outfeed": {"name": "hub"}}))
    await harness.settle()
    assert addresses(harness)[1] == "hub-outfeed.news.svc:7119"


async def test_shovel_is_not_ready_until_its_endpoint_exists(harness):
    harness.apply(conduitnode(), shovel())
    await harness.settle()
    assert harness.ready(SHOVEL, "mover") == ("False", "TargetMissing")
    harness.apply(store())
    await harness.settle()
    assert harness.ready(SHOVEL, "mover") == ("True", "Applied")


@pytest.mark.slow
@pytest.mark.parametrize("obstacle", ["TargetMissing", "AccessDenied"])
async def test_an_unusable_endpoint_blocks_neither_certificate_renewal_nor_a_pause(deployed, obstacle):
    def certificate():
        return secret_bytes(deployed.kube.get(SECRET, "mover-shovel-identity"))["tls.crt"]

    if obstacle == "TargetMissing":
        deployed.delete(STORE, "shop")
    else:
        deployed.apply(store(access=[{"principal": "app.news.client.forebay"}]))
    await deployed.settle()
    before = certificate()
    deployed.clock.advance(timedelta(days=70).total_seconds())
    await deployed.verify()
    assert (deployed.ready(SHOVEL, "mover"), certificate() != before) == (("False", obstacle), True)
    deployed.apply(shovel(pause=True))
    await deployed.settle()
    document = deployed.service("mover", "shovel").document
    assert select(document, ("news", "mover"), ShovelEnvironment(address=cluster_address)).resource.spec.pause


async def test_a_shovel_can_be_paused_while_the_secret_of_a_remote_store_is_missing(harness):
    remote = {"endpoint": "store.example.com:7672", "secretRef": {"name": "missing"}}
    harness.apply(conduitnode(), shovel(destination={"store": {"remote": remote}}, pause=True))
    await harness.settle()
    document = harness.service("mover", "shovel").document
    assert select(document, ("news", "mover"), ShovelEnvironment(address=cluster_address)).resource.spec.pause


async def test_shovel_reports_a_source_replica_that_does_not_exist(deployed):
    deployed.apply(shovel(source={"conduit": SOURCE["conduit"] | {"replica": 1}}))
    await deployed.settle()
    assert "has no pod 1" in message(deployed)


@pytest.mark.slow
async def test_shovel_reports_access_denied_until_the_destination_grants_access(harness):
    harness.apply(conduitnode(), store(access=[{"principal": "app.news.client.forebay"}]), shovel())
    await harness.settle()
    assert harness.ready(SHOVEL, "mover") == ("False", "AccessDenied")
    assert f"{{principal: {PRINCIPAL}, methods: [Publish]}}" in message(harness)
    assert ("Secret", "news", "mover-shovel-identity") not in harness.kube.objects
    assert len(harness.kube.get(STORE, "shop")["spec"]["access"]) == 1
    harness.apply(store(access=[{"principal": PRINCIPAL, "methods": ["Publish"]}]))
    await harness.settle()
    assert harness.ready(SHOVEL, "mover") == ("True", "Applied")


async def test_shovel_cannot_use_the_certificate_of_another_client(harness):
    harness.apply(conduitnode(), store())
    await harness.settle()
    remote = {"endpoint": "shop-store:7672", "secretRef": {"name": "shop-store-client-kubectl"}}
    harness.apply(shovel(destination={"store": {"remote": remote}}))
    await harness.settle()
    assert harness.ready(SHOVEL, "mover") == ("False", "AccessDenied")
    assert ("Secret", "news", "mover-shovel-config") not in harness.kube.objects


@pytest.mark.slow
async def test_shovel_cannot_use_another_clients_certificate_after_its_secret_is_deleted(harness):
    remote = {"endpoint": "shop-store:7672", "secretRef": {"name": "shop-store-client-app"}}
    harness.apply(conduitnode(), store(clients=["app"]))
    await harness.settle()
    harness.apply(shovel(destination={"store": {"remote": remote}}))
    await harness.settle()
    harness.watches_secrets = False
    harness.kube.remove("Secret", "news", "shop-store-client-app")
    # The watch is behind and the spec is unchanged, so the cached copy of the Secret is used.
    await harness.reconciler.reconcile(Key(SHOVEL.kind, "news", "mover"), Depth.RECONCILE)
    assert harness.ready(SHOVEL, "mover") == ("False", "AccessDenied")
    assert ("Secret", "news", "mover-shovel-config") not in harness.kube.objects
    harness.apply(shovel(destination={"store": {"remote": remote}}, maxLag="1m"))
    await harness.settle()
    assert not harness.service("mover", "shovel").document.secrets


async def test_a_paused_shovel_reports_no_backlog(deployed):
    for state, backlog in ((pb.SHOVEL_STATE_RUNNING, 7), (pb.SHOVEL_STATE_PAUSED, None)):
        deployed.service("mover", "shovel").shovel = pb.GetShovelResponse(state=state, backlog=backlog)
        await deployed.reconciler.reconcile(MOVER, Depth.OBSERVE)
        assert deployed.kube.get(SHOVEL, "mover")["status"].get("backlog") == backlog


@pytest.mark.slow
async def test_shovel_lag_sets_backlogged_and_appears_in_the_status_tree(deployed):
    pod = deployed.service("mover", "shovel")
    pod.shovel = pb.GetShovelResponse(state=pb.SHOVEL_STATE_RUNNING)
    await deployed.reconciler.reconcile(MOVER, Depth.OBSERVE)
    assert deployed.condition(SHOVEL, "mover", "Backlogged") == ("False", "KeepsUp")
    pod.shovel = pb.GetShovelResponse(state=pb.SHOVEL_STATE_RETRYING, backlog=7, lag=timedelta(hours=1), lagging=True)
    await deployed.reconciler.reconcile(MOVER, Depth.OBSERVE)
    found = Inventory([Resource(deployed.kube.get(SHOVEL, "mover"))], [Pod(deployed.kube.get(POD, "mover-shovel-0"))])
    [tree] = find_trees(found, "shv/mover")
    assert len(tree.pods) == 1
    assert {"state": "Retrying", "backlog": 7, "lagSeconds": 3600}.items() <= tree.resource.figures.items()
    assert [(each.condition.type, each.condition.reason) for each in problems([tree])] == [("Backlogged", "Behind")]
