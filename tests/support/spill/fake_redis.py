"""Fakes of Redis servers, Sentinels and clusters, which the real clients reach without a network. Use virtual time.

They run no Lua: every script adds its first argument to the set that is its first key, and returns 0.
"""

import asyncio
import math
import socket
import time
from collections import Counter, defaultdict
from collections.abc import Iterator
from contextlib import contextmanager
from unittest.mock import Mock, patch

from hiredis import Reader
from redis.connection import Connection

from support.peers.valkey import SERVICE, SLOTS

PORT = 6379


class FakeError(str):
    """An error reply."""

    __slots__ = ()


def encode(reply) -> bytes:
    if isinstance(reply, FakeError):
        return f"-{reply}\r\n".encode()
    if isinstance(reply, list):
        return b"*%d\r\n" % len(reply) + b"".join(map(encode, reply))
    if isinstance(reply, int):
        return b":%d\r\n" % reply
    return f"${len(reply)}\r\n{reply}\r\n".encode()


def flatten(fields: dict) -> list[str]:
    return [str(each) for field in fields.items() for each in field]


class FakeServer:
    """What servers and Sentinels have in common."""

    def __init__(self, host: str) -> None:
        self.host = host
        self.is_running = True
        self.is_frozen = False
        """Whether it accepts connections, but answers nothing."""
        self.round_trip = 0.001
        self.password = None
        self.denied = set()
        """The commands and subcommands that the user may not run."""
        self.calls = Counter()
        self.connections = set()

    def stop(self) -> None:
        self.is_running = False
        self.disconnect_clients()

    def disconnect_clients(self) -> None:
        for connection in list(self.connections):
            connection.cut()

    def accept(self, connection) -> None:
        if not self.is_running:
            raise ConnectionRefusedError(f"{self.host} refuses connections")
        self.calls["connect"] += 1
        self.connections.add(connection)

    def duration(self, command: list[str]) -> float:
        return 0.0

    def execute(self, connection, command: list[str]):
        name, *arguments = command
        self.calls[name] += 1
        if name == "AUTH":
            connection.is_logged_in = arguments[-1] == self.password
            return "OK" if connection.is_logged_in else FakeError("WRONGPASS invalid username-password pair")
        if self.password and not connection.is_logged_in:
            return FakeError("NOAUTH Authentication required.")
        if self.denied.intersection(command[:2]):
            return FakeError(f"NOPERM this user has no permissions to run the '{name.lower()}' command")
        if name in ("CLIENT", "PING"):
            return "OK"
        return getattr(self, f"_{name.lower()}")(*arguments)


class FakeValkey(FakeServer):
    def __init__(self, host: str, master: FakeValkey | None = None) -> None:
        super().__init__(host)
        self.master = None
        self.followers = []
        self.sets = defaultdict(set)
        self.lag = 0.0
        """Seconds that it needs, as a replica, to acknowledge a write."""
        self.link = "online"
        """As a replica, its state in the master's INFO, or "" if it is cut off."""
        self.priority = 100
        self.announced_port = PORT
        """As a replica, its port in the master's INFO. A backup has 0."""
        self.offset = 0
        self.unacknowledged = 0
        """As a master, how far its offset is ahead of the last write, as it is after a WAIT."""
        self.appendfsync = "always"
        self.skips_syncs = False
        self.info = {"redis_version": "8.0.0", "run_id": host, "aof_enabled": 1, "maxmemory_policy": "noeviction"}
        self.follow(master)

    @property
    def written(self) -> set[str]:
        return set().union(*self.sets.values())

    def follow(self, master: FakeValkey | None) -> None:
        """Become a master, or a replica that discards its own data."""
        if self.master:
            self.master.followers.remove(self)
        self.master = master
        if master:
            master.followers.append(self)
            self.offset = master.offset
            self.sets = defaultdict(set, {key: set(members) for key, members in master.sets.items()})

    def duration(self, command: list[str]) -> float:
        if command[0] != "WAIT" or command[1] == "0" or self.master or "WAIT" in self.denied:
            return 0.0
        return self._wait_seconds(*command[1:])

    def _online(self) -> list[FakeValkey]:
        return [each for each in self.followers if each.is_running and each.link == "online"]

    def _lags(self) -> list[float]:
        return sorted(math.inf if each.is_frozen else each.lag for each in self._online())

    def _wait_seconds(self, replicas: str, milliseconds: str) -> float:
        return min([*self._lags()[int(replicas) - 1 :], int(milliseconds) / 1000])

    def _wait(self, replicas, milliseconds):
        if self.master:
            return FakeError("ERR WAIT cannot be used with replica instances.")
        return sum(lag <= self._wait_seconds(replicas, milliseconds) for lag in self._lags())

    def _waitaof(self, *_):
        return [1, 0]

    def _time(self):
        return [*map(str, divmod(round(time.monotonic() * 1e6), 10**6))]

    def _config(self, *_):
        return ["appendfsync", self.appendfsync, "no-appendfsync-on-rewrite", "yes" if self.skips_syncs else "no"]

    def _info(self, *_):
        fields = {"role": "slave" if self.master else "master", "used_memory": 0, "maxmemory": 0, **self.info}
        fields["master_repl_offset"] = self.offset + self.unacknowledged
        for number, each in enumerate(each for each in self.followers if each.is_running and each.link):
            lag = 5 if each.is_frozen else 0
            address = f"ip={each.host},port={each.announced_port}"
            fields[f"slave{number}"] = f"{address},state={each.link},offset={each.offset},lag={lag}"
        return "\r\n".join(f"{name}:{value}" for name, value in fields.items())

    def _smembers(self, key):
        return sorted(self.sets[key])

    def _eval(self, _, keys, *arguments):
        if self.master:
            return FakeError("READONLY You can't write against a read only replica.")
        for server in (self, *self._online()):
            if not server.is_frozen:
                server.offset += 1
                server.sets[arguments[0]].update(arguments[int(keys) :][:1])
        return 0

    _evalsha = _eval


