"""Keeps a port-forward and a client certificate available while a command runs its own event loop."""

import asyncio
from collections.abc import Mapping
from concurrent.futures import Future
from contextlib import suppress
from pathlib import Path
from threading import Thread

from forebay.cli.kubectl.credentials import private_directory
from forebay.cli.kubectl.port_forward import Command, tunnel


class BackgroundTunnel:
    """Runs a `kubectl port-forward` in a thread, and keeps a client certificate in temporary files meanwhile."""

    def __init__(self, command: Command, files: Mapping[str, bytes]) -> None:
        self._opened: Future[tuple[int, Path]] = Future()
        self._loop = asyncio.new_event_loop()
        self._task = self._loop.create_task(self._hold(command, files))
        self._thread = Thread(target=self._run, name="port-forward", daemon=True)

    def open(self) -> tuple[int, Path]:
        """Start the port-forward, and return its local port and the directory with the client certificate.

        Raises `KubectlError` or `OSError`.
        """
        self._thread.start()
        return self._opened.result()

    def close(self) -> None:
        """Stop the port-forward, and delete the client certificate's temporary files.

        This method is thread-safe, and may be called more than once.
        """
        with suppress(RuntimeError):  # the loop has closed
            self._loop.call_soon_threadsafe(self._cancel_once)
        if self._thread.is_alive():
            self._thread.join()

    def _cancel_once(self) -> None:
        if not self._task.cancelling():
            self._task.cancel()

    def _run(self) -> None:
        with suppress(asyncio.CancelledError):
            self._loop.run_until_complete(self._task)
        self._loop.close()

    async def _hold(self, command: Command, files: Mapping[str, bytes]) -> None:
        try:
            with private_directory(files) as directory:
                async with tunnel(command) as port:
                    self._opened.set_result((port, directory))
                    await asyncio.Event().wait()
        except Exception as error:
            if self._opened.done():
                raise
            self._opened.set_exception(error)
