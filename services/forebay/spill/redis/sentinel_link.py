"""Decides how to log in to one Sentinel, what to ask it, and what its answer means. Subclasses do the I/O."""

import time
from collections.abc import Sequence
from typing import Any

from redis.exceptions import AuthenticationError, NoPermissionError, ResponseError

from forebay.spill.redis.address import Address, Endpoint
from forebay.spill.redis.connection import sentinel_arguments
from forebay.spill.redis.replies import Reply, hash_fields
from forebay.spill.redis.sentinel_reports import Fields, MasterReport
from forebay.spill.settings import TlsFiles

ANSWER_SECONDS = 1.0
"""Seconds to wait for a Redis Sentinel's answer before it may be treated as unresponsive."""
DENIED_SECONDS = 10.0
"""Seconds after which a Sentinel command that was denied for lack of permission is tried again."""

Login = dict[str, Any]
"""The keyword arguments, including credentials, with which redis-py connects to a Sentinel."""
Questions = Sequence[tuple[str, ...]]


class SentinelLink:
    """A client's state for one Redis Sentinel: the working login, denied commands and the last problem."""

    def __init__(self, endpoint: Endpoint, tls: TlsFiles, connect_timeout: float) -> None:
        self.endpoint = endpoint
        self.problem = ""
        """Why the last query to this Sentinel found no available Redis master, or ""."""
        self._tls = tls
        self._connect_timeout = connect_timeout
        self._working_login: Login | None = None
        self._denied_until: dict[str, float] = {}

    def _begin(self, address: Address) -> tuple[list[Login], Questions]:
        """Prepare a query to the Sentinel.

        Return the credentials to try, in order, and the commands to send in one pipeline.
        """
        self.problem = ""
        logins = sentinel_arguments(address, self.endpoint, self._tls, self._connect_timeout)
        if working := self._working_login:
            logins = [working, *(login for login in logins if login != working)]
        now = time.monotonic()
        optional = [
            name for name in ("REPLICAS", "GET-MASTER-ADDR-BY-NAME") if self._denied_until.get(name, now) <= now
        ]
        return logins, [("SENTINEL", "MASTERS"), *(("SENTINEL", name, address.service) for name in optional)]

    def _failed(self, error: Exception) -> bool:
        """Record that a query to the Sentinel failed, and return whether other credentials could help."""
        self._working_login = None
        self.problem = self.problem or str(error)
        return isinstance(error, (AuthenticationError, ResponseError))

    def _answered(self, login: Login, service: str, questions: Questions, replies: list[Reply]) -> MasterReport | None:
        """Parse the Sentinel's replies into a report about the master named `service`.

        Return None if the Sentinel does not know that master. Raises `ResponseError`.
        """
        if isinstance(replies[0], ResponseError):
            raise replies[0]
        self._working_login = login
        answers = {}
        for (_, name, *_), reply in zip(questions, replies, strict=True):
            if isinstance(reply, NoPermissionError):
                self._denied_until[name] = time.monotonic() + DENIED_SECONDS
            elif not isinstance(reply, ResponseError):
                answers[name] = reply
        master = next((entry for entry in map(_fields, answers["MASTERS"]) if entry["name"] == service), None)
        if master is None:
            self.problem = f"{service} is unknown"
            return None
        replicas = list(map(_fields, answers["REPLICAS"])) if "REPLICAS" in answers else None
        found = answers.get("GET-MASTER-ADDR-BY-NAME")
        report = MasterReport.parse(master, replicas, Endpoint(found[0].decode(), int(found[1])) if found else None)
        self.problem = f"{service} is down" if report.is_down else ""
        return report


def _fields(flat: Sequence[bytes]) -> Fields:
    return {name.decode(): value.decode(errors="replace") for name, value in hash_fields(flat).items()}
