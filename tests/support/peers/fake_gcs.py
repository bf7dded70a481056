"""A fake of Google Cloud Storage and of GKE's metadata server, because no emulator serves the XML API.

It tests Forebay's side only. It follows these statements of Google's documentation:

- Every write gives an object a new generation. `x-goog-if-generation-match` compares it, and 0 stands for no object.
- `If-Match` and `If-None-Match` have no effect on a write.
- One name can be changed once a second. Google tolerates some bursts; this fake answers every one with 429.
- Each part of a multipart upload but the last has at least 5 MiB.
"""

import base64
import hashlib
import json
import os
import subprocess
import sys
import threading
import time
import uuid
from email.utils import formatdate
from typing import NamedTuple
from urllib.parse import parse_qsl, unquote, urlsplit
from xml.sax.saxutils import escape

from cryptography.exceptions import InvalidSignature
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import padding, rsa

from support.peers.azurite import forward
from support.peers.s3_proxy import Request, Response, serving

METADATA_TOKEN = "token-of-the-metadata-server"
PAGE_SIZE = 20
MIN_PART_BYTES = 5 << 20


def new_service_account_key() -> str:
    """Return the JSON of a key that no server knows yet."""
    formats = serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8, serialization.NoEncryption()
    pem = rsa.generate_private_key(65537, 2048).private_bytes(*formats).decode()
    return json.dumps(
        {"type": "service_account", "private_key": pem, "private_key_id": "1", "client_email": "a@b.test"}
    )


class FakeGcs:
    """The server, in its own process."""

    def __init__(self) -> None:
        self.key = new_service_account_key()
        environment = {**os.environ, "PYTHONPATH": os.pathsep.join(sys.path), "KEY": self.key}
        self.process = subprocess.Popen([sys.executable, "-m", __name__], env=environment, stdout=subprocess.PIPE)
        self.endpoint = self.process.stdout.readline().decode().strip()
        self.address = self.endpoint.removeprefix("http://")
        self.environment = {"GOOGLE_BASE_URL": self.endpoint, "GOOGLE_SERVICE_ACCOUNT_KEY": self.key}

    def new_bucket(self) -> str:
        """Create an empty bucket, and return its URI."""
        name = f"test-{uuid.uuid4().hex[:12]}"
        created = forward(self.address, Request("PUT", f"/{name}", {"authorization": f"Bearer {METADATA_TOKEN}"}))
        assert created.status == 200, created
        return f"gs://{name}"

    def through(self, proxy: str) -> dict[str, str]:
        """Return the variable that sends requests to a proxy."""
        return {"GOOGLE_BASE_URL": proxy}


class Stored(NamedTuple):
    data: bytes
    generation: int

    @property
    def headers(self) -> dict[str, str]:
        etag = hashlib.md5(self.data[:4096], usedforsecurity=False).hexdigest()
        modified = formatdate(self.generation / 1e6, usegmt=True)
        return {"etag": f'"{etag}"', "x-goog-generation": str(self.generation), "last-modified": modified}


def element(name: str, *children: object) -> str:
    return f"<{name}>{''.join(map(str, children))}</{name}>"


def error(status: int, code: str) -> Response:
    return Response(status, {}, element("Error", element("Code", code)).encode())


