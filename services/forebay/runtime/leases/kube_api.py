"""A minimal Kubernetes API client that authenticates with the pod's service account.

Services only read and write Leases, so aiohttp suffices and they need no Kubernetes client library.
"""

import asyncio
import os
from collections.abc import Mapping
from pathlib import Path
from typing import Any, NamedTuple

import aiohttp

from forebay.common.closing import Closing
from forebay.common.errors import LeaseError, SettingsError
from forebay.common.security.verification import client_context

ACCOUNT = Path("/var/run/secrets/kubernetes.io/serviceaccount")


class ApiResponse(NamedTuple):
    """The HTTP status and JSON body of an API response."""

    status: int
    body: dict[str, Any]


class KubeApi(Closing):
    """A connection to the API server. The token is read for each request, since Kubernetes renews the file."""

    def __init__(self, url: str, account: Path = ACCOUNT, timeout: float = 5.0) -> None:
        """Create a client for the API server at `url`, such as `https://10.0.0.1:443`.

        `account` is the directory with the files token, ca.crt and namespace. `timeout` is in seconds.
        """
        self._account = account
        is_https = url.startswith("https:")
        context = client_context(cafile=account / "ca.crt") if is_https else True
        self._session = aiohttp.ClientSession(
            url, connector=aiohttp.TCPConnector(ssl=context), timeout=aiohttp.ClientTimeout(total=timeout)
        )

    @property
    def namespace(self) -> str:
        """The pod's namespace."""
        return (self._account / "namespace").read_text().strip()

    async def request(self, method: str, path: str, body: Mapping[str, Any] | None = None) -> ApiResponse:
        """Send a request and return the response, whatever its status.

        Raises `LeaseError` if the request fails or times out, or the body is not a JSON object.
        """
        try:
            token = await asyncio.to_thread((self._account / "token").read_text)
            headers = {"Authorization": f"Bearer {token.strip()}", "Accept": "application/json"}
            async with self._session.request(method, path, json=body, headers=headers) as response:
                content = await response.json(content_type=None)
        except (OSError, aiohttp.ClientError, ValueError, TimeoutError) as error:
            raise LeaseError(f"Kubernetes API, {method} {path}: {type(error).__name__} {error}".rstrip()) from error
        if not isinstance(content, dict):
            raise LeaseError(f"Kubernetes API, {method} {path}: the response is not a JSON object")
        return ApiResponse(response.status, content)

    async def close(self) -> None:
        """Close the connections."""
        await self._session.close()


def in_cluster() -> KubeApi:
    """Return a client for the cluster that this pod runs in. Raises `SettingsError` outside a cluster."""
    host, port = os.environ.get("KUBERNETES_SERVICE_HOST"), os.environ.get("KUBERNETES_SERVICE_PORT", "443")
    if not host:
        raise SettingsError(
            "KUBERNETES_SERVICE_HOST is not set: not running in a pod; outside a cluster, use a lock file"
        )
    return KubeApi(f"https://[{host}]:{port}" if ":" in host else f"https://{host}:{port}")
