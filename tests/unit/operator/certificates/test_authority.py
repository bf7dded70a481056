from datetime import UTC, datetime, timedelta
from itertools import product

import pytest
from cryptography import x509
from cryptography.hazmat.primitives.asymmetric.ec import SECP256R1
from cryptography.x509.oid import ExtendedKeyUsageOID
from cryptography.x509.verification import PolicyBuilder, Store, VerificationError

from forebay_operator.certificates import Authority
from forebay_operator.certificates.issuing import AUTHORITY_LIFETIME, LEAF_LIFETIME, new_signer
from forebay_operator.certificates.renewal import needs_renewal
from forebay_operator.errors import AuthorityError

START = datetime(2026, 1, 1, tzinfo=UTC)
DAY = timedelta(days=1)
NAME = "hub-outfeed.news.svc"


@pytest.fixture(scope="module")
def authority():
    return Authority.make("news", START)


def verify(chain, bundle, now, name=NAME):
    """Raise `VerificationError` unless a TLS library that follows RFC 5280 would trust the certificate."""
    store = Store(x509.load_pem_x509_certificates(bundle))
    verifier = PolicyBuilder().store(store).time(now).build_server_verifier(x509.DNSName(name))
    verifier.verify(x509.load_pem_x509_certificate(chain), [])


def leaf_of(authority, *names, now=START):
    return x509.load_pem_x509_certificate(authority.issue(names or (NAME,), now).chain)


def extension(certificate, kind):
    return certificate.extensions.get_extension_for_class(kind)


def test_issued_certificate_verifies_against_the_ca_bundle(authority):
    issued = authority.issue((NAME, "localhost"), START)
    verify(issued.chain, issued.authorities, START)
    verify(issued.chain, issued.authorities, START, "localhost")
    assert issued.authorities == authority.bundle
    assert issued.expires == START + LEAF_LIFETIME


def test_successive_cas_of_the_longest_namespace_have_different_subjects():
    first, second = (new_signer("n" * 63, now).certificate for now in (START, START + DAY))
    assert first.subject != second.subject


def test_certificate_fails_verification_against_another_ca(authority):
    with pytest.raises(VerificationError):
        verify(authority.issue((NAME,), START).chain, Authority.make("news", START).bundle, START)


def test_certificate_tolerates_five_minutes_of_clock_skew(authority):
    issued = authority.issue((NAME,), START)
    verify(issued.chain, issued.authorities, START - timedelta(minutes=5))
    with pytest.raises(VerificationError):
        verify(issued.chain, issued.authorities, START - timedelta(minutes=6))


def test_ca_can_sign_leaf_certificates_but_no_intermediate_cas(authority):
    certificate = authority.signer.certificate
    assert extension(certificate, x509.BasicConstraints).value == x509.BasicConstraints(ca=True, path_length=0)
    usage = extension(certificate, x509.KeyUsage)
    assert usage.critical
    assert (usage.value.key_cert_sign, usage.value.digital_signature) == (True, False)
    assert certificate.not_valid_after_utc == START + AUTHORITY_LIFETIME


def test_leaf_certificate_allows_server_and_client_auth_and_is_not_a_ca(authority):
    leaf = leaf_of(authority)
    assert extension(leaf, x509.BasicConstraints).value == x509.BasicConstraints(ca=False, path_length=None)
    usage = extension(leaf, x509.KeyUsage).value
    assert (usage.digital_signature, usage.key_cert_sign) == (True, False)
    assert set(extension(leaf, x509.ExtendedKeyUsage).value) == {
        ExtendedKeyUsageOID.SERVER_AUTH,
        ExtendedKeyUsageOID.CLIENT_AUTH,
    }


def test_leaf_certificate_has_authority_and_subject_key_identifiers(authority):
    leaf, issuer = leaf_of(authority), authority.signer.certificate
    identifier = extension(issuer, x509.SubjectKeyIdentifier).value.key_identifier
    assert extension(leaf, x509.AuthorityKeyIdentifier).value.key_identifier == identifier
    assert extension(leaf, x509.SubjectKeyIdentifier).value.key_identifier != identifier


def test_leaf_certificate_has_a_p256_key_a_unique_serial_and_no_common_name(authority):
    first, second = leaf_of(authority), leaf_of(authority)
    assert isinstance(first.public_key().curve, SECP256R1)
    assert first.serial_number != second.serial_number
    assert not first.subject.get_attributes_for_oid(x509.NameOID.COMMON_NAME)


