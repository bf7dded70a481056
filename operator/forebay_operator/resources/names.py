"""The names of the objects that the operator creates for a resource.

Resource names have at most 40 characters, so that a StatefulSet's name fits in 52 and a label value in 63.
"""

from dataclasses import dataclass
from datetime import UTC, datetime
from typing import Self
from urllib.parse import quote

from forebay.api.v1alpha1 import Resource
from forebay_operator.resources.checksums import digest
from forebay_operator.valkey_secret import Transport, valkey_name

VALKEY_PORT = 6379
VALKEY_TLS_PORT = 6380
CONFIG_PART_SECRETS = 32


@dataclass(frozen=True)
class Names:
    """Names of the objects of one resource."""

    kind: str
    namespace: str
    name: str

    @classmethod
    def of(cls, resource: Resource) -> Self:
        """Return the object names for a resource."""
        return cls(*resource.identity)


class ServiceNames(Names):
    """Names of the objects of a service, such as an Outfeed."""

    @property
    def role(self) -> str:
        """The service's kind in lowercase, such as `store`. It is used in labels and object names."""
        return self.kind.lower()

    @property
    def main(self) -> str:
        """The base name of the service's objects, such as `hub-store`.

        It names the StatefulSet, the Kubernetes Service for clients, and other objects such as the NetworkPolicy.
        """
        return f"{self.name}-{self.role}"

    @property
    def pods(self) -> str:
        """The name of the headless Service that gives each pod a DNS name."""
        return f"{self.main}-pods"

    @property
    def announce(self) -> str:
        """The name of the Service by which BitTorrent clients reach an Announcer."""
        return f"{self.name}-announce"

    @property
    def links(self) -> str:
        """The name of the Service by which routers outside the cluster link to a Router over UDP."""
        return f"{self.name}-links"

    @property
    def external(self) -> str:
        """The name of the Service by which clients outside the cluster reach a Store."""
        return f"{self.main}-external"

    def conduit(self, pod: int) -> str:
        """Return the name of the external Service for one pod of a ConduitNode."""
        return f"{self.name}-conduit-{pod}"

    @property
    def config(self) -> str:
        """The name of the Secret with the service's configuration."""
        return f"{self.main}-config"

    @property
    def config_parts(self) -> list[str]:
        """The names of the additional Secrets that store a Store's configuration when it is too large for one.

        Pods mount all of them from the start, so that they need no restart when the configuration grows.
        """
        return [f"{self.config}-{number}" for number in range(CONFIG_PART_SECRETS)]

    @property
    def tls(self) -> str:
        """The name of the Secret with the service's server certificate."""
        return f"{self.main}-tls"

    @property
    def identity(self) -> str:
        """The name of the Secret with a Shovel's client certificate for its source and destination services."""
        return f"{self.main}-identity"

    def client(self, client: str) -> str:
        """Return the name of the Secret with the certificate for `client`, an entry of the service's `spec.clients`."""
        return f"{self.main}-client-{client}"


class SpillNames(Names):
    """Names of the objects of a Spill."""

    @property
    def valkey(self) -> str:
        """The name that the Kubernetes objects of a Spill's operator-managed Valkey server share."""
        return valkey_name(self.name)

    @property
    def host(self) -> str:
        """The DNS name of the Spill's managed Valkey."""
        return f"{self.valkey}.{self.namespace}.svc"

    def url(self, transport: Transport, password: str = "") -> str:
        """Return the URL of the Spill's managed Valkey, without options."""
        port = VALKEY_TLS_PORT if transport is Transport.TLS else VALKEY_PORT
        return f"{transport}://:{quote(password, safe='')}@{self.host}:{port}/0"

    def purge(self, uid: str) -> str:
        """Return the name of the Job that removes a deleted service's Redis keys from this Spill.

        `uid` is the service's UID. The name is unique for each Spill and service.
        """
        return f"purge-{uid}-{digest(self.name)[:8]}"


class CompactionNames(Names):
    """Names of the objects of a Compaction."""

    @property
    def tls(self) -> str:
        """The name of the Secret with the client certificate that the Compaction's Spark jobs use."""
        return f"{self.name}-compaction-tls"

    @property
    def policy(self) -> str:
        """The name of the NetworkPolicy for the Compaction's drivers and executors."""
        return f"{self.name}-compaction"

    def run(self, generation: int, due: datetime) -> str:
        """Return the name for the Job or SparkApplication of one run.

        It includes the spec's generation and the due time in UTC, to the minute, which make it unique. The Spark
        operator requires it to be an RFC 1035 label.
        """
        return f"{self.name}-{generation}-{due.astimezone(UTC):%Y%m%d%H%M}"

    def continuous_run(self, generation: int, due: datetime) -> str:
        """Return a name for a Compaction run, with a timestamp that includes the seconds.

        It is used for a continuous archive, which can restart within a minute, and for a run that only compresses
        backlogs. The name has the same length as those from the `run` method.
        """
        return f"{self.name}-{generation}-{due.astimezone(UTC):%y%m%d%H%M%S}"
