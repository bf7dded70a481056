"""SeaweedFS in a helper pod, with a certificate of a private authority and without telemetry."""

import json
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager

from cryptography.x509 import DNSName

from e2e.cluster import until
from e2e.helper_pod import helper_pod, helper_service
from e2e.namespace import ClusterNamespace
from e2e.release import Release
from support.common.certificate_authority import CertificateAuthority
from support.kube.access import program
from support.peers.seaweedfs import ACCESS_KEY, SECRET_KEY, WEED

NAME, PORT, BUCKET = "s3", 8333, "backups"
OPTIONS = (
    "-dir=/tmp -ip=127.0.0.1 -ip.bind=127.0.0.1 -master.telemetry=false -master.volumeSizeLimitMB=64 "
    "-master.electionTimeout=1s -volume.max=100 -volume.minFreeSpace=0 -s3 -s3.ip.bind=0.0.0.0 -s3.port.iceberg=0 "
    f"-s3.port={PORT} -s3.config=/tmp/s3.json -s3.cert.file=/tmp/tls.crt -s3.key.file=/tmp/tls.key"
)
SERVER = """
import json, os, pathlib, sys, time
os.chdir("/tmp")
for name, text in json.loads(sys.argv[1]).items():
    pathlib.Path(name).write_text(text)
while not os.path.exists("weed"):
    time.sleep(0.2)
os.execv("weed", ["weed", "server", *sys.argv[2:]])
"""
CREATE_BUCKET = f"""
import contextlib, json, sys
from botocore.exceptions import ClientError
from botocore.session import Session
settings = {{name.lower(): value for name, value in json.load(sys.stdin).items()}}
endpoint = settings.pop("aws_endpoint_url")
client = Session().create_client("s3", "us-east-1", endpoint_url=endpoint, verify="/tmp/ca.crt", **settings)
with contextlib.suppress(ClientError):  # an earlier attempt may have created it
    client.create_bucket(Bucket="{BUCKET}")
client.put_object(Bucket="{BUCKET}", Key="probe", Body=bytes(4096))
"""


@contextmanager
def s3_pod(release: Release, namespace: ClusterNamespace) -> Iterator[dict[str, str]]:
    """Run a server that has `BUCKET`, and provide the contents of a Secret for it."""
    cluster, host, authority = namespace.cluster, f"{NAME}.{namespace.namespace}.svc", CertificateAuthority()
    directory = authority.write(namespace.directory / NAME, host, DNSName(host), DNSName("localhost"))
    files = {name: (directory / name).read_text() for name in ("tls.crt", "tls.key", "ca.crt")}
    credentials = [{"accessKey": ACCESS_KEY, "secretKey": SECRET_KEY}]
    files["s3.json"] = json.dumps({"identities": [{"name": "tests", "credentials": credentials, "actions": ["Admin"]}]})
    keys = {"AWS_ACCESS_KEY_ID": ACCESS_KEY, "AWS_SECRET_ACCESS_KEY": SECRET_KEY}
    inside = "exec", "-i", "-n", namespace.namespace, NAME, "--"
    namespace.apply(helper_pod(release, NAME, SERVER, json.dumps(files), *OPTIONS.split()), helper_service(NAME, PORT))
    try:
        until(lambda: namespace.pod_ready(NAME))
        receive = f"cd /tmp && head -c {WEED.stat().st_size} > part && chmod +x part && mv part weed"
        with WEED.open("rb") as binary:
            command = program("kubectl"), "--kubeconfig", cluster.kubeconfig, *inside, "sh", "-c", receive
            subprocess.run(command, stdin=binary, check=True, timeout=600)
        local = json.dumps({**keys, "AWS_ENDPOINT_URL": f"https://localhost:{PORT}"})
        until(lambda: cluster(*inside, "python3", "-c", CREATE_BUCKET, stdin=local) == "", within=300)
        yield {**keys, "AWS_ENDPOINT_URL": f"https://{host}:{PORT}", "ca.crt": files["ca.crt"]}
    finally:
        cluster("delete", "pod,service", NAME, "-n", namespace.namespace, "--wait=false")
