"""The certificate authority (CA) of a namespace, and its rotation. The caller supplies the time.

A new CA is in the trust bundle for a day before it signs, and the old one stays there until every certificate that it
signed has expired. A bundle that is up to a day old therefore trusts every valid certificate.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from datetime import datetime, timedelta
from typing import Self

from cryptography import x509
from cryptography.exceptions import InvalidSignature
from cryptography.hazmat.primitives.asymmetric.ec import EllipticCurvePrivateKey
from cryptography.hazmat.primitives.serialization import Encoding, load_pem_private_key

from forebay.common.security.certificates import AUTHORITIES, CHAIN, KEY, Certificates
from forebay_operator.certificates.issuing import CLOCK_SKEW, LEAF_LIFETIME, Signer, new_leaf, new_signer
from forebay_operator.errors import AuthorityError

NEXT_CHAIN, NEXT_KEY = "next.crt", "next.key"
INTRODUCTION_PERIOD = timedelta(days=1)
"""Time for which a new CA is trusted before it signs; longer than Secrets take to reach all pods."""


@dataclass(frozen=True)
class Authority:
    """The certificate authority (CA) of one namespace.

    It has the key pair that signs certificates now. During a rotation, it also has the next key pair or the previous CA
    certificates.
    """

    namespace: str
    signer: Signer
    upcoming: Signer | None = None
    """The next signer during a rotation.

    It starts signing a day after it was created, or earlier if the current signer expires.
    """
    former: tuple[x509.Certificate, ...] = ()
    """The CA certificates that were replaced by rotation.

    They stay trusted until every certificate that they signed has expired.
    """

    @classmethod
    def make(cls, namespace: str, now: datetime) -> Self:
        """Create a new CA."""
        return cls(namespace, new_signer(namespace, now))

    @classmethod
    def from_secret(cls, namespace: str, data: Mapping[str, bytes]) -> Self:
        """Parse the output of `to_secret`.

        Raises `AuthorityError` if the data is damaged. The message never contains key material.
        """
        try:
            signer = _signer(data[CHAIN], data[KEY])
            upcoming = _signer(data[NEXT_CHAIN], data[NEXT_KEY]) if NEXT_CHAIN in data else None
            bundle = x509.load_pem_x509_certificates(data[AUTHORITIES])
        except (KeyError, ValueError, TypeError) as error:
            # Not chained: the cause may quote key material.
            raise AuthorityError(namespace, type(error).__name__) from None
        ours = {signer.certificate, upcoming.certificate if upcoming else None}
        return cls(namespace, signer, upcoming, tuple(cert for cert in bundle if cert not in ours))

    def check(self, now: datetime) -> None:
        """Raise `AuthorityError` if the CA is not valid yet, which can happen after a clock error."""
        begin = self.signer.certificate.not_valid_before_utc
        if now < begin:
            raise AuthorityError(
                self.namespace, f"not valid before {begin:%Y-%m-%d %H:%M}, but it is {now:%Y-%m-%d %H:%M} UTC"
            )

    def to_secret(self) -> dict[str, bytes]:
        """Return the data for the CA's Secret, not base64-encoded."""
        data = {CHAIN: self.signer.pem, KEY: self.signer.key_pem, AUTHORITIES: self.bundle}
        if self.upcoming:
            data |= {NEXT_CHAIN: self.upcoming.pem, NEXT_KEY: self.upcoming.key_pem}
        return data

    @property
    def bundle(self) -> bytes:
        """The PEM bundle of all currently trusted CA certificates."""
        return b"".join(cert.public_bytes(Encoding.PEM) for cert in self._trusted)

    @property
    def _trusted(self) -> list[x509.Certificate]:
        upcoming = [self.upcoming.certificate] if self.upcoming else []
        return [self.signer.certificate, *upcoming, *self.former]

    def advance(self, now: datetime) -> Authority:
        """Return the CA after any rotation steps that are due, or the same object if none is.

        A new signer is introduced when a third of the current one's lifetime remains, and takes over a day later.
        Former signers are dropped once their certificates have expired.
        """
        return self._promoted(now)._replaced_if_expired(now)._introduced(now)._pruned(now)

    def _promoted(self, now: datetime) -> Authority:
        if self.upcoming is None:
            return self
        is_introduced = now >= _created_at(self.upcoming.certificate) + INTRODUCTION_PERIOD
        if not is_introduced and now < self.signer.certificate.not_valid_after_utc:
            return self
        return replace(self, signer=self.upcoming, upcoming=None, former=(self.signer.certificate, *self.former))

    def _replaced_if_expired(self, now: datetime) -> Authority:
        # Nothing trusts an expired CA, so a gradual rotation would gain nothing.
        is_expired = now >= self.signer.certificate.not_valid_after_utc
        return Authority.make(self.namespace, now) if is_expired else self

    def _introduced(self, now: datetime) -> Authority:
        if self.upcoming is not None or not in_renewal_window(self.signer.certificate, now):
            return self
        return replace(self, upcoming=new_signer(self.namespace, now))

    def _pruned(self, now: datetime) -> Authority:
        # The signer took over after the introduction period at the earliest; the extra day is a safety margin.
        all_expired = _created_at(self.signer.certificate) + 2 * INTRODUCTION_PERIOD + LEAF_LIFETIME
        return replace(self, former=()) if self.former and now >= all_expired else self

    def issue(
        self, names: Sequence[str], now: datetime, *, server_only: bool = False, series: str = ""
    ) -> Certificates:
        """Issue a certificate for DNS names, with its key and the trust bundle. See `new_leaf`."""
        chain, key = new_leaf(self.signer, names, now, server_only=server_only, series=series)
        return Certificates(chain, key, self.bundle, x509.load_pem_x509_certificate(chain).not_valid_after_utc)

    def has_issued(self, certificate: x509.Certificate) -> bool:
        """Return whether a trusted signer of this CA signed the certificate."""
        return any(_is_signed_by(certificate, issuer) for issuer in self._trusted)


def _signer(chain: bytes, key: bytes) -> Signer:
    """Load a signer. Raises `ValueError` or `TypeError` for invalid PEM or a mismatched key."""
    certificate, private = x509.load_pem_x509_certificate(chain), load_pem_private_key(key, None)
    if not isinstance(private, EllipticCurvePrivateKey) or private.public_key() != certificate.public_key():
        raise ValueError("the key does not match the certificate")
    return Signer(certificate, private)


def _is_signed_by(certificate: x509.Certificate, issuer: x509.Certificate) -> bool:
    try:
        certificate.verify_directly_issued_by(issuer)
    except InvalidSignature, ValueError, TypeError:
        return False
    return True


def _created_at(certificate: x509.Certificate) -> datetime:
    return certificate.not_valid_before_utc + CLOCK_SKEW


def in_renewal_window(certificate: x509.Certificate, now: datetime) -> bool:
    """Return whether less than a third of a certificate's lifetime remains."""
    begin, end = certificate.not_valid_before_utc, certificate.not_valid_after_utc
    return end - now < (end - begin) / 3