def test_ca_round_trips_through_its_secret(authority):
    data = authority.to_secret()
    assert data.keys() == {"tls.crt", "tls.key", "ca.crt"}
    again = Authority.from_secret("news", data)
    assert (again.bundle, again.to_secret()) == (authority.bundle, data)


def test_upcoming_and_former_cas_round_trip_through_the_secret():
    aged = Authority.make("news", START).advance(START + 2500 * DAY)
    assert aged.to_secret().keys() == {"tls.crt", "tls.key", "ca.crt", "next.crt", "next.key"}
    assert Authority.from_secret("news", aged.to_secret()).to_secret() == aged.to_secret()
    promoted = aged.advance(START + 2502 * DAY)
    assert Authority.from_secret("news", promoted.to_secret()).former == promoted.former != ()


@pytest.mark.parametrize(
    "change",
    [
        pytest.param({"tls.crt": b"nonsense"}, id="certificate"),
        pytest.param({"tls.key": b"nonsense"}, id="key"),
        pytest.param({"ca.crt": b""}, id="bundle"),
        pytest.param({"next.crt": b"nonsense"}, id="half-an-upcoming-one"),
        pytest.param({"tls.key": Authority.make("other", START).signer.key_pem}, id="another-key"),
    ],
)
def test_corrupt_ca_secret_is_rejected_with_recovery_instructions(authority, change):
    with pytest.raises(AuthorityError, match="restore its Secret, or delete it") as caught:
        Authority.from_secret("news", authority.to_secret() | change)
    assert "PRIVATE" not in str(caught.value)


def test_ca_is_not_rotated_before_two_thirds_of_its_lifetime(authority):
    assert authority.advance(START + 2400 * DAY) is authority


def test_new_ca_is_in_the_bundle_for_a_day_before_it_signs():
    old = Authority.make("news", START)
    introduced = old.advance(START + 2500 * DAY)
    assert introduced.signer == old.signer
    assert introduced.upcoming.pem in introduced.bundle
    later = START + 2500 * DAY + timedelta(hours=23)
    assert introduced.advance(later) is introduced
    promoted = introduced.advance(START + 2501 * DAY)
    assert promoted.signer == introduced.upcoming
    assert promoted.upcoming is None
    assert old.signer.pem in promoted.bundle


def test_former_ca_is_dropped_once_all_its_certificates_have_expired():
    promoted = Authority.make("news", START).advance(START + 2500 * DAY).advance(START + 2501 * DAY)
    assert promoted.advance(START + 2501 * DAY + LEAF_LIFETIME) is promoted
    assert promoted.advance(START + 2502 * DAY + LEAF_LIFETIME).former == ()


def test_expired_ca_is_replaced_immediately(authority):
    later = START + 4000 * DAY
    fresh = authority.advance(later)
    assert (fresh.upcoming, fresh.former) == (None, ())
    verify(fresh.issue((NAME,), later).chain, fresh.bundle, later)


def test_new_ca_is_promoted_early_when_the_old_ca_expires():
    late = START + AUTHORITY_LIFETIME - timedelta(hours=4)
    introduced = Authority.make("news", START).advance(late)
    after = introduced.advance(START + AUTHORITY_LIFETIME)
    assert after.signer == introduced.upcoming


def test_leaf_certificate_does_not_outlive_its_ca(authority):
    leaf = leaf_of(authority, now=START + AUTHORITY_LIFETIME - 10 * DAY)
    assert leaf.not_valid_after_utc == START + AUTHORITY_LIFETIME


@pytest.mark.slow
def test_certificates_verify_against_current_and_previous_bundles_for_25_years():
    authority = Authority.make("news", START)
    issued = authority.issue((NAME,), START)
    chains, bundles, verified, renewals = [issued.chain], [authority.bundle], set(), 0
    for day in range(0, 25 * 365, 3):
        now = START + day * DAY
        authority = authority.advance(now)
        if needs_renewal(issued.chain, authority, (NAME,), now):
            issued, renewals = authority.issue((NAME,), now), renewals + 1
        assert now + 20 * DAY < issued.expires
        # The previous certificate or bundle may still be in use alongside the newest.
        chains, bundles = [*chains[-1:], issued.chain], [*bundles[-1:], authority.bundle]
        for pair in {*product(chains, bundles)} - verified:
            verify(*pair, now)
            verify(*pair, now + 20 * DAY)
            verified.add(pair)
    assert renewals == 152  # every 60 days, as seen every third day
