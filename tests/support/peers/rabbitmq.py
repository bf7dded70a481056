"""Real RabbitMQ brokers on loopback, alone or as a cluster, run as the current user in a temporary directory."""

import os
import tempfile
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from pathlib import Path
from time import monotonic, sleep

import pika

from support.common.environment import CACHE
from support.common.ports import free_port
from support.common.processes import Running

START_TIMEOUT = 400


@dataclass(frozen=True)
class Installation:
    """An installed version of RabbitMQ."""

    server: Path
    erlang: Path
    """The directory of `erl` and `epmd`."""
    remedy: str
    """The command that installs it."""

    def lacking(self) -> str:
        """Return why it cannot be run, or an empty string."""
        return "" if self.server.exists() else f"needs RabbitMQ: {self.remedy}"


DEBIAN = Installation(
    Path("/usr/lib/rabbitmq/bin/rabbitmq-server"),
    Path("/usr/bin"),
    "tests/support/peers/scripts/install-debian.sh rabbitmq-server",
)
CONDA_FORGE = Installation(
    CACHE / "rabbitmq/lib/rabbitmq/sbin/rabbitmq-server",
    CACHE / "rabbitmq/bin",
    "tests/support/peers/scripts/install-rabbitmq.sh",
)
CONDA_FORGE_3_13 = Installation(
    CACHE / "rabbitmq-3.13/lib/rabbitmq/sbin/rabbitmq-server",
    CACHE / "rabbitmq-3.13/bin",
    "tests/support/peers/scripts/install-rabbitmq.sh 3.13",
)
ONE_SCHEDULER = {"ERL_FLAGS": "+S 1:1 +SDcpu 1:1"}
"""Variables that save CPU time, and keep the broker's processes from overtaking each other on different cores."""


@dataclass(frozen=True)
class RabbitMq:
    """The client's view of a running broker."""

    port: int
    pids: Sequence[int]
    """The process of each node."""
    restart: Callable[[], None]
    """Stops the last node in order, and starts it again with its data."""
    management_port: int = 0

    @property
    def uri(self) -> str:
        return f"amqp://guest:guest@127.0.0.1:{self.port}"

    def delete(self, queue: str) -> None:
        """Delete a queue with its messages."""
        with pika.BlockingConnection(pika.URLParameters(self.uri)) as connection:
            connection.channel().queue_delete(queue)


@contextmanager
def run_rabbitmq(
    installation: Installation = CONDA_FORGE,
    parent: Path | None = None,
    nodes: int = 1,
    settings: Sequence[str] = (),
    plugins: Sequence[str] = (),
    first_settings: Sequence[str] = (),
    variables: Mapping[str, str] | None = None,
    *,
    management: bool = False,
) -> Iterator[RabbitMq]:
    """Run a cluster of `nodes` brokers with their data below `parent`, and yield the first.

    `settings` are further lines of rabbitmq.conf, and `first_settings` those for the first node only. `variables` are
    added to the environment. With `management`, a single node serves the HTTP API.
    """
    management_port = free_port() if management else 0
    if management:
        plugins = [*plugins, "rabbitmq_management"]
        settings = [*settings, f"management.tcp.port = {management_port}", "management.tcp.ip = 127.0.0.1"]
    with ExitStack() as stack:
        directory = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="rabbitmq-", dir=parent)))
        epmd_port = free_port()
        # Erlang would otherwise start a port mapper of its own, as a daemon that outlives the broker.
        epmd = Running([installation.erlang / "epmd", "-address", "127.0.0.1", "-port", epmd_port], directory / "epmd")
        stack.callback(epmd.kill)
        shared = {
            "PATH": f"{installation.erlang}:{os.environ['PATH']}",
            "HOME": str(directory),  # for the cookie, which the nodes of a cluster share
            "ERL_EPMD_ADDRESS": "127.0.0.1",
            "ERL_EPMD_PORT": str(epmd_port),
            **(variables or {}),
        }
        ports = {f"rabbit{number}@localhost": free_port() for number in range(nodes)}
        pids = []
        for name, port in ports.items():
            lines = settings if pids else [*settings, *first_settings]
            environment = shared | _configure(directory / name, name, port, list(ports), lines)
            (directory / name / "enabled_plugins").write_text(f"[{','.join(plugins)}].\n")
            node = Running([installation.server], directory / name / "console", environment)
            stack.callback(node.kill)
            pids.append(node.process.pid)
            _wait_until_ready(node)

        def restart() -> None:
            nonlocal node
            node.process.terminate()
            node.process.wait(START_TIMEOUT)
            node.log.unlink()
            node = Running([installation.server], node.log, environment)
            stack.callback(node.kill)
            pids[-1] = node.process.pid
            _wait_until_ready(node)

        yield RabbitMq(next(iter(ports.values())), pids, restart, management_port)


def _configure(directory: Path, name: str, port: int, cluster: Sequence[str], extra: Sequence[str]) -> dict[str, str]:
    """Write the configuration of one node, and return its environment variables."""
    settings = [f"listeners.tcp.1 = 127.0.0.1:{port}", "distribution.listener.interface = 127.0.0.1", *extra]
    if name != cluster[0]:
        settings += [
            "cluster_formation.peer_discovery_backend = classic_config",
            f"cluster_formation.classic_config.nodes.1 = {cluster[0]}",
            f"cluster_formation.classic_config.nodes.2 = {name}",
        ]
    directory.mkdir()
    (directory / "rabbitmq.conf").write_text("\n".join(settings) + "\n")
    return {
        "LANG": "C.UTF-8",
        "RUNNING_UNDER_SYSTEMD": "true",  # makes the start script exec the broker, so that signals reach it
        "RABBITMQ_NODENAME": name,
        "RABBITMQ_DIST_PORT": str(free_port()),
        "RABBITMQ_CONFIG_FILE": str(directory / "rabbitmq.conf"),
        "RABBITMQ_CONF_ENV_FILE": str(directory / "rabbitmq-env.conf"),
        "RABBITMQ_ENABLED_PLUGINS_FILE": str(directory / "enabled_plugins"),
        "RABBITMQ_MNESIA_BASE": str(directory / "data"),
        "RABBITMQ_LOG_BASE": str(directory / "log"),
        "RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS": "-kernel inet_dist_use_interface {127,0,0,1}",
    }


def _wait_until_ready(node: Running) -> None:
    deadline = monotonic() + START_TIMEOUT
    while "completed with" not in node.log.read_text(errors="replace"):
        assert node.running, f"RabbitMQ exited:\n{node.tail()}"
        assert monotonic() < deadline, f"RabbitMQ is not ready after {START_TIMEOUT} s:\n{node.tail()}"
        sleep(0.1)
