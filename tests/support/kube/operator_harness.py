"""An in-memory harness for the operator: API server, pods, work queue and clock."""

from datetime import UTC, datetime, timedelta
from random import Random

from forebay.runtime.config.document import decode
from forebay_operator.handlers import OPTIONAL, OWNED
from forebay_operator.kube.index import ALL_NAMESPACES
from forebay_operator.kube.kinds import POD, RESOURCES, SECRET, SPILL, STATEFUL_SET, kind_of
from forebay_operator.queue import Depth, Key, WorkQueue
from forebay_operator.reconcile import Reconciler, make_context
from forebay_operator.reconcile.secret_store import secret_bytes
from forebay_operator.resources.labels import MANAGED_BY, MANAGER, UID
from support.common.fake_clock import FakeClock
from support.kube.fake_kube import FakeKube, key_of
from support.kube.fake_pods import FakePods
from support.kube.operator_objects import settings

NAMESPACE, OPERATOR_NAMESPACE = "news", "system"
HUB = Key("Outfeed", NAMESPACE, "hub")
MAIN = Key("Spill", NAMESPACE, "main")
SHOP = Key("Store", NAMESPACE, "shop")
SWARM = Key("Announcer", NAMESPACE, "swarm")
CHAT = Key("Router", NAMESPACE, "chat")
PRESS = Key("ConduitNode", NAMESPACE, "press")
API = "forebay.dev/v1alpha1"


def resource(kind: str, name: str, namespace: str = NAMESPACE, **spec):
    """A resource as a user applies it."""
    return {"apiVersion": API, "kind": kind, "metadata": {"name": name, "namespace": namespace}, "spec": spec}


def outfeed(name: str = "hub", **spec):
    return resource("Outfeed", name, spillRef={"name": "main"}, **spec)


def spill(name: str = "main", **spec):
    return resource("Spill", name, **(spec or {"url": "redis://redis.example:6379/0"}))


def store(name: str = "shop", **spec):
    return resource("Store", name, **spec)


def storequeue(name: str, **spec):
    return resource("StoreQueue", name, storeRef={"name": "shop"}, **spec)


def announcer(name: str = "swarm", **spec):
    return resource("Announcer", name, **spec)


def forwarder(name: str, **spec):
    return resource("Forwarder", name, announcerRef={"name": "swarm"}, **{"url": "udp://tracker.example:1", **spec})


def router(name: str = "chat", **spec):
    return resource("Router", name, **spec)


def conduitnode(name: str = "press", **spec):
    return resource("ConduitNode", name, **spec)


def routerlink(name: str, **spec):
    defaults = {"domain": name, "addresses": [f"{name}-router.other.svc:7720"]}
    return resource("RouterLink", name, routerRef={"name": "chat"}, **{**defaults, **spec})


def peerfeed(name: str, **spec):
    return resource("Peerfeed", name, outfeedRef={"name": "hub"}, **{"hosts": ["peer.example"], **spec})


