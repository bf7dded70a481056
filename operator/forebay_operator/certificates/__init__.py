"""Certificate authorities, issuing and renewal, and validation of user-provided certificates. No I/O."""

from forebay_operator.certificates.authority import Authority
from forebay_operator.certificates.renewal import certificates_in, renewed
from forebay_operator.certificates.user_secret import external_pem, secret_problem, with_operator_ca

__all__ = [
    "Authority",
    "certificates_in",
    "external_pem",
    "renewed",
    "secret_problem",
    "with_operator_ca",
]
