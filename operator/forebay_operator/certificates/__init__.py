"""Certificate authorities, issuing and renewal, and validation of user-provided certificates. No I/O."""

from forebay_operator.certificates.authority import Authority
from forebay_operator.certificates.renewal import certificates_in, continued_series, renewed, series_of
from forebay_operator.certificates.user_secret import external_pem, secret_problem, with_operator_ca

__all__ = [
    "Authority",
    "certificates_in",
    "continued_series",
    "external_pem",
    "renewed",
    "secret_problem",
    "series_of",
    "with_operator_ca",
]
