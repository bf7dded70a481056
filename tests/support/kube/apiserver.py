"""A real Kubernetes API server with its etcd and the real controllers, as processes of a test run."""

import json
import os
import ssl
import time
import urllib.error
import urllib.request
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from ipaddress import ip_address
from itertools import count
from pathlib import Path

import psutil
from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat, PublicFormat
from cryptography.x509 import DNSName, IPAddress

from support.common.certificate_authority import CertificateAuthority
from support.common.direct import urlopen
from support.common.environment import CHECKOUT
from support.common.ports import free_port
from support.common.processes import Running
from support.kube import etcd
from support.kube.access import Access, KubectlError, binaries, program, run_kubectl

CRDS = CHECKOUT / "charts" / "forebay" / "files" / "crds"
CRD_KEYS = "/registry/apiextensions.k8s.io/customresourcedefinitions"
SERVERS = ("etcd", "kube-apiserver", "kube-controller-manager")
READY_SECONDS = 240.0
PRIORITY = 8
TOKEN = "token-of-this-test-run"
CONTROLLERS = (
    "clusterrole-aggregation-controller",
    "deployment-controller",
    "disruption-controller",
    "endpointslice-controller",
    "garbage-collector-controller",
    "job-controller",
    "namespace-controller",
    "persistentvolume-binder-controller",
    "persistentvolume-expander-controller",
    "persistentvolumeclaim-protection-controller",
    "replicaset-controller",
    "statefulset-controller",
)
"""Controllers that act on the operator's objects. Others would evict all pods, since no node reports status."""
AUDIT_POLICY = {
    "apiVersion": "audit.k8s.io/v1",
    "kind": "Policy",
    "omitStages": ["RequestReceived", "ResponseStarted"],
    "rules": [{"level": "Metadata", "userGroups": ["system:serviceaccounts"]}],
}
namespaces = count(1)


def missing_prerequisites() -> str:
    """Return the reason why no API server can be started, or an empty string if one can."""
    absent = [name for name in SERVERS if not os.access(binaries() / name, os.X_OK)]
    if absent:
        return f"needs {', '.join(absent)} in {binaries()}: run tests/cluster/binaries.sh, or set KUBE_BINARIES"
    return "" if program("kubectl") else "needs kubectl"


