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
        """The component name used in labels."""
        return self.kind.lower()

    @property
    def main(self) -> str:
        """The StatefulSet, the client Service, and every other object that exists once per service."""
        return f"{self.name}-{self.role}"

    @property
    def pods(self) -> str:
        """The headless Service that gives each pod a name."""
        return f"{self.main}-pods"

    @property
    def announce(self) -> str:
        """The Service by which BitTorrent clients reach an Announcer."""
        return f"{self.name}-announce"

    @property
    def links(self) -> str:
        """The Service by which routers outside the cluster link to a Router over UDP."""
        return f"{self.name}-links"

    @property
    def external(self) -> str:
        """The Service by which clients outside the cluster reach a Store."""
        return f"{self.main}-external"

    def conduit(self, pod: int) -> str:
        """Return the name of the external Service for one pod of a ConduitNode."""
        return f"{self.name}-conduit-{pod}"

    @property
    def config(self) -> str:
        """The Secret with its configuration."""
        return f"{self.main}-config"

    @property
    def config_parts(self) -> list[str]:
        """The further Secrets of a Store's configuration. Pods mount all in advance, so that growth restarts none."""
        return [f"{self.config}-{number}" for number in range(CONFIG_PART_SECRETS)]

    @property
    def tls(self) -> str:
        """The Secret with its certificate."""
        return f"{self.main}-tls"

    @property
    def identity(self) -> str:
        """The Secret with the client certificate with which a Shovel calls its endpoints."""
        return f"{self.main}-identity"

    def client(self, client: str) -> str:
        """Return the name of the Secret with a client's certificate."""
        return f"{self.main}-client-{client}"


class SpillNames(Names):
    """Names of the objects of a Spill."""

    @property
    def valkey(self) -> str:
        """The name of all objects of the managed Valkey."""
        return valkey_name(self.name)

    @property
    def host(self) -> str:
        """The DNS name of that Valkey."""
        return f"{self.valkey}.{self.namespace}.svc"

    def url(self, transport: Transport, password: str = "") -> str:
        """Return the URL of that Valkey, without options."""
        port = VALKEY_TLS_PORT if transport is Transport.TLS else VALKEY_PORT
        return f"{transport}://:{quote(password, safe='')}@{self.host}:{port}/0"

    def purge(self, uid: str) -> str:
        """Return the name of the Job that purges a service's keys. It is unique per Spill and service."""
        return f"purge-{uid}-{digest(self.name)[:8]}"


class CompactionNames(Names):
    """Names of the objects of a Compaction."""

    @property
    def tls(self) -> str:
        """The Secret with the client certificate of its runs."""
        return f"{self.name}-compaction-tls"

    @property
    def policy(self) -> str:
        """The NetworkPolicy of its drivers and executors."""
        return f"{self.name}-compaction"

    def run(self, generation: int, due: datetime) -> str:
        """Return a run's name: an RFC 1035 label, as the Spark operator requires, made unique by the UTC minute."""
        return f"{self.name}-{generation}-{due.astimezone(UTC):%Y%m%d%H%M}"

    def continuous_run(self, generation: int, due: datetime) -> str:
        """Return a name of the same length that is unique by the second, since a restart can follow within a minute."""
        return f"{self.name}-{generation}-{due.astimezone(UTC):%y%m%d%H%M%S}"
