"""Loads the API server's address and credentials from a kubeconfig or the pod's service account."""

import os
from urllib.request import getproxies

from kubernetes.aio import config
from kubernetes.aio.client import ApiClient, Configuration

from forebay.common.network.proxy import is_direct
from forebay_operator.errors import SettingsFileError

MAX_CONNECTIONS = 32


async def configuration() -> Configuration:
    """Load the client configuration from KUBECONFIG if it is set, otherwise from the service account.

    The token file is reread every minute. Raises `SettingsFileError` if neither source is usable.
    """
    loaded = Configuration()
    try:
        if path := os.environ.get("KUBECONFIG"):
            await config.load_kube_config(  # type: ignore[no-untyped-call]
                config_file=path, client_configuration=loaded, persist_config=False
            )
        else:
            config.load_incluster_config(client_configuration=loaded)  # type: ignore[no-untyped-call]
    except config.ConfigException as error:
        raise SettingsFileError(f"{error}; run in a pod, or set KUBECONFIG to a kubeconfig file") from error
    loaded.connection_pool_maxsize = MAX_CONNECTIONS
    # The client's own switch for the rule of `forebay.common.security.verification`.
    loaded.disable_strict_ssl_verification = True
    # With `trust_env`, aiohttp looks for a proxy and for .netrc in a thread, for every request.
    loaded.client_session_kwargs = {"trust_env": bool(getproxies()) and not is_direct(loaded.host)}
    return loaded


async def connect(watches: int = 0) -> ApiClient:
    """Return a client for the Kubernetes API server.

    Its connection pool is enlarged by `watches` connections, one for each watch. Raises `SettingsFileError`.
    """
    loaded = await configuration()
    loaded.connection_pool_maxsize += watches
    return ApiClient(loaded)