class FakeSentinel(FakeServer):
    """It reports what the test has told it."""

    def __init__(self, host: str, master: FakeValkey, others: int) -> None:
        super().__init__(host)
        self.service = SERVICE
        self.master = master
        self.master_run_id = ""
        """The run ID that it has seen since the master restarted."""
        self.epoch = 1
        self.is_master_down = False
        self.failover_state = ""
        self.promoted = None
        self.replicas = {each.host: each for each in master.followers}
        """By the name under which it knows them."""
        self.unannounced = 0
        """Number of further replicas that it counts, but does not list."""
        self.down = set()
        """The replicas that it considers down. It notices the stopped ones itself, after a while."""
        self._answered_at = {}
        self._others = others

    def _sentinel(self, subcommand, *_):
        self.calls[subcommand] += 1
        if subcommand == "REPLICAS":
            return [flatten(self._describe(*each)) for each in self.replicas.items()]
        if subcommand == "GET-MASTER-ADDR-BY-NAME":
            return [(self.promoted or self.master).host, str(PORT)]
        assert subcommand == "MASTERS"
        fields = {
            "name": self.service,
            "ip": self.master.host,
            "port": PORT,
            "runid": self.master_run_id or self.master.host,
            "flags": "master,s_down" if self.is_master_down else "master",
            "config-epoch": self.epoch,
            "num-slaves": len(self.replicas) + self.unannounced,
            "num-other-sentinels": self._others,
        }
        if self.failover_state:
            fields["failover-state"] = self.failover_state
        return [flatten(fields)]

    def _describe(self, name: str, replica: FakeValkey) -> dict:
        now = time.monotonic()
        if replica.is_running or replica not in self._answered_at:
            self._answered_at[replica] = now
        flags = {"s_down": replica in self.down, "disconnected": not replica.is_running}
        flags["promoted"] = replica is self.promoted
        return {
            "ip": name,
            "port": PORT,
            "runid": replica.host,
            "flags": ",".join(["slave", *(flag for flag, is_set in flags.items() if is_set)]),
            "last-ok-ping-reply": round((now - self._answered_at[replica]) * 1000),
            "slave-priority": replica.priority,
        }


class FakeClusterNode(FakeValkey):
    """It has a slot map of its own, and stores any key while that map gives it a slot. It never redirects."""

    def __init__(self, host: str) -> None:
        super().__init__(host)
        self.info["cluster_enabled"] = 1
        self.node_id = f"id of {host}"
        self.slots = []
        self.is_cut_off = False

    def learn(self, master: FakeClusterNode, *replicas: FakeClusterNode, slots: int = SLOTS) -> None:
        self.slots = [[0, slots - 1, *([each.host, PORT, each.node_id] for each in (master, *replicas))]]

    def _cluster(self, _):
        return self.slots

    def _eval(self, *arguments):
        if self.is_cut_off or not self.slots:
            return FakeError("CLUSTERDOWN The cluster is down")
        return super()._eval(*arguments)

    _evalsha = _eval


