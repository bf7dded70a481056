"""Creates the queues, exchanges and bindings that the target broker needs before messages are moved.

If an earlier migration was interrupted while creating them, this module finishes that work.
"""

import asyncio
from collections.abc import Callable, Container
from pathlib import Path

from pydantic import RootModel, ValidationError

from forebay.migration.rabbitmq.connection import QueueError
from forebay.migration.rabbitmq.declarations import (
    Declarations,
    declarations_for,
    missing_queues,
    possible_bindings,
    return_route,
)
from forebay.migration.rabbitmq.definitions import Binding
from forebay.migration.rabbitmq.management import SourceQueue
from forebay.migration.rabbitmq.survey import Survey
from forebay.migration.rabbitmq.targets import Target
from forebay.migration.saved_messages import SavedMessages

UNFINISHED_DIRECTORY = "unfinished-bindings"
_Bindings = RootModel[list[Binding]]


class Provider:
    """Declares in the target broker the queues, exchanges and bindings that the migrated messages need.

    An interrupted run can leave bindings undeclared, and the next run could not tell them from bindings that somebody
    removed on purpose. The bindings are therefore saved on disk, in `unfinished`, until the target has all of them.

    The methods raise the same errors as those of `Target`.
    """

    def __init__(self, survey: Survey, target: Target, unfinished: SavedMessages, warn: Callable[[str], None]) -> None:
        self._survey = survey
        self._target = target
        self._unfinished = unfinished
        self._warn = warn
        self._with_return_route: set[str] = set()
        self._declaring = asyncio.Lock()
        """A lock that makes the migration declare the objects for one queue at a time.

        Two queues can share a dead-letter exchange. Without the lock, one queue could start to use that exchange while
        its bindings are still being declared for the other queue.
        """

    async def resume(self) -> None:
        """Create the bindings that an earlier, interrupted migration did not get to create in the target broker.

        This covers the queues that are selected for migration, including those that have no messages to move.
        """
        for name in filter(self._survey.selection.includes, list(self._unfinished.files)):
            try:
                await self._complete(name)
            except QueueError as error:
                self._warn(f"Warning: the bindings of {name!r} are incomplete: {error.message}")

    async def provide(self, queue: SourceQueue, existing: Container[str]) -> list[str]:
        """Declare in the target broker a queue and the routes that it needs, unless they exist.

        `existing` has the names of the target's queues. Return the names of the queues that were created.
        """
        survey = self._survey
        name = queue.qualified_name
        missing: dict[str, SourceQueue] = {}
        if self._unfinished.count(name) or missing_queues(queue, survey.queues, survey.routes, existing):
            async with self._declaring:
                await self._complete(name)
                await survey.update_routes()
                if missing := missing_queues(queue, survey.queues, survey.routes, existing):
                    exchanges = await self._target.exchanges()
                    await self._declare(name, declarations_for(missing, survey.routes, existing, exchanges))
        await self._provide_return_route(queue)
        return list(missing)

    async def _provide_return_route(self, queue: SourceQueue) -> None:
        """Recreate in the target broker the exchange through which a queue was once migrated back to RabbitMQ.

        That earlier migration created a fanout exchange for the queue. Its messages still carry that exchange's name,
        and consumers republish to it when they retry a message. Nothing is declared if the source broker does not have
        the exchange.
        """
        name = queue.qualified_name
        route = return_route(queue)
        sources = {binding.source for binding in self._survey.routes.bindings_to(name)}
        if name not in self._with_return_route and route.exchanges[0].name in sources:
            await self._target.declare(route)
            self._with_return_route.add(name)

    async def _declare(self, name: str, declarations: Declarations) -> None:
        file = self._save(name, declarations.bindings) if declarations.bindings else None
        await self._target.declare(declarations)
        if file:
            self._unfinished.remove(name, file)

    def _save(self, name: str, bindings: list[Binding]) -> Path | None:
        try:
            return self._unfinished.add(name, _Bindings(bindings).model_dump_json().encode())
        except OSError as error:
            risk = f"if the command is interrupted now, check the bindings of {name!r}"
            self._warn(f"Warning: cannot write to {self._unfinished.directory}: {error.strerror}; {risk}")
            return None

    async def _complete(self, name: str) -> None:
        """Create the pending bindings that were saved on disk for the queue `name`, and delete their files.

        A binding is skipped if its queue or exchange does not exist yet. It is created later, together with that queue
        or exchange.
        """
        for file in list(self._unfinished.files.get(name, ())):
            remedy = f"to do without these bindings, delete {file}"
            try:
                saved = _Bindings.model_validate_json(self._unfinished.read(file)).root
                if bindings := possible_bindings(saved, await self._target.queues(), await self._target.exchanges()):
                    await self._target.declare(Declarations(bindings=bindings))
            except ValidationError:
                raise QueueError(f"the saved bindings are damaged; {remedy}") from None
            except QueueError as error:
                raise type(error)(f"{error.message}; {remedy}") from None
            self._unfinished.remove(name, file)
