"""A real S3 server (conda-forge's SeaweedFS) on loopback, with static credentials and without telemetry."""

import json
import os
import subprocess
import time
import uuid
from contextlib import suppress
from ipaddress import ip_address
from pathlib import Path

from cryptography.x509 import IPAddress
from pyarrow.fs import AwsStandardS3RetryStrategy, FileSelector, FileType, S3FileSystem

from support.common.certificate_authority import CertificateAuthority
from support.common.environment import CACHE
from support.common.ports import free_port

WEED = CACHE / "seaweedfs" / "bin" / "weed"
ACCESS_KEY, SECRET_KEY, REGION = "forebay-tests", "not-a-real-secret-key", "us-east-1"
START_TIMEOUT = 180
REQUEST_TIMEOUT = 60
"""Seconds. The SDK's default of 3 is too short for a busy machine."""

# Arrow's AWS SDK would otherwise look for a cloud's metadata service.
os.environ["AWS_EC2_METADATA_DISABLED"] = "true"


def lacking() -> str:
    """Return why the server cannot be run, or an empty string."""
    return "" if WEED.is_file() else "needs SeaweedFS: tests/support/peers/scripts/install-seaweedfs.sh"


class S3Server:
    """The server. It can be killed and started again with the same address and data."""

    def __init__(self, directory: Path) -> None:
        self._directory = directory
        self._process: subprocess.Popen | None = None
        parts = ("master", "volume", "filer", "s3")
        self._ports = {f"{part}.port{kind}": free_port() for part in parts for kind in ("", ".grpc")}
        self.endpoint = f"http://127.0.0.1:{self._ports['s3.port']}"
        self._ports["s3.port.https"] = free_port()
        self.https_endpoint = f"https://127.0.0.1:{self._ports['s3.port.https']}"
        self.authority = CertificateAuthority()
        self.authority.write(directory / "tls", "s3", IPAddress(ip_address("127.0.0.1")))
        self.environment = {
            "AWS_ENDPOINT_URL": self.endpoint,
            "AWS_ACCESS_KEY_ID": ACCESS_KEY,
            "AWS_SECRET_ACCESS_KEY": SECRET_KEY,
            "AWS_REGION": REGION,
        }
        self.files = S3FileSystem(
            access_key=ACCESS_KEY,
            secret_key=SECRET_KEY,
            region=REGION,
            endpoint_override=self.endpoint,
            allow_bucket_creation=True,
            background_writes=False,  # Arrow's own threads may be in another network namespace.
            retry_strategy=AwsStandardS3RetryStrategy(max_attempts=1),
            connect_timeout=REQUEST_TIMEOUT,
            request_timeout=REQUEST_TIMEOUT,
        )
        """A client that is independent of Hadoop. Its paths are `BUCKET/KEY`."""

    def start(self) -> None:
        """Start the server and wait until it stores an object."""
        identity = {"name": "tests", "credentials": [{"accessKey": ACCESS_KEY, "secretKey": SECRET_KEY}]}
        (self._directory / "s3.json").write_text(json.dumps({"identities": [{**identity, "actions": ["Admin"]}]}))
        options = {
            **self._ports,
            "dir": self._directory,
            "ip": "127.0.0.1",
            "ip.bind": "127.0.0.1",
            "master.telemetry": "false",
            "master.volumeSizeLimitMB": 64,
            "master.electionTimeout": "1s",
            "volume.max": 1000,  # each bucket takes several
            "volume.minFreeSpace": 0,
            "filer.localSocket": "filer.sock",
            "s3": "true",
            "s3.config": "s3.json",
            "s3.cert.file": "tls/tls.crt",
            "s3.key.file": "tls/tls.key",
            "s3.localSocket": "s3.sock",
            "s3.port.iceberg": 0,
        }
        command = [WEED, "server", *(f"-{name}={value}" for name, value in options.items())]
        with (self._directory / "log").open("ab") as log:
            self._process = subprocess.Popen(command, cwd=self._directory, stdout=log, stderr=log)
        deadline = time.monotonic() + START_TIMEOUT
        while not self._stores_objects():
            running = self._process.poll() is None and time.monotonic() < deadline
            assert running, (self._directory / "log").read_text()[-3000:]
            time.sleep(0.2)

    def kill(self) -> None:
        """Kill the server with SIGKILL."""
        if self._process:
            self._process.kill()
            self._process.wait()

    def new_bucket(self) -> str:
        """Create an empty bucket and return its `s3a://` URI."""
        name = f"test-{uuid.uuid4().hex[:12]}"
        self.files.create_dir(name)
        return f"s3a://{name}"

    def keys(self, uri: str) -> list[str]:
        """Return the objects below an `s3a://` URI, relative to it."""
        prefix = uri.removeprefix("s3a://")
        found = self.files.get_file_info(FileSelector(prefix, recursive=True, allow_not_found=True))
        return sorted(file.path.removeprefix(f"{prefix}/") for file in found if file.type == FileType.File)

    def _stores_objects(self) -> bool:
        with suppress(OSError):
            self.files.create_dir("readiness")
            with self.files.open_output_stream("readiness/probe") as stream:
                stream.write(bytes(4096))
            return True
        return False
