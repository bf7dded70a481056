"""Fake services for reconciler tests. They accept configurations like the real services."""

from dataclasses import dataclass, field

from forebay.common.errors import FieldViolation
from forebay.runtime import ConfigDocument, ResourceResult
from forebay.runtime.config.parts import ReceivedParts
from forebay_operator.pods import PodView


@dataclass
class FakeService:
    """One service in a pod."""

    name: str
    reachable: bool = True
    document: ConfigDocument = field(default_factory=lambda: ConfigDocument(0))
    refused: dict[str, str] = field(default_factory=dict)
    """Validation errors by resource name."""
    applied: list[int] = field(default_factory=list)
    """All revisions received, including ignored ones."""
    members: tuple[str, ...] = ()
    """The in-sync pods, if this is the primary of a mirrored Store."""
    queues: tuple = ()
    """The `QueueStatus` messages that a Store reports."""
    subscriptions: tuple | None = None
    """The `SubscriptionStatus` messages that a ConduitNode reports."""
    shovel: object = None
    """The `GetShovelResponse` that a Shovel reports."""
    degradations: tuple = ()
    version: str = "0.1.0"
    parts: ReceivedParts = field(default_factory=ReceivedParts)
    received_bytes: int = 0
    """Of the parts in the last call."""

    async def view(self, *, brief: bool = False) -> PodView:
        if not self.reachable:
            return PodView(self.name, problem="no answer")
        results = () if brief else tuple(self.result(manifest) for manifest in self.document.manifests)
        revision = self.document.revision
        details = {"members": self.members, "queues": self.queues, "shovel": self.shovel}
        details["subscriptions"] = self.subscriptions
        details["degradations"] = self.degradations
        details["parts"] = frozenset(self.parts.by_name)
        return PodView(self.name, True, True, revision=revision, version=self.version, results=results, **details)

    async def apply(self, document: ConfigDocument, parts=(), known=()) -> PodView:
        if parts:
            sent = [(each.name, b"" if each.name in known else each.data) for each in parts]
            self.received_bytes = sum(len(data) for _, data in sent)
            document = self.parts.complete(document.revision, sent)
        self.applied.append(document.revision)
        if document.revision > self.document.revision:
            self.document = document
        return await self.view()

    def result(self, manifest: dict) -> ResourceResult:
        metadata = manifest["metadata"]
        problem = self.refused.get(metadata["name"])
        violations = (FieldViolation("spec", problem),) if problem else ()
        identity = manifest["kind"], metadata["namespace"], metadata["name"]
        return ResourceResult(*identity, metadata["uid"], metadata["generation"], violations)

    def peers(self) -> set[str]:
        """Return the names of the configured Peerfeeds."""
        return self.children("Peerfeed")

    def children(self, kind: str) -> set[str]:
        """Return the names of the configured resources of a kind."""
        return {each["metadata"]["name"] for each in self.document.manifests if each["kind"] == kind}


class FakePods:
    """A fake `PodClients`."""

    def __init__(self) -> None:
        self.services: dict[str, FakeService] = {}
        self.trusted: dict[str, object] = {}

    async def trust(self, service: str, certificates: object) -> None:
        self.trusted[service] = certificates

    def client(self, service: str, pod: dict, port: int, server_name: str) -> FakeService:
        assert service in self.trusted
        return self.service(pod["metadata"]["name"])

    def service(self, pod: str) -> FakeService:
        return self.services.setdefault(pod, FakeService(pod))

    async def retain(self, service: str, pods: list) -> None:
        if not pods:
            self.trusted.pop(service, None)
