"""Microsoft's emulator of Azure Blob Storage on loopback, in memory and without telemetry."""

import base64
import hmac
import os
import subprocess
import uuid
from contextlib import closing
from http.client import HTTPConnection
from urllib.parse import urlencode, urlsplit

from support.common.environment import CACHE
from support.common.ports import free_port
from support.peers.s3_proxy import Request, Response

PROGRAM = CACHE / "azurite/node_modules/azurite/dist/src/blob/main.js"
ACCOUNT = "forebay"
KEY = base64.b64encode(b"not a real account key").decode()


def account_sas(permissions: str = "rwdlac", key: str = KEY) -> str:
    """Return a shared access signature for all containers."""
    fields = {"sp": permissions, "ss": "b", "srt": "sco", "st": "", "se": "2100-01-01T00:00:00Z"}
    fields |= {"sip": "", "spr": "", "sv": "2021-08-06", "ses": ""}
    return _signed(fields, "".join(f"{value}\n" for value in (ACCOUNT, *fields.values())), key)


def container_sas(uri: str) -> str:
    """Return a shared access signature for one container."""
    fields = {"sp": "racwdl", "se": "2100-01-01T00:00:00Z", "sv": "2021-08-06", "sr": "c"}
    resource = f"/blob/{ACCOUNT}/{urlsplit(uri).username}"
    lines = fields["sp"], "", fields["se"], resource, *[""] * 3, fields["sv"], fields["sr"], *[""] * 7
    return _signed(fields, "\n".join(lines), KEY)


def _signed(fields: dict[str, str], signed: str, key: str) -> str:
    fields["sig"] = base64.b64encode(hmac.digest(base64.b64decode(key), signed.encode(), "sha256")).decode()
    return urlencode({name: value for name, value in fields.items() if value})


class Azurite:
    """The server. It has no hierarchical namespace, and fails if obstore deletes with an account SAS."""

    def __init__(self) -> None:
        self.address = f"127.0.0.1:{free_port()}"
        self.endpoint = f"http://{self.address}/{ACCOUNT}"
        self.environment = {"AZURE_STORAGE_ENDPOINT": self.endpoint, "AZURE_STORAGE_ACCOUNT_KEY": KEY}
        options = "--blobHost", "127.0.0.1", "--blobPort", self.address.partition(":")[2]
        flags = "--disableTelemetry", "--inMemoryPersistence", "--silent", "--skipApiVersionCheck"
        environment = {**os.environ, "AZURITE_ACCOUNTS": f"{ACCOUNT}:{KEY}"}
        self.process = subprocess.Popen(["node", PROGRAM, *options, *flags], env=environment, stdout=subprocess.PIPE)
        assert any(b"successfully listens" in line for line in self.process.stdout)

    def new_bucket(self) -> str:
        """Create an empty container, and return its URI."""
        name = f"test-{uuid.uuid4().hex[:12]}"
        created = forward(self.address, Request("PUT", f"/{ACCOUNT}/{name}?restype=container&{account_sas()}", {}))
        assert created.status == 201, created
        return f"abfss://{name}@{ACCOUNT}.dfs.core.windows.net"

    def through(self, proxy: str) -> dict[str, str]:
        """Return the variable that sends requests to a proxy."""
        return {"AZURE_STORAGE_ENDPOINT": f"{proxy}/{ACCOUNT}"}


def forward(address: str, request: Request) -> Response:
    """Send a request unchanged."""
    with closing(HTTPConnection(address, timeout=120)) as connection:
        connection.request(request.method, request.path, request.body, request.headers)
        response = connection.getresponse()
        headers = {name.lower(): value for name, value in response.getheaders()}
        for name in ("transfer-encoding", "connection"):
            headers.pop(name, None)
        return Response(response.status, headers, response.read())
