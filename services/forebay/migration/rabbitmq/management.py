"""Reads RabbitMQ's management API."""

import json
from base64 import b64encode
from typing import Any, TypeVar

import aiohttp
from pydantic import BaseModel, ValidationError

from forebay.migration.rabbitmq.definitions import Table
from forebay.migration.rabbitmq.endpoint import PASSWORD, Endpoint
from forebay.util.command_errors import CliError, UnreachableError
from forebay.util.qualified_names import qualify

M = TypeVar("M", bound=BaseModel)

MAX_RESPONSE_BYTES = 256 << 20
PAGE_SIZE = 500
"""The most that RabbitMQ allows."""
TIMEOUT = aiohttp.ClientTimeout(sock_connect=10, sock_read=120)
WRONG_URL = "Specify the URL of RabbitMQ's management plugin, which usually has the port 15672."


class SourceQueue(BaseModel):
    """A queue of RabbitMQ. Its counts are some seconds old, and 0 if the broker collects no statistics."""

    name: str
    vhost: str
    type: str = "classic"
    durable: bool = True
    auto_delete: bool = False
    exclusive: bool = False
    arguments: Table
    effective_policy_definition: Table
    messages_ready: int = 0
    messages_unacknowledged: int = 0

    @property
    def qualified_name(self) -> str:
        """Its name in the Store."""
        return qualify(self.vhost, self.name)

    @property
    def has_statistics(self) -> bool:
        """Whether RabbitMQ has reported its counts."""
        return "messages_ready" in self.model_fields_set

    def setting(self, key: str) -> Any:
        """Return the value of an argument or else of a policy, given the policy's key; None if it has neither."""
        return self.arguments.get(f"x-{key}", self.effective_policy_definition.get(key))


class _Page(BaseModel):
    items: list[SourceQueue]
    page_count: int


class _Listener(BaseModel):
    protocol: str
    port: int


class Overview(BaseModel):
    """The broker's identity and listeners."""

    cluster_name: str
    listeners: list[_Listener] = []


class ManagementApi:
    """Methods raise `UnreachableError`, or `CliError` if a retry cannot succeed."""

    def __init__(self, endpoint: Endpoint, session: aiohttp.ClientSession) -> None:
        self._endpoint = endpoint
        self._session = session
        self._tls = endpoint.tls_context() if endpoint.api.startswith("https:") else True

    async def definitions(self) -> str:
        """Return the export of the whole broker."""
        return (await self._get("definitions")).decode(errors="replace")

    async def overview(self) -> Overview:
        """Return the overview."""
        return self._parse(Overview, await self._get("overview"))

    async def queues(self) -> list[SourceQueue]:
        """Return the queues of all virtual hosts."""
        queues: list[SourceQueue] = []
        query = f"columns={','.join(SourceQueue.model_fields)}&page_size={PAGE_SIZE}"
        number = pages = 1
        while number <= pages:
            page = self._parse(_Page, await self._get(f"queues?{query}&page={number}"))
            queues += page.items
            pages = page.page_count
            number += 1
        return queues

    def _parse(self, model: type[M], body: bytes) -> M:
        try:
            return model.model_validate_json(body)
        except ValidationError:
            raise CliError(f"{self._endpoint.api} does not answer like RabbitMQ", WRONG_URL) from None

    async def _get(self, path: str) -> bytes:
        endpoint = self._endpoint
        login = b64encode(f"{endpoint.username}:{endpoint.password}".encode(errors="surrogateescape")).decode()
        try:
            async with self._session.get(
                f"{endpoint.api}/api/{path}",
                headers={"Authorization": f"Basic {login}"},
                ssl=self._tls,
                timeout=TIMEOUT,
                allow_redirects=False,
            ) as response:
                body = bytearray()
                async for chunk in response.content.iter_any():
                    body += chunk
                    if len(body) > MAX_RESPONSE_BYTES:
                        raise CliError(f"{endpoint.api} sent more than {MAX_RESPONSE_BYTES >> 20} MiB", WRONG_URL)
        except aiohttp.ClientConnectorCertificateError as error:
            problem = f"the certificate of {endpoint.api} is not trusted: {error.certificate_error}"
            raise CliError(problem, "Specify its authority with --ca-file, and use a name that it has.") from None
        except (aiohttp.ClientError, TimeoutError) as error:
            cause = error.strerror if isinstance(error, OSError) and error.strerror else "no valid HTTP response"
            raise UnreachableError(f"cannot read {endpoint.api}: {cause}", WRONG_URL) from None
        self._check_status(response.status, bytes(body))
        return bytes(body)

    def _check_status(self, status: int, body: bytes) -> None:
        endpoint = self._endpoint
        if status in (401, 403):
            remedy = f"Check {PASSWORD}, and that the user has the tag administrator."
            raise CliError(f"{endpoint.api} refused the user {endpoint.username!r}: {_reason(body)}", remedy)
        # A page is out of range if queues were deleted since the previous one.
        if status >= 500 or b"page_out_of_range" in body[:100]:
            raise UnreachableError(f"{endpoint.api} answered with the status {status}", "Try again.")
        if status != 200:
            raise CliError(f"{endpoint.api} answered with the status {status}", WRONG_URL)


def _reason(body: bytes) -> str:
    try:
        return f"{json.loads(body)['reason']:.200}"
    except (ValueError, LookupError, TypeError, RecursionError):
        return "not authorized"
