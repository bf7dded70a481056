import pytest
from cryptography import x509

from forebay.common.errors import CertificateError
from forebay.common.security.certificates import CertificateDirectory
from support.common.certificate_authority import CertificateAuthority, mount

AUTHORITY = CertificateAuthority()
NAME = x509.DNSName("localhost")


@pytest.fixture
def directory(tmp_path):
    return AUTHORITY.write(tmp_path / "tls", "server", NAME)


def test_unchanged_certificate_files_are_not_reloaded(directory):
    certificates = CertificateDirectory(directory)
    before = certificates.current
    assert not certificates.refresh()
    assert certificates.current is before


def test_changed_certificate_files_are_reloaded(directory):
    certificates = CertificateDirectory(directory)
    before = certificates.current
    AUTHORITY.write(directory, "server", NAME, days=5)
    assert certificates.refresh()
    assert certificates.current.expires > before.expires
    assert not certificates.refresh()


def test_last_valid_certificates_stay_in_use_while_a_file_is_missing(directory):
    certificates = CertificateDirectory(directory)
    before = certificates.current
    (directory / "tls.key").unlink()
    assert not certificates.refresh()
    assert certificates.current is before
    assert "tls.key: No such file" in certificates.problem


def test_mismatched_certificate_and_key_are_not_loaded_until_they_match(directory):
    certificates = CertificateDirectory(directory)
    chain, key = AUTHORITY.issue("server", NAME)
    old = certificates.current
    mount(directory, {"tls.crt": chain, "tls.key": old.key, "ca.crt": AUTHORITY.pem})
    assert not certificates.refresh()
    assert "tls.key does not match tls.crt" in certificates.problem
    mount(directory, {"tls.crt": chain, "tls.key": key, "ca.crt": AUTHORITY.pem})
    assert certificates.refresh()
    assert certificates.problem == ""
    assert certificates.current.key == key


@pytest.mark.parametrize("name", ["tls.crt", "tls.key", "ca.crt"])
def test_certificate_file_that_is_not_pem_is_rejected(directory, name):
    (directory / "..data" / name).write_bytes(b"hello")
    with pytest.raises(CertificateError, match="invalid PEM file"):
        CertificateDirectory(directory)


@pytest.mark.parametrize("name", ["tls.crt", "tls.key", "ca.crt"])
def test_missing_certificate_file_is_named_in_the_error(directory, name):
    (directory / name).unlink()
    with pytest.raises(CertificateError, match=f"{name}: No such file.*must contain tls.crt, tls.key and ca.crt"):
        CertificateDirectory(directory)


def test_certificate_repr_hides_the_private_key(directory):
    assert "PRIVATE" not in repr(CertificateDirectory(directory).current)
