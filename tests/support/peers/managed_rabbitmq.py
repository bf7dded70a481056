"""A real RabbitMQ, by default 4.2, with its management API and an administrator."""

import json
from base64 import b64encode
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from http.client import HTTPConnection
from pathlib import Path
from urllib.parse import quote

from support.peers.rabbitmq import CONDA_FORGE, Installation, RabbitMq, run_rabbitmq

USER, PASSWORD = "admin", "s3cret/w@rd"
EVERYTHING = {"configure": ".*", "write": ".*", "read": ".*"}


@dataclass(frozen=True)
class ManagedRabbitMq:
    broker: RabbitMq
    http_port: int

    @property
    def url(self) -> str:
        """The argument of `forebay migrate rabbitmq`."""
        return f"http://{USER}@127.0.0.1:{self.http_port}"

    def amqp_url(self, virtual_host: str, user: str = USER, port: int = 0) -> str:
        """Return the URL of this broker or, with a port, of one with the same users."""
        login = f"{user}:{quote(PASSWORD, safe='')}"
        return f"amqp://{login}@127.0.0.1:{port or self.broker.port}/{quote(virtual_host, safe='')}"

    def call(self, method: str, *path: str, **body: object):
        """Call the API, and return its answer."""
        login = b64encode(f"{USER}:{PASSWORD}".encode()).decode()
        headers = {"Authorization": f"Basic {login}", "Content-Type": "application/json"}
        connection = HTTPConnection("127.0.0.1", self.http_port, timeout=120)
        try:
            target = "/".join(("/api", *(quote(part, safe="") for part in path)))
            connection.request(method, target, json.dumps(body) if method in ("PUT", "POST") else None, headers)
            response = connection.getresponse()
            text = response.read()
        finally:
            connection.close()
        assert response.status < 300, text
        return json.loads(text) if text else None


@contextmanager
def run_managed_rabbitmq(
    parent: Path | None = None,
    settings: Sequence[str] = (),
    plugins: Sequence[str] = (),
    installation: Installation = CONDA_FORGE,
) -> Iterator[ManagedRabbitMq]:
    own = [f"default_user = {USER}", f"default_pass = {PASSWORD}"]
    with run_rabbitmq(installation, parent, settings=[*own, *settings], plugins=plugins, management=True) as broker:
        yield ManagedRabbitMq(broker, broker.management_port)
