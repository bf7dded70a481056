"""Who we are to the API server, for the watches."""

import ssl
from datetime import UTC, datetime, timedelta
from typing import Any

import kopf

from forebay.runtime.kubeapi import allow_legacy_ca
from forebay_operator.kube.connection import configuration

TOKEN_REFRESH = timedelta(minutes=10)
"""How long a token is used before its file is read again: Kubernetes renews it long before it ends."""


class ClusterConnection(kopf.ConnectionInfo):
    """Credentials for kopf, which has no setting for the strictness of certificate verification."""

    def as_ssl_context(self) -> ssl.SSLContext:
        """The TLS context of kopf's session."""
        return allow_legacy_ca(super().as_ssl_context())


async def login(**_: Any) -> kopf.ConnectionInfo:
    """The same access as the client's, read anew. Raises `SettingsFileError`."""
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
