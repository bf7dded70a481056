from datetime import UTC, datetime, timedelta

import pytest
from cryptography import x509

from forebay_operator.certificates import Authority, secret_problem, with_operator_ca
from support.common.certificate_authority import CertificateAuthority as UserAuthority

NAME = "hub-outfeed.news.svc"


@pytest.fixture(scope="module")
def user_ca():
    return UserAuthority("users' own")


@pytest.fixture(scope="module")
def data(user_ca):
    chain, key = user_ca.issue("hub", x509.DNSName(NAME), days=30)
    return {"tls.crt": chain, "tls.key": key, "ca.crt": user_ca.pem}


def now(days=0):
    return datetime.now(UTC) + timedelta(days=days)


def issued(user_ca, *names):
    chain, key = user_ca.issue("hub", *map(x509.DNSName, names))
    return {"tls.crt": chain, "tls.key": key, "ca.crt": user_ca.pem}


def test_valid_user_tls_secret_passes_validation(data):
    assert secret_problem(data, NAME, now()) == ""


@pytest.mark.parametrize("key", ["tls.crt", "tls.key"])
def test_tls_secret_validation_names_the_missing_key(data, key):
    lacking = {name: value for name, value in data.items() if name != key}
    assert secret_problem(lacking, NAME, now()).startswith(f"{key} is missing; provide tls.crt and tls.key")


@pytest.mark.parametrize("key", ["tls.crt", "ca.crt"])
def test_tls_secret_validation_reports_a_non_pem_certificate(data, key):
    assert secret_problem(data | {key: b"nonsense"}, NAME, now()) == "tls.crt or ca.crt is not a PEM certificate"


def test_tls_secret_validation_reports_an_invalid_key_without_revealing_it(data):
    problem = secret_problem(data | {"tls.key": b"hunter2"}, NAME, now())
    assert "tls.key is not a PEM key" in problem
    assert "hunter2" not in problem


def test_tls_secret_validation_reports_a_key_that_does_not_match(data, user_ca):
    other = issued(user_ca, NAME)["tls.key"]
    assert "tls.key does not match tls.crt" in secret_problem(data | {"tls.key": other}, NAME, now())


def test_tls_secret_validation_reports_an_expired_certificate(data):
    assert secret_problem(data, NAME, now(days=31)).endswith("UTC: renew it")


def test_tls_secret_validation_reports_a_not_yet_valid_certificate(data):
    assert "valid only from" in secret_problem(data, NAME, now(days=-1))


def test_tls_secret_validation_reports_the_missing_dns_name(user_ca):
    problem = secret_problem(issued(user_ca, "other.example"), NAME, now())
    assert problem == f"the certificate is valid for other.example: add {NAME} to its dnsNames"


def test_tls_secret_validation_reports_a_certificate_without_dns_names(user_ca):
    assert "is valid for no DNS name" in secret_problem(issued(user_ca), NAME, now())


@pytest.mark.parametrize(
    ("pattern", "covers"),
    [
        pytest.param("*.news.svc", True, id="wildcard"),
        pytest.param("HUB-outfeed.news.SVC", True, id="case"),
        pytest.param("*.svc", False, id="wildcard-of-two-labels"),
        pytest.param("*.other.svc", False, id="wildcard-elsewhere"),
    ],
)
def test_dns_name_matching_follows_tls_wildcard_and_case_rules(user_ca, pattern, covers):
    assert (secret_problem(issued(user_ca, pattern), NAME, now()) == "") is covers


def test_combined_bundle_contains_the_user_ca_and_the_operator_ca(data, user_ca):
    ours = Authority.make("news", now())
    certificates = with_operator_ca(data, ours)
    assert (certificates.chain, certificates.key) == (data["tls.crt"], data["tls.key"])
    assert len(x509.load_pem_x509_certificates(certificates.authorities)) == 2
    assert certificates.authorities.endswith(ours.bundle)
    assert certificates.expires > now(days=29)
