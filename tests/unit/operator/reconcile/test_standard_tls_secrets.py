"""`spec.tls` with a Secret as `kubectl create secret tls` writes it, which has no CA."""

from base64 import b64decode, b64encode
from datetime import UTC, datetime

import pytest
from cryptography.x509 import DNSName

from forebay_operator.conditions.common import find_condition
from forebay_operator.kube.kinds import SECRET, STORE
from support.common.certificate_authority import CertificateAuthority
from support.kube.operator_harness import OperatorHarness, secret, store

NAME = DNSName("shop-store.news.svc")
COMPANY = CertificateAuthority("company")


def secret_with(name, files):
    return secret(name) | {"data": {key: b64encode(value).decode() for key, value in files.items()}}


async def reconciled(chain, key, **tls):
    env = OperatorHarness()
    env.clock.now += (datetime.now(UTC) - env.now()).total_seconds()
    env.apply(secret_with("own", {"tls.crt": chain, "tls.key": key}), secret_with("company", {"ca.crt": COMPANY.pem}))
    env.apply(store(tls={"secretRef": {"name": "own"}, **tls}))
    await env.settle()
    return env


def trusted_by_clients(env):
    return b64decode(env.kube.get(SECRET, "shop-store-client-kubectl")["data"]["ca.crt"])


async def test_ca_comes_from_another_secret():
    env = await reconciled(*COMPANY.issue("shop", NAME), caSecretRef={"name": "company"})
    assert COMPANY.pem in trusted_by_clients(env)


async def test_self_signed_certificate_needs_no_ca():
    chain, key = CertificateAuthority().self_signed(NAME)
    assert chain in trusted_by_clients(await reconciled(chain, key))


@pytest.mark.parametrize(
    ("tls", "reason"), [({}, "CertificateUnusable"), ({"caSecretRef": {"name": "typo"}}, "SecretMissing")]
)
async def test_issuer_in_the_chain_is_not_trusted_unasked(tls, reason):
    chain, key = COMPANY.issue("shop", NAME)
    env = await reconciled(chain + COMPANY.pem, key, **tls)
    ready = find_condition(env.kube.get(STORE, "shop")["status"]["conditions"], "Ready")
    assert ready.reason == reason
    assert "spec.tls.caSecretRef" in ready.message
