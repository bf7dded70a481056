"""What a Store's pods get of a custom certificate's Secret, with a fake API server and fake pods."""

from base64 import b64encode
from contextlib import nullcontext
from datetime import UTC, datetime

import pytest
from cryptography.x509 import DNSName

from forebay.common.errors import PermissionDeniedError
from forebay.common.security.certificates import ServerAsClient
from forebay.runtime.security.peer_certificates import CertificateChecker, parse_peer_certificate
from forebay_operator.certificates import Authority
from forebay_operator.kube.kinds import SECRET
from forebay_operator.reconcile.secret_store import secret_bytes
from support.common.certificate_authority import CertificateAuthority, mount
from support.kube.listed_clients import applied
from support.kube.operator_harness import secret, store


@pytest.mark.parametrize("listener", ["amqps", pytest.param("management", marks=pytest.mark.slow)])
async def test_untrusted_ca_is_kept_from_pods_that_may_not_know_the_field(harness, listener):
    async def keys(**options):
        await applied(harness, store(listeners={listener: {"tls": {"secretRef": {"name": "own"}, **options}}}))
        return set(harness.service("shop", "store").document.secrets["news/own"])

    harness.apply(secret("own", **dict.fromkeys(("tls.crt", "tls.key", "ca.crt"))))
    assert await keys() == {"tls.crt", "tls.key", "ca.crt"}
    assert await keys(trustClients=False) == {"tls.crt", "tls.key"}


async def test_untrusted_ca_of_a_service_reaches_only_its_clients(harness):
    company = Authority.make("company", harness.now()).issue(["mq.example.com"], harness.now())
    files = {"tls.crt": company.chain, "tls.key": company.key, "ca.crt": company.authorities}
    own = secret("own") | {"data": {key: b64encode(pem).decode() for key, pem in files.items()}}
    await applied(harness, own, store(tls={"secretRef": {"name": "own"}, "trustClients": False}))
    assert company.authorities in secret_bytes(harness.kube.get(SECRET, "shop-store-client-kubectl"))["ca.crt"]
    assert company.authorities not in secret_bytes(harness.kube.get(SECRET, "shop-store-tls"))["ca.crt"]


@pytest.mark.parametrize("trust", [{}, {"trustClients": True}])
async def test_ca_of_a_service_issues_clients_only_if_it_is_trusted(harness, tmp_path, trust):
    now = datetime.now(UTC)
    harness.clock.advance((now - harness.now()).total_seconds())
    company = CertificateAuthority("company")
    chain, key = company.issue("mq", DNSName("shop-store.news.svc"))
    files = {"tls.crt": chain, "tls.key": key, "ca.crt": company.pem}
    own = secret("own") | {"data": {key: b64encode(pem).decode() for key, pem in files.items()}}
    await applied(harness, own, store(tls={"secretRef": {"name": "own"}, **trust}))
    served = secret_bytes(harness.kube.get(SECRET, "shop-store-tls"))
    await harness.verify()
    assert (served["tls.crt"], served) == (chain, secret_bytes(harness.kube.get(SECRET, "shop-store-tls")))
    checker = CertificateChecker(mount(tmp_path / "tls", served))
    plugin = secret_bytes(harness.kube.get(SECRET, "shop-store-client-kubectl"))["tls.crt"]
    as_client = ServerAsClient(tmp_path / "tls").current.chain
    assert (as_client == chain) == bool(trust)
    for pem in (plugin, as_client):
        checker.check(parse_peer_certificate(pem))
    stranger = parse_peer_certificate(company.issue("wiki", DNSName("wiki.example.com"))[0] + plugin)
    checker.check(stranger._replace(chain=(), is_device=True))
    with nullcontext() if trust else pytest.raises(PermissionDeniedError, match=r"wiki\.example\.com.*trustClients"):
        checker.check(stranger)
    with nullcontext() if trust else pytest.raises(PermissionDeniedError, match="trusted only for servers"):
        checker.check(parse_peer_certificate(chain))
