"""The files with which a pod trusts private CAs."""

from codecs import BOM_UTF8

import pytest
from cryptography.hazmat.primitives.serialization import pkcs12

from forebay.api.pods.trust_store import JAVA_FILE, PEM_FILE, main
from support.common.certificate_authority import CertificateAuthority


@pytest.fixture(autouse=True)
def public(tmp_path, monkeypatch):
    authority = CertificateAuthority("public")
    (tmp_path / "system.pem").write_bytes(authority.pem)
    monkeypatch.setenv("SSL_CERT_FILE", str(tmp_path / "system.pem"))
    return authority


@pytest.mark.parametrize("line_end", [b"\n", b"\r\n", b" \n\n  "])
def test_private_cas_are_added_to_those_of_the_system(tmp_path, public, line_end):
    authorities = [public, CertificateAuthority("old"), CertificateAuthority("new")]
    pem = b"".join(each.pem for each in authorities[1:])
    (tmp_path / "ca.crt").write_bytes(BOM_UTF8 + pem.replace(b"\n", line_end).strip())
    main(tmp_path, tmp_path / "ca.crt")
    assert (tmp_path / PEM_FILE).read_bytes() == public.pem + pem
    java = pkcs12.load_pkcs12((tmp_path / JAVA_FILE).read_bytes(), None).additional_certs
    assert {each.certificate for each in java} == {each.certificate for each in authorities}


@pytest.mark.parametrize("text", ["", "nonsense", "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----"])
def test_file_without_a_valid_certificate_is_named(tmp_path, text):
    (tmp_path / "ca.crt").write_text(text)
    with pytest.raises(SystemExit, match=r"ca\.crt does not hold valid PEM certificates"):
        main(tmp_path, tmp_path / "ca.crt")


def test_missing_file_is_named(tmp_path):
    with pytest.raises(SystemExit, match=r"company/ca\.crt does not exist"):
        main(tmp_path, tmp_path / "company" / "ca.crt")


def test_system_without_a_ca_file_keeps_the_cas_of_its_directory(tmp_path, public, monkeypatch):
    (tmp_path / "system.pem").rename(tmp_path / "0a1b2c3d.0")
    monkeypatch.setenv("SSL_CERT_DIR", str(tmp_path))
    main(tmp_path)
    assert (tmp_path / PEM_FILE).read_bytes() == public.pem