class OperatorHarness:
    """A reconciler and its fake environment."""

    def __init__(self, *, watches_secrets: bool = True, **changes) -> None:
        """Set up the harness. `changes` override the operator's settings."""
        self.watches_secrets = watches_secrets
        self.clock = FakeClock()
        self.kube = FakeKube()
        self.kube.watch = self.deliver_event
        self.kube.now = self.now
        self.pods = FakePods()
        self.settings = settings(**{"namespaces": [NAMESPACE], **changes})
        self.restart()

    def restart(self) -> None:
        """Simulate an operator restart: drop all in-memory state and replay the watch events."""
        self.queue = WorkQueue(self.clock, Random(0))
        self.world = make_context(self.kube, self.pods, self.settings, OPERATOR_NAMESPACE, self.queue.put, self.now)
        self.reconciler = Reconciler(self.world)
        self.outcomes: dict[Key, str] = {}
        if self.watches_secrets:
            self.world.secret_watch.take_list(ALL_NAMESPACES, ())
        for body in list(self.kube.objects.values()):
            self.deliver_event(body)

    def now(self) -> datetime:
        return datetime(2026, 11, 27, tzinfo=UTC) + timedelta(seconds=self.clock.monotonic())

    def apply(self, *bodies) -> None:
        """Apply resources as a user would."""
        for body in bodies:
            self.kube.put(body)

    def annotate(self, kind, name: str, **annotations) -> None:
        body = self.kube.get(kind, name)
        self.apply({**body, "metadata": {**body["metadata"], "annotations": annotations}})

    def delete_and_purge(self, kind, name: str) -> None:
        """Delete a service and request an immediate purge of its keys on the Spill `main`."""
        self.annotate(SPILL, "main", **{"forebay.dev/purge": f"other, {self.kube.get(kind, name)['metadata']['uid']}"})
        self.delete(kind, name)

    def delete(self, kind, name: str) -> None:
        """Delete an object as a user would."""
        body = self.kube.get(kind, name)
        self.kube.remove(*key_of(body))
        self.collect(body["metadata"]["uid"])

    def collect(self, uid: str) -> None:
        """Garbage-collect the dependents of a deleted owner, including the pods of its StatefulSet."""
        for body in list(self.kube.objects.values()):
            owners = [each["uid"] for each in body["metadata"].get("ownerReferences", [])]
            is_pod = body["kind"] == POD.kind and body["metadata"]["labels"].get(UID) == uid
            if uid in owners or is_pod:
                self.kube.remove(*key_of(body))

    def deliver_event(self, body, deleted: bool = False) -> None:
        """Deliver a watch event if the operator watches the object."""
        kind = kind_of(body)
        if kind is SECRET and self.watches_secrets:
            self.world.secret_watch.take_event(ALL_NAMESPACES, body, deleted=deleted)
        if kind in RESOURCES or (
            kind in (*OWNED, *OPTIONAL) and body["metadata"].get("labels", {}).get(MANAGED_BY) == MANAGER
        ):
            self.reconciler.handle_event(kind, body, deleted=deleted)

    async def settle(self, passes: int = 50) -> None:
        """Reconcile until the queue is empty, starting pods as needed."""
        for _ in range(passes):
            self.run_pods()
            wait = self.queue.wait()
            if wait is None:
                return
            self.clock.advance(wait)
            if taken := self.queue.take():
                await self.reconcile(*taken)
        raise AssertionError(f"it does not come to rest: {len(self.queue)} resources wait")

    async def reconcile(self, key: Key, depth: Depth) -> None:
        try:
            self.outcomes[key] = await self.reconciler.reconcile(key, depth)
        except BaseException:
            self.queue.failed(key)
            raise
        finally:
            await self.world.child_statuses.flush()
        self.queue.done(key)

    async def verify(self) -> None:
        """Run the periodic verification, with a new list of all children."""
        await self.reconciler.repair_index(everything=True)
        self.reconciler.queue_verifications()
        await self.settle()

    @property
    def known(self) -> set[Key]:
        return self.world.known

    def run_pods(self) -> None:
        """Give each StatefulSet its pod, as the node would."""
        for kind, namespace, name in list(self.kube.objects):
            if kind == STATEFUL_SET.kind and ("Pod", namespace, f"{name}-0") not in self.kube.objects:
                template = self.kube.objects[kind, namespace, name]["spec"]["template"]
                pod = {
                    "apiVersion": "v1",
                    "kind": "Pod",
                    "metadata": {**template["metadata"], "name": f"{name}-0", "namespace": namespace},
                    "spec": template.get("spec", {}),
                    "status": {
                        "phase": "Running",
                        "podIP": "192.0.2.1",
                        "conditions": [{"type": "Ready", "status": "True"}],
                    },
                }
                self.pods.services.pop(f"{name}-0", None)
                self.kube.put(pod)

    def service(self, name: str = "hub", role: str = "outfeed"):
        """The service in the pod of an Outfeed, or of another kind."""
        return self.pods.service(f"{name}-{role}-0")

    def ready(self, kind, name: str) -> tuple[str, str]:
        """Status and reason of a Ready condition."""
        return self.condition(kind, name, "Ready")

    def condition(self, kind, name: str, type_: str) -> tuple[str, str]:
        conditions = self.kube.get(kind, name).get("status", {}).get("conditions", [])
        return next(((each["status"], each["reason"]) for each in conditions if each["type"] == type_), ("", ""))


def stored(harness, name: str = "hub-outfeed-config", child: str = "Peerfeed"):
    """The revision in a Secret, and the names of the Peerfeeds, or other children, that its document has."""
    data = secret_bytes(harness.kube.get(SECRET, name))
    manifests = decode(1, data["document"]).manifests
    return int(data["revision"]), {each["metadata"]["name"] for each in manifests if each["kind"] == child}


def secret(name, **data):
    return {
        "apiVersion": "v1",
        "kind": "Secret",
        "metadata": {"name": name, "namespace": "news"},
        "data": dict.fromkeys(data, "cGFzcw=="),
    }


def auth(name):
    return {"username": "us", "passwordFrom": {"secretRef": {"name": name, "key": "password"}}}
