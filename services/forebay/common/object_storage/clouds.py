"""Reads the endpoint and credentials of Azure Blob Storage and Google Cloud Storage from the environment.

The result is a set of options for the obstore and deltalake libraries, which renew access tokens themselves. Without a
complete credential, both libraries would fall back to the cloud's metadata service. To prevent that, the options always
contain a complete credential, unless the user has chosen Google's metadata server.
"""

import base64
import json
import os
import re
from collections.abc import Mapping
from dataclasses import dataclass, field
from pathlib import Path
from typing import Self

from forebay.common.bucket_uris import is_azure, is_google
from forebay.common.network.proxy import object_store_proxy_options
from forebay.common.object_storage import roles
from forebay.common.object_storage.access import first_value, is_url

AZURE_SOURCE = "FOREBAY_AZURE_CREDENTIALS"
GOOGLE_SOURCE = "FOREBAY_GCS_CREDENTIALS"
WORKLOAD_IDENTITY = "workload-identity"

_ACCOUNT_KEY = ("AZURE_STORAGE_ACCOUNT_KEY", "AZURE_STORAGE_ACCESS_KEY", "AZURE_STORAGE_KEY")
_SAS = ("AZURE_STORAGE_SAS_TOKEN", "AZURE_STORAGE_SAS_KEY")
_CONNECTION_STRING = "AZURE_STORAGE_CONNECTION_STRING"
_CLIENT_SECRET = "AZURE_CLIENT_SECRET"  # noqa: S105 the name of a variable
_FEDERATED_FILE = "AZURE_FEDERATED_TOKEN_FILE"
_APPLICATION = ("AZURE_CLIENT_ID", "AZURE_TENANT_ID")
_AZURE_SECRETS = (*_ACCOUNT_KEY, _CONNECTION_STRING, *_SAS, _CLIENT_SECRET)
_GOOGLE_KEY = "GOOGLE_SERVICE_ACCOUNT_KEY"
_GOOGLE_FILE = "GOOGLE_APPLICATION_CREDENTIALS"
_QUOTED = re.compile(r"""(["'])(.*)\1""", re.DOTALL)


@dataclass(frozen=True)
class CloudAccess:
    """The endpoint and credentials for an Azure container or a Google Cloud Storage bucket.

    It can be pickled, so that it can be sent to Spark tasks.
    """

    uri: str
    """The URI of the container or the bucket, without a path."""
    endpoint: str
    config: tuple[tuple[str, str], ...] = field(repr=False)
    """The configuration options for obstore and deltalake, including the secret."""

    @classmethod
    def from_environment(cls, uri: str, environment: Mapping[str, str]) -> Self:
        """Create the access settings for `uri` from environment variables, and from the key file that they name.

        Raises `ValueError` for invalid settings, without quoting any secret.
        """
        environment = _as_meant(environment)
        check_credentials(uri, environment)
        endpoint, config = _azure(uri, environment) if is_azure(uri) else _google(environment)
        return cls(uri, endpoint, tuple(config.items()))

    @property
    def library_uri(self) -> str:
        """The URI to give to obstore and deltalake, which omits the `@host` part of an Azure URI.

        These libraries do not recognize the host names of Azure's sovereign clouds.
        """
        return self.uri.partition("@")[0]

    @property
    def delta_options(self) -> dict[str, str]:
        """The storage options for deltalake."""
        allow_http = str(self.endpoint.startswith("http:")).lower()
        return {
            **local_options(dict(self.config)),
            "allow_http": allow_http,
            **object_store_proxy_options(self.endpoint),
        }


