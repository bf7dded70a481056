"""Declares in the target of a move what the messages of a queue need, and completes interrupted declarations."""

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
    """A declarer of the objects that the target lacks. Methods raise like those of `Target`.

    A binding that an interruption has left out looks like one that somebody has removed on purpose. So the bindings
    of a declaration stay on disk, in `unfinished`, until the target has them all.
    """

    def __init__(self, survey: Survey, target: Target, unfinished: SavedMessages, warn: Callable[[str], None]) -> None:
        self._survey = survey
        self._target = target
        self._unfinished = unfinished
        self._warn = warn
        self._with_return_route: set[str] = set()
        self._declaring = asyncio.Lock()
        """Keeps a queue from relying on a dead-letter route that is still being declared for another."""

    async def resume(self) -> None:
        """Complete the declarations of earlier runs, also for queues that have no messages any more."""
        for name in filter(self._survey.selection.includes, list(self._unfinished.files)):
            try:
                await self._complete(name)
            except QueueError as error:
                self._warn(f"Warning: the bindings of {name!r} are incomplete: {error.message}")

    async def provide(self, queue: SourceQueue, existing: Container[str]) -> list[str]:
        """Declare what a queue needs, given the queues of the target, and return the names of the new ones."""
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
        """Messages that an earlier move has returned name that exchange, and consumers publish retries to it."""
        name = queue.qualified_name
        route = return_route(queue)
        sources = {each.source for each in self._survey.routes.bindings_to(name)}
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
        """Declare the saved bindings. An object that is still missing gets its own when it is declared."""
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
