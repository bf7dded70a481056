"""The steps by which a managed Spill changes its transport, with a fake API server and fake pods."""

import pytest
from cryptography import x509
from cryptography.x509.oid import ExtendedKeyUsageOID

from forebay.runtime import Degradation
from forebay.spill.redis.address import parse_url
from forebay_operator.configuration import secret_texts
from forebay_operator.kube.kinds import OUTFEED, POD, SECRET, SERVICE, SPILL, STATEFUL_SET
from support.kube.listed_clients import applied
from support.kube.operator_harness import OperatorHarness, outfeed, spill

PLAIN, TLS = 6379, 6380
DAY = 86_400


def address(harness):
    """Return the address that the Outfeed has been sent."""
    return parse_url(harness.service().document.secrets["news/main-valkey"]["url"].reveal())


def ports(harness):
    """Return the port that the Outfeed is to use, and the open ones."""
    served = {each["port"] for each in harness.kube.get(SERVICE, "main-valkey")["spec"]["ports"]}
    return address(harness).endpoints[0].port, served


async def replace_pod(harness, name):
    harness.delete(POD, name)
    await harness.settle()
    await harness.verify()


@pytest.fixture
async def switching(harness):
    await applied(harness, spill(managed={"tls": False}), outfeed())
    await applied(harness, spill(managed={"tls": None}))
    return harness


@pytest.mark.slow
@pytest.mark.parametrize(("old", "new"), [(PLAIN, TLS), pytest.param(TLS, PLAIN, marks=pytest.mark.slow)])
async def test_old_port_stays_open_until_the_last_pod_has_left_it(harness, old, new):
    await applied(harness, spill(managed={"tls": old == TLS}), outfeed())
    assert ports(harness) == (old, {old})
    await applied(harness, spill(managed={"tls": new == TLS}))
    assert ports(harness) == (old, {old, new})
    harness.restart()
    await replace_pod(harness, "main-valkey-0")
    assert ports(harness) == (new, {old, new})
    assert harness.ready(SPILL, "main") == ("False", "SwitchingTls")
    await replace_pod(harness, "hub-outfeed-0")
    assert ports(harness) == (new, {new})


@pytest.mark.slow
@pytest.mark.parametrize(("old", "new"), [(PLAIN, TLS), (TLS, PLAIN)])
async def test_lost_secret_skips_no_step_of_a_switch(harness, old, new):
    await applied(harness, spill(managed={"tls": old == TLS}), outfeed())
    await applied(harness, spill(managed={"tls": new == TLS}))
    harness.delete(SECRET, "main-valkey")
    await harness.verify()
    await harness.verify()
    assert ports(harness) == (old, {old, new})


async def test_service_that_cannot_reach_the_server_is_not_restarted(switching):
    switching.service().degradations = (Degradation("SpillUnavailable", "loading", "Spill", "main"),)
    await switching.verify()
    await replace_pod(switching, "main-valkey-0")
    assert ports(switching)[0] == PLAIN
    switching.service().degradations = ()
    await switching.verify()
    await switching.verify()
    assert ports(switching)[0] == TLS


@pytest.mark.slow
async def test_paused_service_keeps_the_old_port_open_until_it_is_resumed(switching):
    switching.annotate(OUTFEED, "hub", **{"forebay.dev/paused": "true"})
    await replace_pod(switching, "main-valkey-0")
    await replace_pod(switching, "hub-outfeed-0")
    assert ports(switching) == (PLAIN, {PLAIN, TLS})
    switching.annotate(OUTFEED, "hub", **{"forebay.dev/paused": None})
    await switching.settle()
    await replace_pod(switching, "hub-outfeed-0")
    assert ports(switching) == (TLS, {TLS})


@pytest.mark.slow
async def test_service_trusts_each_certificate_in_advance_and_nothing_restarts(harness):
    def workloads():
        return [harness.kube.get(STATEFUL_SET, name)["spec"] for name in ("main-valkey", "hub-outfeed")]

    await applied(harness, spill(managed={}), outfeed())
    before, issuers = workloads(), set()
    for days in (61, 2400, 2, 61, 61):
        trusted = x509.load_pem_x509_certificates(address(harness).options.ssl_ca_data.encode())
        harness.clock.advance(days * DAY)
        await harness.verify()
        chain = secret_texts(harness.kube.get(SECRET, "main-valkey"))["tls.crt"]
        certificate = x509.load_pem_x509_certificate(chain.encode())
        assert certificate.not_valid_after_utc > harness.now()
        assert certificate.issuer in [each.subject for each in trusted]
        issuers.add(certificate.issuer)
    assert (len(issuers), workloads()) == (2, before)
    usages = certificate.extensions.get_extension_for_class(x509.ExtendedKeyUsage).value
    assert list(usages) == [ExtendedKeyUsageOID.SERVER_AUTH]


@pytest.mark.slow
async def test_both_containers_get_the_amounts_that_a_quota_may_require():
    harness = OperatorHarness(valkey={"resources": {"requests": {"cpu": "200m"}, "limits": {"cpu": "1"}}})
    await applied(harness, spill(managed={}))
    pod = harness.kube.get(POD, "main-valkey-0")
    resources = [each["resources"] for each in pod["spec"]["containers"]]
    assert [(each["requests"]["cpu"], each["limits"].get("cpu")) for each in resources] == [("200m", "1")] * 2


async def test_server_behind_tls_listens_only_on_loopback(harness):
    await applied(harness, spill(managed={}))
    server, _ = harness.kube.get(POD, "main-valkey-0")["spec"]["containers"]
    assert server["command"][-2:] == ["--bind", "127.0.0.1"]
