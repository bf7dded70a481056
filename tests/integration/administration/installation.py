"""One service as an administrator sees it: manifest files, a data directory and the `forebay` command."""

import json
import shutil
import signal
from contextlib import suppress
from uuid import uuid4

import aiohttp

from forebay.client import ConfigClient
from integration.cli.command import forebay
from support.common.commands import start_command
from support.common.eventually import eventually
from support.common.ports import free_port

GUEST = {
    "storeRef": {"name": "main"},
    "passwordFrom": {"secretRef": {"name": "secret", "key": "password"}},
    "loopbackOnly": True,
    "permissions": [{"configure": ".*", "write": ".*", "read": ".*"}],
}


class Installation:
    """Runs `forebay up` on `service.yaml` and one file for each child."""

    def __init__(self, root, workload):
        self.root, self.workload = root, workload
        self.files, self.data = root / "manifests", root / "data"
        self.namespace = "default"
        self.spec = workload.service_spec()
        self.children = {}
        self.secrets = {}
        self.uid_prefix = ""
        """If set, the manifests carry UIDs, as those exported from Kubernetes do."""
        self.ports = {"grpc": free_port(), "health": free_port()}
        self.address = workload.address = f"127.0.0.1:{self.ports['grpc']}"
        self.process = None

    @property
    def directory(self):
        return self.data / self.workload.kind.lower() / f"{self.namespace}.main"

    def configure(self, *names, **fields):
        """Write files with exactly these children."""
        self.children = {name: self.workload.child_spec(name) | fields for name in names}
        self.write()

    def enable_amqp(self):
        """Add a listener and a user to a Store, and let the workload use them for half of its calls."""
        self.ports["amqp"] = self.workload.amqp_port = free_port()
        self.secrets["password"] = "guest"

    def new_uids(self):
        self.uid_prefix = uuid4().hex[:8]
        self.write()

    def manifests(self):
        """Return the manifests by file name."""
        listeners = {name: {"port": port} for name, port in self.ports.items()}
        service = [self._manifest(self.workload.kind, "main", self.spec | {"listeners": listeners})]
        if self.workload.redis:
            service.append(self._manifest("Spill", "spill", {"url": self.workload.redis.url}))
        if "amqp" in self.ports:
            service.append(self._manifest("StoreUser", "guest", GUEST))
        if self.secrets:
            metadata = {"name": "secret", "namespace": self.namespace}
            service.append({"apiVersion": "v1", "kind": "Secret", "metadata": metadata, "stringData": self.secrets})
        children = {
            name: [self._manifest(self.workload.child_kind, name, spec)] for name, spec in self.children.items()
        }
        return {"service": service, **children}

    def _manifest(self, kind, name, spec):
        metadata = {"name": name, "namespace": self.namespace}
        metadata |= {"uid": f"{self.uid_prefix}-{name}"} if self.uid_prefix else {}
        return {"apiVersion": "forebay.dev/v1alpha1", "kind": kind, "metadata": metadata, "spec": spec}

    def write(self):
        shutil.rmtree(self.files, ignore_errors=True)
        self.files.mkdir()
        for name, manifests in self.manifests().items():
            (self.files / f"{name}.yaml").write_text("\n---\n".join(map(json.dumps, manifests)))

    async def start(self, *words):
        words = words or ("up", "-f", self.files)
        self.process = await start_command(["forebay", *words, "--data", self.data], {}, self.root / "log")
        await eventually(self._ready)

    async def _ready(self):
        if not self.process.running:
            raise RuntimeError(f"the service exited: {self.process.tail()}")
        with suppress(aiohttp.ClientError):
            return await self.page("readyz")

    async def page(self, name):
        url = f"http://127.0.0.1:{self.ports['health']}/{name}"
        async with aiohttp.request("GET", url, raise_for_status=True) as response:
            return await response.text()

    async def stop(self, how=signal.SIGTERM):
        self.process.send(how)
        await eventually(lambda: not self.process.running)
        assert self.process.status == (0 if how == signal.SIGTERM else -how), self.process.tail()

    async def restart(self):
        await self.stop()
        await self.start()

    async def command(self, *words, status=0):
        """Run a client command, and assert its exit status."""
        result = await forebay(*words, "--address", self.address)
        assert result.status == status, (result, self.process.tail())
        return result

    async def apply(self, *words, only=None, status=0):
        """Apply all files, or those named, from a directory that is not the service's."""
        files = [self.files] if only is None else [self.files / f"{name}.yaml" for name in only]
        options = [f"--file={file}" for file in files]
        return await self.command("apply", *options, "--data", self.root / "elsewhere", *words, status=status)

    async def detached(self):
        return (await self.command("detached", "list", "-o", "json")).json()

    async def status(self):
        async with ConfigClient.connect(self.address) as client:
            return await client.status()

    async def refused(self):
        """Return the fields that the service has refused."""
        return [violation.field for result in (await self.status()).resources for violation in result.violations]

    async def degradations(self):
        return {each.reason: each.message for each in (await self.status()).degradations}

    def log(self):
        return (self.root / "log").read_text()