def local_options(options: Mapping[str, str]) -> dict[str, str]:
    """Adapt the storage options and environment for using obstore or deltalake in this process.

    Returns the adapted options. There are two adjustments:

    - Blank credential variables are removed from the environment, because the libraries would treat them as
      credentials.
    - The path of Azure's workload identity token is replaced with this process's own. The options may come from the
      Spark driver, and Azure mounts the token at a different path in each pod.
    """
    environment = _as_meant(os.environ)
    for name in (*_AZURE_SECRETS, _GOOGLE_KEY, _GOOGLE_FILE):
        if not environment.get(name):
            os.environ.pop(name, None)
    option = _FEDERATED_FILE.lower()
    own_file = environment.get(_FEDERATED_FILE)
    return {**options, option: own_file} if own_file and option in options else dict(options)


def identity_variables(uri: str) -> dict[str, str]:
    """Return the environment variable that makes a client log in with its pod's workload identity.

    The variable's name and value depend on the cloud provider that `uri` belongs to.
    """
    if is_azure(uri):
        return {AZURE_SOURCE: WORKLOAD_IDENTITY}
    return {GOOGLE_SOURCE: WORKLOAD_IDENTITY} if is_google(uri) else {roles.SOURCE: roles.WEB_IDENTITY}


def check_credentials(uri: str, environment: Mapping[str, str]) -> None:
    """Check that the environment variables specify credentials for an Azure or Google Cloud `uri`.

    Raises `ValueError` if they specify none, name an invalid credential source, or select workload identity as well as
    a secret. This reads no file.
    """
    environment = _as_meant(environment)
    if is_azure(uri):
        source = AZURE_SOURCE
        secrets: tuple[str, ...] = _AZURE_SECRETS
        implied = first_value(environment, _FEDERATED_FILE)
        choices = f"{_ACCOUNT_KEY[0]}, {_CONNECTION_STRING}, {_SAS[0]} or {_CLIENT_SECRET}"
    else:
        source = GOOGLE_SOURCE
        secrets = (_GOOGLE_KEY, _GOOGLE_FILE)
        implied = ""
        choices = " or ".join(secrets)
    given = [name for name in secrets if first_value(environment, name)]
    chosen = first_value(environment, source)
    if chosen not in ("", WORKLOAD_IDENTITY):
        raise ValueError(f"invalid {source}: set it to {WORKLOAD_IDENTITY}, or unset it")
    if chosen and given:
        raise ValueError(f"{given[0]} would be used instead of the workload identity: remove one of them")
    if not (chosen or given or implied):
        raise ValueError(
            f"{uri} needs credentials: set {choices}; or choose a workload identity with "
            f"objectStorage.workloadIdentity or {source}={WORKLOAD_IDENTITY}"
        )


def _as_meant(environment: Mapping[str, str]) -> dict[str, str]:
    """Return the environment variables with stray characters removed from their values.

    These are byte order marks, surrounding whitespace, and the surrounding quotes that `kubectl --from-env-file` keeps.
    No valid value contains them.
    """
    texts = {name: value.removeprefix("\ufeff").strip() for name, value in environment.items()}
    return {name: quoted[2] if (quoted := _QUOTED.fullmatch(text)) else text for name, text in texts.items()}


def _azure(uri: str, environment: Mapping[str, str]) -> tuple[str, dict[str, str]]:
    account, _, domain = uri.partition("@")[2].partition(".dfs.")
    parts = (part.partition("=") for part in first_value(environment, _CONNECTION_STRING).split(";"))
    connection = {name.strip().lower(): value.strip() for name, _, value in parts if name}
    if connection and not (connection.get("accountkey") or connection.get("sharedaccesssignature")):
        raise ValueError(f"{_CONNECTION_STRING} has no AccountKey or SharedAccessSignature: copy all of it")
    default = connection.get("blobendpoint") or f"https://{account}.blob.{domain}"
    endpoint = _endpoint(environment, "AZURE_STORAGE_ENDPOINT", default)
    hosted = re.match(r"https?://(\w+)\.blob\.core\.", endpoint)
    if connection.get("accountname", account) != account or (hosted and hosted[1] != account):
        raise ValueError(
            f"{_CONNECTION_STRING} or AZURE_STORAGE_ENDPOINT is for another account than {account}: "
            "correct it, or the URI"
        )
    config = {"azure_storage_account_name": account, "azure_storage_endpoint": endpoint}
    return endpoint, config | _azure_credential(environment, connection)


