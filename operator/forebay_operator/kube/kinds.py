"""The object kinds that the operator uses, and their API paths."""

from dataclasses import dataclass
from urllib.parse import quote

from forebay.api.kinds import GROUP, RESOURCE_KINDS, VERSION
from forebay_operator.body import Body


@dataclass(frozen=True)
class Kind:
    """A namespaced Kubernetes kind."""

    group: str
    """API group; empty for the core."""
    version: str
    kind: str
    plural: str

    @property
    def api_version(self) -> str:
        """The `apiVersion` field, e.g. `apps/v1`, or `v1` for the core group."""
        return f"{self.group}/{self.version}" if self.group else self.version

    def path(self, namespace: str, name: str = "", subresource: str = "") -> str:
        """Return the URL path of an object or a collection. An empty `namespace` means all namespaces."""
        parts = [f"apis/{self.group}" if self.group else "api", self.version]
        parts += ["namespaces", namespace] if namespace else []
        # Some names come from annotations, which users can edit.
        return "/" + "/".join(filter(None, (*parts, self.plural, quote(name, safe=":"), subresource)))


_OWN = {name: Kind(GROUP, VERSION, name, kind.plural) for name, kind in RESOURCE_KINDS.items()}

SPILL = _OWN["Spill"]
OUTFEED = _OWN["Outfeed"]
PEERFEED = _OWN["Peerfeed"]
COMPACTION = _OWN["Compaction"]
STORE = _OWN["Store"]
STORE_QUEUE = _OWN["StoreQueue"]
STORE_EXCHANGE = _OWN["StoreExchange"]
STORE_USER = _OWN["StoreUser"]
STORE_POLICY = _OWN["StorePolicy"]
STORE_IMPORT = _OWN["StoreImport"]
ANNOUNCER = _OWN["Announcer"]
FORWARDER = _OWN["Forwarder"]
ROUTER = _OWN["Router"]
ROUTER_LINK = _OWN["RouterLink"]
CONDUIT_NODE = _OWN["ConduitNode"]
SHOVEL = _OWN["Shovel"]
SCHEDULED_BACKUP = _OWN["ScheduledBackup"]
EVENT = Kind("", "v1", "Event", "events")
POD = Kind("", "v1", "Pod", "pods")
SECRET = Kind("", "v1", "Secret", "secrets")
SERVICE = Kind("", "v1", "Service", "services")
SERVICE_ACCOUNT = Kind("", "v1", "ServiceAccount", "serviceaccounts")
VOLUME_CLAIM = Kind("", "v1", "PersistentVolumeClaim", "persistentvolumeclaims")
STATEFUL_SET = Kind("apps", "v1", "StatefulSet", "statefulsets")
JOB = Kind("batch", "v1", "Job", "jobs")
NETWORK_POLICY = Kind("networking.k8s.io", "v1", "NetworkPolicy", "networkpolicies")
DISRUPTION_BUDGET = Kind("policy", "v1", "PodDisruptionBudget", "poddisruptionbudgets")
ROLE = Kind("rbac.authorization.k8s.io", "v1", "Role", "roles")
ROLE_BINDING = Kind("rbac.authorization.k8s.io", "v1", "RoleBinding", "rolebindings")
SERVICE_MONITOR = Kind("monitoring.coreos.com", "v1", "ServiceMonitor", "servicemonitors")
SPARK_APPLICATION = Kind("sparkoperator.k8s.io", "v1beta2", "SparkApplication", "sparkapplications")

RESOURCES = tuple(_OWN.values())
"""Forebay's own kinds."""
KINDS = (
    *RESOURCES,
    EVENT,
    POD,
    SECRET,
    SERVICE,
    SERVICE_ACCOUNT,
    VOLUME_CLAIM,
    STATEFUL_SET,
    JOB,
    NETWORK_POLICY,
    DISRUPTION_BUDGET,
    ROLE,
    ROLE_BINDING,
    SERVICE_MONITOR,
    SPARK_APPLICATION,
)
_BY_NAME = {(kind.api_version, kind.kind): kind for kind in KINDS}


def kind_of(body: Body) -> Kind:
    """Return an object's kind. Raises `KeyError` for a kind that the operator does not use."""
    return _BY_NAME[body["apiVersion"], body["kind"]]
