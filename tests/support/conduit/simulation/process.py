"""One run of a machine's program."""

import asyncio
from contextvars import Context

from support.store.simulation.loop import PROCESS


class Process:
    """The loop runs none of its callbacks while it is paused. A crash pauses it for good."""

    def __init__(self, machine, on_error):
        self.machine = machine
        self.paused = None
        """The callbacks that wait for the end of a pause, or None while it runs."""
        self.stopping = asyncio.Event()
        """Set to make the program end normally."""
        self.main = None
        """The task of the program."""
        self.node = None
        """The `ServiceNode` of a running ConduitNode."""
        self.servicer = None
        """The servicer of a ConduitNode, while it accepts calls."""
        self.context = Context()
        self.context.run(PROCESS.set, self)
        self._on_error = on_error

    def spawn(self, coroutine):
        """Start a task in this process. An exception that ends it fails the simulation."""
        task = asyncio.get_running_loop().create_task(coroutine, context=self.context.copy())
        task.add_done_callback(self._check)
        return task

    def pause(self):
        self.paused = self.paused or []

    def _check(self, task):
        if not task.cancelled() and task.exception():
            self._on_error(self.machine, task.exception())