class ApiServer:
    """etcd, kube-apiserver and kube-controller-manager on free loopback ports, with RBAC and Pod Security admission."""

    def __init__(self, directory: Path, programs: Path | None = None) -> None:
        """Prepare all files in `directory` without starting any process. `programs` has another Kubernetes version."""
        self._programs = programs or binaries()
        self.directory = directory
        self.port = free_port()
        self.etcd_urls = [f"http://127.0.0.1:{free_port()}" for _ in range(2)]
        self.url = f"https://127.0.0.1:{self.port}"
        self.admin = self.access("admin", TOKEN)
        self.audit_log = directory / "audit.log"
        self.processes: dict[str, Running] = {}
        self._write_certificates()
        (directory / "tokens.csv").write_text(f'{TOKEN},admin,admin,"system:masters"\n')
        (directory / "audit.yaml").write_text(json.dumps(AUDIT_POLICY))

    @property
    def kubeconfig(self) -> Path:
        """The administrator's kubeconfig."""
        return self.admin.kubeconfig

    def access(self, name: str, token: str) -> Access:
        """Return the credentials for a token."""
        return Access(self.directory, self.url, self.directory / "ca.crt", name, token)

    def account(self, namespace: str, name: str) -> Access:
        """Return a service account's credentials, valid for one hour."""
        path = f"/api/v1/namespaces/{namespace}/serviceaccounts/{name}/token"
        request = self.admin.post(path, {"spec": {"expirationSeconds": 3600}})
        return self.access(f"{namespace}.{name}", request["status"]["token"])

    def requests_of(self, user: str) -> list[dict]:
        """Return the audit events of a service account."""
        # The last line may be half written.
        lines = self.audit_log.read_text().split("\n")[:-1]
        return [json.loads(line) for line in lines if f'"username":"{user}"' in line]

    def start(self, *, controllers: bool = True, stored_crds: list[etcd.Entry] | None = None) -> None:
        """Start the processes, wait until the server is ready and install the chart's CRDs.

        With the `stored_crds` of another server, this one need not validate them again, which takes ten seconds.
        """
        self._start_etcd()
        if stored_crds:
            self._start_server_with(stored_crds)
        else:
            self.start_server()
            self.install_resources()
        # The garbage collector would take 30 seconds to notice CRDs that are installed after its start.
        if controllers:
            self.start_controllers()

    def stored_crds(self) -> list[etcd.Entry]:
        """Return the CRDs as etcd has them."""
        return etcd.read_entries(self.etcd_urls[0], CRD_KEYS)

    def stop(self) -> None:
        """Kill all processes; their state is disposable."""
        for process in reversed(self.processes.values()):
            process.kill()

    def start_server(self) -> None:
        """Start the API server and wait until it serves."""
        self._run(
            "server",
            [
                self._programs / "kube-apiserver",
                f"--etcd-servers={self.etcd_urls[0]}",
                "--bind-address=127.0.0.1",
                "--advertise-address=127.0.0.1",
                "--endpoint-reconciler-type=none",
                f"--secure-port={self.port}",
                f"--tls-cert-file={self.directory / 'apiserver.crt'}",
                f"--tls-private-key-file={self.directory / 'apiserver.key'}",
                f"--token-auth-file={self.directory / 'tokens.csv'}",
                "--service-account-issuer=https://kubernetes.default.svc",
                f"--service-account-key-file={self.directory / 'accounts.pub'}",
                f"--service-account-signing-key-file={self.directory / 'accounts.key'}",
                "--service-cluster-ip-range=172.30.0.0/16",
                "--authorization-mode=RBAC",
                "--allow-privileged",
                "--feature-gates=WatchList=false",  # needs a newer etcd than 3.4
                f"--audit-policy-file={self.directory / 'audit.yaml'}",
                f"--audit-log-path={self.audit_log}",
            ],
        )
        wait(self._serves, self.server)

    def stop_server(self) -> None:
        """Kill the API server; etcd keeps its data. A graceful shutdown would wait a minute for watches."""
        self.server.kill()

    def restart_controllers(self) -> None:
        """Restart the controllers to skip their backoff after an API server outage."""
        self.processes["controllers"].kill()
        self.start_controllers()

    def start_controllers(self) -> None:
        """Start the controllers."""
        self._run(
            "controllers",
            [
                self._programs / "kube-controller-manager",
                f"--kubeconfig={self.kubeconfig}",
                f"--controllers={','.join(CONTROLLERS)}",
                f"--root-ca-file={self.directory / 'ca.crt'}",
                "--leader-elect=false",
                "--bind-address=127.0.0.1",
                f"--secure-port={free_port()}",
                "--pv-recycler-pod-template-filepath-nfs=",
                "--pvclaimbinder-sync-period=2s",
                "--kube-api-qps=200",
                "--kube-api-burst=400",
            ],
        )

    @contextmanager
    def stopped(self) -> Iterator[None]:
        """Stop the API server for the duration of the context."""
        self.stop_server()
        try:
            yield
        finally:
            self.start_server()
            self.restart_controllers()

    @contextmanager
    def etcd_files(self) -> Iterator[Path]:
        """Stop the API server and etcd for the duration of the context, which gets etcd's directory."""
        with self.stopped():
            self.processes["etcd"].stop()
            try:
                yield self.directory / "etcd"
            finally:
                self._start_etcd()

    @contextmanager
    def frozen(self) -> Iterator[None]:
        """Freeze the API server for the duration of the context: connections stay open, but requests and watches
        hang.
        """
        self.server.freeze()
        try:
            yield
        finally:
            self.server.thaw()
            wait(self._serves, self.server)
            self.restart_controllers()

    @contextmanager
    def prioritized(self) -> Iterator[None]:
        """Let the API server run before other tests' processes, if the user may do that.

        It ends a write after 34 seconds, and has no setting for this limit. Helm creates all CRDs at once, so each of
        those requests takes as long as they all do.
        """
        self._renice(-PRIORITY)
        try:
            yield
        finally:
            self._renice(0)

    def _renice(self, change: int) -> None:
        own = os.getpriority(os.PRIO_PROCESS, 0)
        for thread in psutil.Process(self.server.process.pid).threads():
            with suppress(PermissionError, ProcessLookupError):
                os.setpriority(os.PRIO_PROCESS, thread.id, own + change)

    def install_resources(self, name: str = "") -> None:
        """Apply the chart's CRDs, or the one with that name."""
        install_crds(self.kubeconfig, CRDS / f"{name}.yaml" if name else CRDS)

    def namespace(self, prefix: str = "test", **labels: str) -> str:
        """A new namespace, with its default service account."""
        name = f"{prefix}-{next(namespaces)}"
        metadata = {"name": name, "labels": labels}
        self.admin.post("/api/v1/namespaces", {"metadata": metadata})
        self.admin.post(f"/api/v1/namespaces/{name}/serviceaccounts", {"metadata": {"name": "default"}})
        return name

    def _start_server_with(self, crds: list[etcd.Entry]) -> None:
        wait(lambda: etcd.is_healthy(self.etcd_urls[0]), self.processes["etcd"])
        etcd.write_entries(self.etcd_urls[0], crds)
        self.start_server()
        wait(self._lists_all_kinds, self.server)

    def _lists_all_kinds(self) -> bool:
        try:
            listed = self.admin.kubectl("api-resources", "--api-group=forebay.dev", "-o", "name")
        except KubectlError:
            return False
        return set(listed.split()) == {path.stem for path in CRDS.glob("*.yaml")}

    def _start_etcd(self) -> None:
        clients, peers = self.etcd_urls
        self._run(
            "etcd",
            [
                binaries() / "etcd",
                f"--data-dir={self.directory / 'etcd'}",
                f"--listen-client-urls={clients}",
                f"--advertise-client-urls={clients}",
                f"--listen-peer-urls={peers}",
                f"--initial-advertise-peer-urls={peers}",
                f"--initial-cluster=default={peers}",
                "--unsafe-no-fsync",
                "--log-level=warn",
            ],
        )

    @property
    def server(self) -> Running:
        """The kube-apiserver."""
        return self.processes["server"]

    def _run(self, name: str, command: list[object]) -> None:
        environment = {"GOGC": "300"}  # trades memory for CPU
        if name != "server":
            # These mostly wait. With more threads, Go wakes a second one to look for work after every event.
            environment["GOMAXPROCS"] = "1"
        self.processes[name] = Running(command, self.directory / f"{name}.log", environment)

    def _serves(self) -> bool:
        context = ssl.create_default_context(cafile=self.directory / "ca.crt")
        request = urllib.request.Request(f"{self.url}/readyz", headers={"Authorization": f"Bearer {TOKEN}"})  # noqa: S310
        try:
            with urlopen(request, timeout=5, context=context) as answer:
                return bool(answer.status == 200)
        except urllib.error.HTTPError as error:
            error.close()
            return False
        except OSError:
            return False

    def _write_certificates(self) -> None:
        authority = CertificateAuthority("kubernetes test")
        names = [DNSName("localhost"), DNSName("kubernetes.default.svc"), IPAddress(ip_address("127.0.0.1"))]
        chain, key = authority.issue("kube-apiserver", *names)
        accounts = CertificateAuthority("service accounts").key
        files = {
            "ca.crt": authority.pem,
            "apiserver.crt": chain,
            "apiserver.key": key,
            "accounts.key": accounts.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption()),
            "accounts.pub": accounts.public_key().public_bytes(Encoding.PEM, PublicFormat.SubjectPublicKeyInfo),
        }
        for name, content in files.items():
            (self.directory / name).write_bytes(content)


def install_crds(kubeconfig: Path, source: Path = CRDS) -> None:
    """Apply the CRDs of a file or directory, and wait until they are served."""
    names = run_kubectl(kubeconfig, "apply", "--server-side", "--force-conflicts", "-f", source, "-o", "name")
    run_kubectl(kubeconfig, "wait", "--for=condition=Established", *names.split(), "--timeout=170s")


def wait(check: Callable[[], bool], process: Running) -> None:
    """Wait for a server. Raises `AssertionError` with the log tail if it exits or times out."""
    deadline = time.monotonic() + READY_SECONDS
    while not check():
        if not process.running or time.monotonic() > deadline:
            raise AssertionError(f"{process.log} ends:\n{process.tail()}")
        time.sleep(0.25)