class Bucket:
    def __init__(self) -> None:
        self.objects: dict[str, Stored] = {}
        self.changed: dict[str, float] = {}
        self.uploads: dict[str, dict[int, bytes]] = {}

    def answer(self, request: Request, name: str, query: dict[str, str]) -> Response:
        if not name:
            return self.listing(query)
        if "uploads" in query or "uploadId" in query:
            return self.multipart(request, name, query)
        if request.method == "PUT":
            return self.change(name, request.body, request.headers.get("x-goog-if-generation-match"))
        if name not in self.objects:
            return error(404, "NoSuchKey")
        if request.method == "DELETE":
            return self.change(name, None)
        return self.read(self.objects[name], request.headers.get("range"))

    def change(self, name: str, data: bytes | None, expected: str | None = None) -> Response:
        if time.monotonic() < self.changed.get(name, -1) + 1:
            return error(429, "SlowDown")
        if expected not in (None, str(self.objects.get(name, Stored(b"", 0)).generation)):
            return error(412, "PreconditionFailed")
        self.changed[name] = time.monotonic()
        if data is None:
            del self.objects[name]
            return Response(204, {})
        self.objects[name] = Stored(data, time.time_ns() // 1000)
        return Response(200, self.objects[name].headers)

    def read(self, stored: Stored, wanted: str | None) -> Response:
        if wanted is None:
            return Response(200, stored.headers, stored.data)
        first, last = wanted.removeprefix("bytes=").split("-")
        part = slice(int(first), int(last) + 1 if last else None) if first else slice(-int(last), None)
        start, stop, _ = part.indices(len(stored.data))
        extent = {"content-range": f"bytes {start}-{stop - 1}/{len(stored.data)}"}
        return Response(206, stored.headers | extent, stored.data[part])

    def multipart(self, request: Request, name: str, query: dict[str, str]) -> Response:
        if "uploads" in query:
            upload = uuid.uuid4().hex
            self.uploads[upload] = {}
            return Response(200, {}, element("InitiateMultipartUploadResult", element("UploadId", upload)).encode())
        if query["uploadId"] not in self.uploads:
            return error(404, "NoSuchUpload")
        if request.method == "PUT":
            self.uploads[query["uploadId"]][int(query["partNumber"])] = request.body
            return Response(200, Stored(request.body, 0).headers)
        parts = [data for _, data in sorted(self.uploads.pop(query["uploadId"]).items())]
        if request.method == "DELETE":
            return Response(204, {})
        if any(len(part) < MIN_PART_BYTES for part in parts[:-1]):
            return error(400, "InvalidArgument")
        result = element("CompleteMultipartUploadResult", element("ETag", "parts")).encode()
        return self.change(name, b"".join(parts))._replace(body=result)

    def listing(self, query: dict[str, str]) -> Response:
        prefix = query.get("prefix", "")
        entries = {}
        for name in (each for each in self.objects if each.startswith(prefix)):
            directory, slash, _ = name.removeprefix(prefix).partition("/")
            if slash and "delimiter" in query:
                common = f"{prefix}{directory}/"
                entries[common] = element("CommonPrefixes", element("Prefix", escape(common)))
            else:
                data, generation = self.objects[name]
                modified = element("LastModified", time.strftime("%FT%TZ", time.gmtime(generation / 1e6)))
                entries[name] = element("Contents", element("Key", escape(name)), element("Size", len(data)), modified)
        after = query.get("continuation-token") or query.get("start-after", "")
        names = sorted(name for name in entries if name > after)
        page = [entries[name] for name in names[:PAGE_SIZE]]
        if len(names) > PAGE_SIZE:
            page.append(element("NextContinuationToken", escape(names[PAGE_SIZE - 1])))
        return Response(200, {}, element("ListBucketResult", *page).encode())


class Service:
    def __init__(self, key: str) -> None:
        self.public_key = serialization.load_pem_private_key(json.loads(key)["private_key"].encode(), None).public_key()
        self.buckets: dict[str, Bucket] = {}
        self.lock = threading.Lock()

    def answer(self, request: Request) -> Response:
        url = urlsplit(request.path)
        if url.path.startswith("/computeMetadata/") and request.headers.get("metadata-flavor") == "Google":
            return Response(200, {}, json.dumps({"access_token": METADATA_TOKEN, "expires_in": 3600}).encode())
        if not self.accepts(request.headers.get("authorization", "").removeprefix("Bearer ")):
            return error(401, "AuthenticationRequired")
        bucket, _, name = unquote(url.path[1:]).partition("/")
        with self.lock:
            if request.method == "PUT" and not name:
                self.buckets[bucket] = Bucket()
            if bucket not in self.buckets:
                return error(404, "NoSuchBucket")
            return self.buckets[bucket].answer(request, name, dict(parse_qsl(url.query, keep_blank_values=True)))

    def accepts(self, token: str) -> bool:
        """Return whether a token is the metadata server's, or a JWT that the service account has signed."""
        signed, _, signature = token.rpartition(".")
        if not signed:
            return token == METADATA_TOKEN
        try:
            decoded = base64.urlsafe_b64decode(f"{signature}==")
            self.public_key.verify(decoded, signed.encode(), padding.PKCS1v15(), hashes.SHA256())
        except InvalidSignature:
            return False
        return True


if __name__ == "__main__":
    with serving(Service(os.environ["KEY"]).answer) as endpoint:
        os.write(1, f"{endpoint}\n".encode())
        threading.Event().wait()
