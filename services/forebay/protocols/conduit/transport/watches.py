"""Waiting for conditions on a node's state, without timers."""

from __future__ import annotations

import asyncio
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Callable


class Watches:
    """Tests the conditions after each change, at most once per turn of the event loop.

    A task is woken only when its condition is true, so that traffic does not wake all that wait for a slow peer.
    """

    def __init__(self) -> None:
        self._conditions: dict[Callable[[], None], Callable[[], bool]] = {}
        """The condition of each callback."""
        self._is_scheduled = False

    def when(self, condition: Callable[[], bool], callback: Callable[[], None]) -> None:
        """Call `callback` once, as soon as `condition` is true. This replaces its earlier condition."""
        self._conditions.pop(callback, None)
        if condition():
            callback()
        else:
            self._conditions[callback] = condition

    async def until(self, condition: Callable[[], bool]) -> None:
        """Wait until `condition` is true."""
        while not condition():
            met = asyncio.Event()
            self.when(condition, met.set)
            try:
                await met.wait()
            finally:
                self._conditions.pop(met.set, None)

    def changed(self) -> None:
        """Schedule a test of the conditions, because their state may have changed."""
        if self._conditions and not self._is_scheduled:
            self._is_scheduled = True
            asyncio.get_running_loop().call_soon(self._test)

    def _test(self) -> None:
        self._is_scheduled = False
        for callback in [each for each, condition in self._conditions.items() if condition()]:
            del self._conditions[callback]
            callback()
