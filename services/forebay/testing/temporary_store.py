"""Runs a temporary Store for tests, with all protocols enabled.

The test lists the queues that it needs, instead of writing manifests.
"""

from collections.abc import Iterable, Mapping
from typing import Any

from forebay.testing.errors import StoreStartError
from forebay.testing.manifests import Resource, resource
from forebay.testing.temporary_services import HOST, TemporaryServices

LISTENERS = ("grpc", "health", "amqp", "mqtt", "management")
GUEST = "guest"
"""The user name, and also the password, for logging in to a temporary Store."""
DEFAULT_SPEC = {"fsync": {"mode": "none"}, "storage": {"freeLimit": "64MiB"}}


class TemporaryStore(TemporaryServices):
    """A real Store for one test. Use it with `with` or `async with`, which deletes its data on exit.

    Example:
        ```python
        with TemporaryStore({"jobs": {"deliveryLimit": 3}}) as server, SyncStore(server.address) as store:
            store.publish("jobs", b"one boat hook")
        ```
    """

    _start_error = StoreStartError
    _subject = "the temporary Store"

    def __init__(
        self, queues: Mapping[str, Mapping[str, Any]] | Iterable[str] = (), spec: Mapping[str, Any] | None = None
    ) -> None:
        """Configure the temporary Store. It starts when the `with` block is entered.

        Args:
            queues: Queue names, or the `spec` of each StoreQueue by name, without `storeRef`. Clients can
                also declare their own.
            spec: Fields of the Store's `spec`, except `listeners`. By default, the Store does not sync to disk.
        """
        super().__init__()
        names = [queues] if isinstance(queues, str) else queues
        self._queues = dict(queues) if isinstance(queues, Mapping) else {name: {} for name in names}
        self._spec: dict[str, Any] = DEFAULT_SPEC | dict(spec or {})

    @property
    def address(self) -> str:
        """The Store's `host:port`, for the clients. It stays the same across `stop` and `start`."""
        return f"{HOST}:{self._port('grpc')}"

    @property
    def amqp_url(self) -> str:
        """The URL for AMQP clients, with the login guest, which may do everything in all virtual hosts."""
        return f"amqp://{GUEST}:{GUEST}@{HOST}:{self._port('amqp')}"

    @property
    def mqtt_url(self) -> str:
        """The URL for MQTT clients, which need no login."""
        return f"mqtt://{HOST}:{self.mqtt_port}"

    @property
    def mqtt_port(self) -> int:
        """The MQTT port on 127.0.0.1, for clients that take no URL."""
        return self._port("mqtt")

    @property
    def management_url(self) -> str:
        """The URL of the management API, with the login, and without `/api`."""
        return f"http://{GUEST}:{GUEST}@{HOST}:{self._port('management')}"

    def _port(self, listener: str) -> int:
        return self._port_of(self._service("Store", None), listener)

    def _resources(self) -> list[Resource]:
        listeners: dict[str, object] = {name: {} for name in LISTENERS}
        mqtt = {"anonymousUser": GUEST, **self._spec.get("mqtt", {})}
        store = resource("Store", "test", self._spec | {"listeners": listeners, "mqtt": mqtt})
        queues = [
            resource("StoreQueue", name, {**spec, "storeRef": {"name": "test"}}) for name, spec in self._queues.items()
        ]
        return [store, *_guest(self._spec.get("virtualHosts", ())), *queues]


def _guest(virtual_hosts: Iterable[object]) -> list[dict[str, Any]]:
    """Return the manifests of a test Store's `guest` user and its password Secret.

    The user may do everything in all virtual hosts. This function does not validate `virtual_hosts`, because the Store
    reports invalid ones when it starts.
    """
    hosts = dict.fromkeys(["/", *(host.get("name", "/") for host in virtual_hosts if isinstance(host, Mapping))])
    spec = {
        "storeRef": {"name": "test"},
        "passwordFrom": {"secretRef": {"name": GUEST, "key": "password"}},
        "loopbackOnly": True,
        "tags": ["administrator"],
        "permissions": [{"virtualHost": host, "configure": ".*", "write": ".*", "read": ".*"} for host in hosts],
    }
    secret = {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": GUEST}, "stringData": {"password": GUEST}}
    return [resource("StoreUser", GUEST, spec), secret]