def _azure_credential(environment: Mapping[str, str], connection: Mapping[str, str]) -> dict[str, str]:
    """Return the storage options for the Azure credential that the environment variables specify.

    If several credentials are set, an account key takes precedence. deltalake would use an account key in the
    environment anyway, whatever options it is given.
    """
    if key := first_value(environment, *_ACCOUNT_KEY) or connection.get("accountkey"):
        try:
            base64.b64decode(key, validate=True)
        except ValueError:
            raise ValueError(f"the account key is not base64: copy all of it to {_ACCOUNT_KEY[0]}") from None
        return {"azure_credential_type": "access_key", "azure_storage_account_key": key}
    if sas := connection.get("sharedaccesssignature") or first_value(environment, *_SAS):
        if "://" in sas or not re.search(r"(^|[?&])sig=", sas):
            raise ValueError(f"invalid SAS: set {_SAS[0]} to the part of its URL after the question mark")
        return {"azure_credential_type": "sas_token", "azure_storage_sas_token": sas}
    has_secret = bool(first_value(environment, _CLIENT_SECRET))
    needed = (*_APPLICATION, _CLIENT_SECRET if has_secret else _FEDERATED_FILE)
    if unset := " and ".join(name for name in needed if not first_value(environment, name)):
        if has_secret:
            raise ValueError(f"{_CLIENT_SECRET} is set: set {unset} too")
        raise ValueError(
            f"the workload identity lacks {unset}: enable it on the cluster, and give the pod's ServiceAccount "
            "the annotation azure.workload.identity/client-id"
        )
    config = {name.lower(): first_value(environment, name) for name in needed}
    config["azure_authority_host"] = _endpoint(environment, "AZURE_AUTHORITY_HOST", "https://login.microsoftonline.com")
    return config | {"azure_credential_type": "client_secret" if has_secret else "workload_identity"}


def _google(environment: Mapping[str, str]) -> tuple[str, dict[str, str]]:
    endpoint = _endpoint(environment, "GOOGLE_BASE_URL", "https://storage.googleapis.com")
    config = {"google_base_url": endpoint}
    if key := first_value(environment, _GOOGLE_KEY):
        return endpoint, config | _google_key(_GOOGLE_KEY, key)
    if not (path := first_value(environment, _GOOGLE_FILE)):
        return endpoint, config
    try:
        data = Path(path).read_bytes()
    except OSError as error:  # the value is not shown, because it may be the key itself
        raise ValueError(
            f"cannot read the file that {_GOOGLE_FILE} names ({error.strerror}): "
            f"correct the path, or set {_GOOGLE_KEY} to the key's JSON"
        ) from None
    if _json_object(data).get("type") == "authorized_user":  # the login of gcloud, which the libraries read only there
        return endpoint, config | {"google_application_credentials": path}
    return endpoint, config | _google_key(_GOOGLE_FILE, data)


def _google_key(variable: str, text: str | bytes) -> dict[str, str]:
    key = _json_object(text)
    if not all(isinstance(key.get(name), str) for name in ("private_key", "private_key_id", "client_email")):
        raise ValueError(f"{variable} has no key of a service account: use the JSON of such a key, unchanged")
    return {"google_service_account_key": json.dumps(key)}


def _json_object(text: str | bytes) -> dict[str, object]:
    try:
        parsed = json.loads(text)
    except ValueError, RecursionError:
        return {}
    return parsed if isinstance(parsed, dict) else {}


def _endpoint(environment: Mapping[str, str], variable: str, default: str) -> str:
    url = first_value(environment, variable) or default
    if not is_url(url) or "@" in url or "?" in url:
        raise ValueError(f"invalid endpoint: set {variable} to a URL without credentials, e.g. https://example.com")
    return url.rstrip("/")
