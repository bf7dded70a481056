"""The operator's own certificate authorities, the certificates they issue, and those that users bring. Pure."""

from forebay_operator.certificates.authority import Authority
from forebay_operator.certificates.renewal import certificates_in, renewed
from forebay_operator.certificates.user_secret import secret_problem, with_operator_ca

__all__ = [
    "Authority",
    "certificates_in",
    "renewed",
    "secret_problem",
    "with_operator_ca",
]
