"""Runs a use of a client again and again, and cancels it at its first suspension, then at its second, and so on."""

import asyncio
import inspect
import sys
import types
from collections import Counter
from collections.abc import Awaitable, Callable
from contextlib import contextmanager
from dataclasses import dataclass
from itertools import count

import anyio

from forebay.common.errors import ForebayError
from support.common.eventually import eventually

MODES = ["task-waiting", "task-ready", "anyio-waiting", "anyio-ready"]
"""Who cancels, and whether the wait has just begun, or its result is ready but not yet delivered."""


class World:
    """A service, and a client that the rows share with a bystander."""

    name = ""
    """A name that no earlier cell has used."""

    async def state(self) -> object:
        """Return what the service holds for its clients."""

    async def bystander(self) -> None:
        """Pass a message through the shared client, and assert that nothing has disturbed it."""


@dataclass(frozen=True)
class Row:
    name: str
    use: Callable[[World], Awaitable[object]]
    """Makes the calls, and closes what they return."""
    calls: tuple[Callable, ...]


class Rows(dict[str, Row]):
    def add(self, *calls):
        """Return a decorator for a function that makes these public calls."""

        def register(use):
            self[use.__name__] = Row(use.__name__, use, calls)
            return use

        return register

    def single(self, client: str, call, *arguments, **options) -> None:
        """Add a call of the world's attribute `client`, or a listing. The service's refusal counts as its answer."""

        async def use(world):
            result = call(getattr(world, client), *arguments, **options)
            try:
                if inspect.isawaitable(result):
                    await result
                else:
                    [each async for each in result]
            except ForebayError as error:
                return type(error)
            return None

        self[call.__qualname__] = Row(call.__qualname__, use, (call,))


async def open_calls(server) -> dict[str, float]:
    return {
        sample.labels["method"]: sample.value
        for sample in await server.scrape()
        if sample.name == "forebay_grpc_open_calls" and sample.value
    }


async def check_rows(world: World, rows: list[Row], modes: list[str]) -> None:
    await world.bystander()
    tasks, state = _tasks(), await _steady_state(world)
    names = (f"cell{number}" for number in count())

    async def is_clean():
        found = await world.state()
        assert found == state, f"{found} instead of {state}"
        assert not _tasks() - tasks, f"tasks remain: {_tasks() - tasks}"
        return True

    for row in rows:
        world.name = next(names)
        with _recorded_calls() as called:
            expected = await row.use(world)
        assert not [each for each in row.calls if inspect.unwrap(each).__code__ not in called], row.name
        for mode in modes:
            for step in count(1):
                world.name = next(names)
                try:
                    async with asyncio.TaskGroup() as group:
                        group.create_task(world.bystander())
                        was_cancelled = await _cancel_at(step, mode, row.use(world))
                    await eventually(is_clean, every=0.002)
                    assert await row.use(world) == expected
                except BaseException as error:
                    error.add_note(f"row {row.name}, {mode}, at suspension {step}")
                    raise
                if not was_cancelled:
                    break
    await world.bystander()
    await eventually(is_clean)


async def _steady_state(world: World) -> object:
    earlier, state = object(), await world.state()
    while state != earlier:
        await asyncio.sleep(0.25)  # A service counts a call as open for a moment after its client has got the result.
        earlier, state = state, await world.state()
    return state


def _tasks() -> Counter[str]:
    return Counter(task.get_coro().__qualname__ for task in asyncio.all_tasks())


@contextmanager
def _recorded_calls():
    called, earlier = set(), sys.getprofile()
    sys.setprofile(lambda frame, *_: called.add(frame.f_code))
    try:
        yield called
    finally:
        sys.setprofile(earlier)


async def _cancel_at(step: int, mode: str, work) -> bool:
    """Run `work` in a task. Return whether it has reached that suspension, and so was cancelled."""
    canceller, moment = mode.split("-")
    scope = anyio.CancelScope()
    requests = []

    def cancel(_future=None):
        requests.append(step)
        (scope if canceller == "anyio" else task).cancel()

    def at_suspension(future):
        if future is not None and moment == "ready":
            future.add_done_callback(cancel)  # before the callback that wakes the task
        else:
            asyncio.get_running_loop().call_soon(cancel)

    async def run():
        with scope:
            await _stepped(work, step, at_suspension)

    task = asyncio.create_task(run())
    await asyncio.wait([task])
    if canceller == "task" and requests:
        assert task.cancelled(), f"the cancellation was swallowed, or replaced by {task.exception()!r}"
    else:
        assert not task.cancelled(), "the scope has not recognized its cancellation"
        task.result()
    return bool(requests)


@types.coroutine
def _stepped(work, step: int, at_suspension):
    """Await a coroutine, and pass what it waits for in one of its suspensions to `at_suspension`."""
    error = None
    for number in count(1):
        try:
            future = work.throw(error) if error else work.send(None)
        except StopIteration:
            return
        if number == step:
            at_suspension(future)
        try:
            error = None
            yield future
        except BaseException as thrown:  # noqa: BLE001 the coroutine gets it
            error = thrown
