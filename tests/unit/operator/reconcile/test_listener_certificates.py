"""What a Store's pods get of a custom certificate's Secret, with a fake API server and fake pods."""

from base64 import b64encode

import pytest

from forebay_operator.certificates import Authority
from forebay_operator.kube.kinds import SECRET
from forebay_operator.reconcile.secret_store import secret_bytes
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