class FakeDeployment:
    """A master, two replicas and three Sentinels. The last Sentinel leads a failover to the first replica."""

    def __init__(self) -> None:
        self.master = FakeValkey("old")
        self.replicas = [FakeValkey(host, self.master) for host in ("new", "spare")]
        self.sentinels = [FakeSentinel(host, self.master, others=2) for host in ("first", "second", "leader")]
        self.successor = self.replicas[0]
        self.leader = self.sentinels[-1]
        self.servers = [self.master, *self.replicas, *self.sentinels]

    def url(self, sentinels=(), login: str = "") -> str:
        hosts = ",".join(f"{each.host}:{PORT}" for each in sentinels or self.sentinels)
        return f"redis+sentinel://{login}{hosts}/{SERVICE}"

    def begin_failover(self) -> None:
        self.leader.failover_state = "wait_start"

    def abort_failover(self) -> None:
        self.leader.failover_state = ""

    def promote(self) -> None:
        """Only the leader knows of the new master, and the old one still accepts writes."""
        self.successor.follow(None)
        self.leader.failover_state = "reconf_slaves"
        self.leader.promoted = self.successor
        self.leader.epoch += 1

    def finish_failover(self) -> None:
        """All Sentinels know of the new master, and the old one still accepts writes."""
        for replica in self.replicas[1:]:
            replica.follow(self.successor)
        for sentinel in self.sentinels:
            sentinel.master = self.successor
            sentinel.replicas = {each.host: each for each in (self.master, *self.replicas[1:])}
            sentinel.promoted = None
            sentinel.epoch = self.leader.epoch
            sentinel.failover_state = ""

    def fail_over(self) -> None:
        self.promote()
        self.finish_failover()


@contextmanager
def installed(servers: list[FakeServer]) -> Iterator[dict[str, FakeServer]]:
    """Replace the connections of Redis clients. Yield the server that each host name leads to, for a test to change."""
    by_host = {server.host: server for server in servers}

    async def connect(host, _):
        return _FakeStream(by_host[host])

    async def open_connection(*, sock, ssl=None, server_hostname=None):
        if ssl:
            by_host[server_hostname].calls["TLS"] += 1
        return sock.reader, sock

    with (
        patch("forebay.spill.redis.tcp.connect_tcp", connect),
        patch("asyncio.open_connection", open_connection),
        patch.object(Connection, "_connect", lambda own: _FakeSocket(by_host[own.host], own.socket_timeout)),
    ):
        yield by_host


class _FakeStream:
    """The socket and the `StreamWriter` of an asynchronous client."""

    transport = Mock(get_extra_info=lambda _: None, is_closing=lambda: False)

    def __init__(self, server: FakeServer) -> None:
        server.accept(self)
        self.reader = asyncio.StreamReader()
        self.is_logged_in = False
        self._server = server
        self._commands = Reader(encoding="utf-8")
        self._written = asyncio.Event()
        self._serving = asyncio.create_task(self._serve())

    def getpeername(self):
        return self._server.host, PORT

    def writelines(self, parts) -> None:
        self._commands.feed(b"".join(parts))
        self._written.set()

    async def drain(self) -> None:
        pass

    wait_closed = drain

    def close(self) -> None:
        self._server.connections.discard(self)
        self._serving.cancel()
        self.reader.feed_eof()

    cut = close

    async def _serve(self) -> None:
        server = self._server
        while await self._written.wait():
            await asyncio.sleep(server.round_trip / 2)
            while server.is_frozen:  # noqa: ASYNC110 the time is virtual
                await asyncio.sleep(0.1)
            self._written.clear()
            replies = b""
            while command := self._commands.gets():
                if seconds := server.duration(command):
                    await asyncio.sleep(seconds)
                replies += encode(server.execute(self, command))
            await asyncio.sleep(server.round_trip / 2)
            self.reader.feed_data(replies)


class _FakeSocket(socket.socket):
    """The socket of a blocking client. It is one of a pair, because the client polls it."""

    def __init__(self, server: FakeServer, timeout: float) -> None:
        server.accept(self)
        own, self._peer = socket.socketpair()
        super().__init__(fileno=own.detach())
        self.is_logged_in = False
        self._server = server
        self._timeout = timeout
        self._commands = Reader(encoding="utf-8")

    def sendall(self, data) -> None:
        if self not in self._server.connections:
            raise ConnectionResetError
        if self._server.is_frozen:
            time.sleep(self._timeout)
            raise TimeoutError
        self._commands.feed(data)
        while command := self._commands.gets():
            time.sleep(self._server.round_trip)
            self._peer.sendall(encode(self._server.execute(self, command)))

    def cut(self) -> None:
        self._server.connections.discard(self)
        self._peer.close()

    def close(self) -> None:
        self.cut()
        super().close()
