"""A client of Redis that blocks, for jobs: of one server, of the master that Sentinels name, or of a cluster."""

from collections import deque
from collections.abc import Callable
from functools import cached_property
from itertools import chain
from typing import Any

from hiredis import pack_command
from redis import Redis
from redis.backoff import NoBackoff
from redis.cluster import ClusterNode, RedisCluster
from redis.connection import Connection, ConnectionPool
from redis.exceptions import RedisError, ResponseError
from redis.retry import Retry
from redis.sentinel import Sentinel

from forebay.spill.address import Address, Form, parse_url
from forebay.spill.errors import SpillError, SpillUnavailableError
from forebay.spill.redis.connection import sentinel_arguments, tls_arguments
from forebay.spill.redis.replies import Reply, meaning_of
from forebay.spill.redis.scripts import Command, with_text
from forebay.spill.settings import TlsFiles

CONNECT_TIMEOUT = 5.0
ANSWER_TIMEOUT = 60.0
"""Seconds; a job rather waits than begins anew."""


Run = Callable[..., Reply]
"""Runs one command and makes up for what goes wrong on the way. Raises `SpillError`."""


class Question:
    """A command, and its answer once somebody wants it."""

    def __init__(self, command: tuple[Any, ...], dialogue: "Dialogue | None" = None) -> None:
        self.command = command
        self._dialogue = dialogue
        self._answer: Reply = None
        self._error: SpillError | None = None

    def answer(self) -> Reply:
        """Wait for it. Raises `SpillError`."""
        if self._dialogue is not None:
            self._dialogue.settle(self)
        if self._error is not None:
            raise self._error
        return self._answer

    @property
    def is_settled(self) -> bool:
        """Whether there is an answer, or never will be one."""
        return self._dialogue is None

    def settle(self, answer: Reply) -> None:
        """Here is the answer."""
        self._answer, self._dialogue = answer, None

    def fail(self, error: SpillError) -> None:
        """There will be none."""
        self._error, self._dialogue = error, None


class Dialogue:
    """A connection of its own, whose answers come in the order of the questions.

    Whatever goes wrong, an error that Redis answers with included, ends it. Each command that was not answered by then
    is run once more, in order, until one fails: those behind it may stand on it, and fail as well.
    """

    def __init__(self, pool: ConnectionPool, run: Run) -> None:
        """Connects with the first question."""
        self.is_sound = True
        self._pool = pool
        self._run = run
        self._open: deque[Question] = deque()
        self._held: Connection | None = None

    def ask(self, command: tuple[Any, ...]) -> Question:
        """Send a command."""
        question = Question(command, self)
        self._open.append(question)
        try:
            self._connection.send_packed_command([pack_command(command)])  # type: ignore[no-untyped-call]
        except (RedisError, OSError):
            self._end()
        return question

    def settle(self, question: Question) -> None:
        """Wait for the answer to a question, and so for all ahead of it."""
        while not question.is_settled:
            try:
                answer = self._connection.read_response(disable_decoding=True)
            except (RedisError, OSError):
                self._end()
            else:
                self._open.popleft().settle(answer)

    @property
    def _connection(self) -> Connection:
        if self._held is None:
            self._held = self._pool.get_connection()
        return self._held

    def _end(self) -> None:
        self.is_sound = False
        if self._held is not None:
            self._held.disconnect()  # type: ignore[no-untyped-call]
            self._pool.release(self._held)
            self._held = None
        error: SpillError | None = None
        while self._open:
            error = asked_alone(self._open[0], self._run, error)
            self._open.popleft()


def asked_alone(question: Question, run: Run, error: SpillError | None = None) -> SpillError | None:
    """Run the command of a question, unless an error keeps it from being run; what became of it is returned."""
    if error is None:
        try:
            question.settle(run(*question.command))
        except SpillError as failure:
            error = failure
    if error is not None:
        question.fail(error)
    return error


