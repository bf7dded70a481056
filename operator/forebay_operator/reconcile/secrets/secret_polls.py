"""Polls Secrets for changes while the operator cannot watch them.

The polls run in the background, so that they do not delay a reconcile.
"""

import asyncio
from collections.abc import Callable, Iterable

import structlog

from forebay_operator.errors import OperatorError
from forebay_operator.queue import Key
from forebay_operator.reconcile.secrets.secret_cache import SecretCache

TICK_SECONDS = 0.25
POLL_SECONDS = 2.0
MAX_POLL_SECONDS = 5.0
SECRETS_PER_SECOND = 200
"""Target rate of version checks per service. More Secrets lengthen the poll interval, up to `MAX_POLL_SECONDS`."""

log = structlog.stdlib.get_logger(__name__)


class SecretPolls:
    """Polls each service's Secrets in a separate task, so that a service with thousands delays no other."""

    def __init__(self, secrets: SecretCache, services: Callable[[], Iterable[Key]], put: Callable[[Key], None]) -> None:
        self._secrets = secrets
        self._services = services
        self._put = put

    async def run(self) -> None:
        """Periodically start a poll for each service whose previous one has ended."""
        running: dict[Key, asyncio.Task[None]] = {}
        async with asyncio.TaskGroup() as tasks:
            while True:
                await asyncio.sleep(TICK_SECONDS)
                running = {key: task for key, task in running.items() if not task.done()}
                for key in set(self._services()) - running.keys():
                    running[key] = tasks.create_task(self._poll_and_rest(key), name=f"poll the Secrets of {key}")

    async def poll_all(self) -> None:
        """Poll each service once."""
        await asyncio.gather(*map(self._poll, self._services()))

    async def _poll_and_rest(self, key: Key) -> None:
        period = min(MAX_POLL_SECONDS, len(self._secrets.unwatched(key)) / SECRETS_PER_SECOND)
        await asyncio.gather(self._poll(key), asyncio.sleep(max(POLL_SECONDS, period)))

    async def _poll(self, key: Key) -> None:
        try:
            await self._secrets.check(key, lambda: self._put(key))
        except OperatorError as error:  # the verification reports it
            log.debug("cannot poll Secrets", resource=str(key), problem=str(error))
