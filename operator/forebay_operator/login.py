"""Supplies kopf's watches with API server credentials."""

import ssl
from datetime import UTC, datetime, timedelta
from typing import Any

import kopf

from forebay.common.security.verification import accept_private_cas
from forebay_operator.kube.connection import configuration

TOKEN_REFRESH = timedelta(minutes=10)
"""Interval at which the token file is reread. Kubernetes rotates the token long before it expires."""


class ClusterConnection(kopf.ConnectionInfo):
    """kopf's API server credentials, extended to accept the CA certificates of older clusters.

    A subclass is needed because kopf has no setting that relaxes Python's strict X.509 checks.
    """

    def as_ssl_context(self) -> ssl.SSLContext:
        """Return the TLS context for kopf's session."""
        return accept_private_cas(super().as_ssl_context())


async def login(**_: Any) -> kopf.ConnectionInfo:
    """Reload and return the credentials that `KubeClient` uses. Raises `SettingsFileError`."""
    found = await configuration()
    authorization: str = await found.get_api_key_with_prefix("BearerToken") or ""
    scheme, _blank, token = authorization.partition(" ")
    return ClusterConnection(
        server=found.host,
        ca_path=found.ssl_ca_cert,
        insecure=not found.verify_ssl,
        scheme=scheme or None,
        token=token or None,
        certificate_path=found.cert_file,
        private_key_path=found.key_file,
        expiration=datetime.now(UTC) + TOKEN_REFRESH,
    )