class BlockingClient:
    """Connects with the first command, and again after each loss."""

    def __init__(self, url: str, tls: TlsFiles) -> None:
        """Raises `SpillSettingsError` when the URL cannot be used."""
        self._address = parse_url(url)
        self._tls = tls
        self._dialogues: dict[ConnectionPool, Dialogue] = {}

    def run(self, *command: Any) -> Reply:
        """The answer to a command. It may be carried out twice, when the first answer was lost.

        Raises `SpillUnavailableError`, `SpillFullError`, `SpillCheckError` and `SpillAnswerError`.
        """
        try:
            return self._client.execute_command(*command)  # type: ignore[no-untyped-call]
        except ResponseError as error:
            raise meaning_of(error, self._address) from error
        except (RedisError, OSError) as error:
            raise SpillUnavailableError(f"{self._address}: {error}") from error

    def run_script(self, command: Command) -> Reply:
        """The answer to a call of a script; raises what `run` does."""
        return self.run(*with_text(command))

    def ask(self, key: str, *command: Any) -> Question:
        """Send a command that is about a key, and go on without its answer.

        It is carried out behind all that were asked before about keys of the same owner. It may be carried out twice.
        """
        dialogue = self._dialogue(key)
        if dialogue is not None:
            return dialogue.ask(command)
        question = Question(command)
        asked_alone(question, self.run)
        return question

    def close(self) -> None:
        """End all connections; the next command makes new ones."""
        self._dialogues.clear()
        if client := self.__dict__.pop("_client", None):
            client.close()

    def _dialogue(self, key: str) -> Dialogue | None:
        """The one with the server that has a key; None when nobody knows which that is."""
        try:
            pool = self._pool(key)
        except (RedisError, OSError):
            return None
        dialogue = self._dialogues.get(pool)
        if dialogue is None or not dialogue.is_sound:
            self._dialogues[pool] = dialogue = Dialogue(pool, self.run)
        return dialogue

    def _pool(self, key: str) -> ConnectionPool:
        client = self._client
        if isinstance(client, RedisCluster):
            client = client.get_redis_connection(client.get_node_from_key(key))  # type: ignore[no-untyped-call]
        return client.connection_pool

    @cached_property
    def _client(self) -> "Redis | RedisCluster":
        client = _new_client(self._address, self._tls)
        # Else each of millions of entries becomes a dictionary on its way.
        client.set_response_callback("XRANGE", _flat if isinstance(client, RedisCluster) else _unchanged)
        return client


def _new_client(address: Address, tls: TlsFiles) -> "Redis | RedisCluster":
    common: dict[str, Any] = {
        "username": address.username,
        "password": address.password,
        "socket_connect_timeout": CONNECT_TIMEOUT,
        "socket_timeout": ANSWER_TIMEOUT,
        "protocol": 2,
    }
    if address.tls:
        common |= {"ssl": True, **tls_arguments(address, tls)}
    endpoints = address.endpoints
    if address.form is Form.CLUSTER:
        nodes = [ClusterNode(host, port) for host, port in endpoints]  # type: ignore[no-untyped-call]
        return RedisCluster(startup_nodes=nodes, **common)
    if address.form is Form.UNIX:
        return Redis(unix_socket_path=address.path, db=address.db, **common)
    if address.form is Form.SENTINEL:
        return _master(address, tls, common)
    return Redis(endpoints[0].host, endpoints[0].port, db=address.db, **common)


def _master(address: Address, tls: TlsFiles, common: dict[str, Any]) -> Redis:
    sentinel = Sentinel([])  # type: ignore[no-untyped-call]
    attempts = sentinel_arguments(address, tls, CONNECT_TIMEOUT)
    sentinel.sentinels = [Redis(retry=Retry(NoBackoff(), 0), **arguments) for arguments in attempts]
    master: Redis = sentinel.master_for(address.service, db=address.db, **common)  # type: ignore[no-untyped-call]
    return master


def _unchanged(reply: Reply, **_: Any) -> Reply:
    return reply


def _flat(reply: Reply, **_: Any) -> Reply:
    """Entries as Redis answers with them, where the client of a cluster's node has made dictionaries already."""
    return [[entry_id, [*chain.from_iterable(fields.items())]] for entry_id, fields in reply]
