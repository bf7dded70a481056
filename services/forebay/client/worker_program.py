"""Runs a worker as a program's main job, until a signal stops it."""

import asyncio
import os
import signal
import sys
import threading
from collections.abc import Iterator
from concurrent.futures import wait
from contextlib import contextmanager, suppress

from forebay.client.errors import ClientError
from forebay.client.main_import import check_may_receive, ends_main_import
from forebay.client.running_loop import running_loop
from forebay.client.secret import Endpoint, choose_host
from forebay.client.settings import ConsumeSettings
from forebay.client.signals import SignalHandler, between_steps
from forebay.client.store.client import Store
from forebay.client.store.job_executor import JobExecutor
from forebay.client.store.worker import ForcedExit, Handler, Worker, is_async
from forebay.client.sync.background import LOOP, SIGNAL_POLL_SECONDS
from forebay.common.arguments import Directory, Seconds
from forebay.common.grpc.process_checks import check_native_threads
from forebay.common.library_log import LibraryLogger

SIGNALS = (signal.SIGINT, signal.SIGTERM)
EXIT_SECONDS = 2.0
"""Seconds after a forced stop at which the process is ended with `os._exit`.

Without this limit, Python would keep waiting for any threads that a message handler has started.
"""
BLOCKED_SECONDS = 10.0
"""Seconds beyond the queue's `ackTimeout` for which the event loop may be blocked before the process is ended."""

log = LibraryLogger(__name__)


def run_worker(
    address: str | Endpoint,
    queue: str,
    handler: Handler,
    *,
    concurrency: int = 1,
    prefetch: int | None = None,
    tls: Directory | None = None,
    username: str | None = None,
    password: str | None = None,
    virtual_host: str | None = None,
    consumer: str = "",
    shutdown_timeout: Seconds | None = None,
    retry_timeout: Seconds | None = None,
    settings: ConsumeSettings | None = None,
    strict_order: bool = False,
    ack_frees_key: bool = False,
    share_exception_messages: bool = False,
) -> None:
    """Run a handler on a queue until SIGTERM or Ctrl-C. Call it from the main thread, outside any event loop.

    A message is acknowledged when the handler returns, and requeued when it raises, unless the handler has settled it.
    After a signal, the running jobs are finished, the other messages return to the queue, and the call returns.
    If a handler blocks the event loop for ten seconds beyond the queue's `ackTimeout`, the process ends with status 1.

    Args:
        address: The store's `host:port` or `unix:/path`, or the result of `read_secret`.
        queue: Name of the queue.
        handler: Called with each `Delivery`. A plain function runs in a thread, an async one on an event loop.
        concurrency: Maximum number of handlers that run at a time, 1 to 65535.
        prefetch: Maximum number of unsettled deliveries; at least `concurrency`, which is the default.
        tls: Directory with tls.crt, tls.key and ca.crt. Default: the Secret's, or else as in `Store.connect`.
        username: Login name of a StoreUser. With it, `tls` needs only ca.crt.
        password: That user's password.
        virtual_host: The virtual host of all names that do not have the form `HOST::NAME`. Default: the Secret's.
        consumer: Display name of the consumer.
        shutdown_timeout: Seconds that running handlers get to finish after a signal. None means no limit.
        retry_timeout: Seconds to wait for an unavailable store. Default: that of `settings`, or 300.
        settings: Buffer and retry settings.
        strict_order: Retry a failed job before the later ones, instead of after a growing delay. See `Store.worker`.
        ack_frees_key: Start the next job of an ordering key as soon as a handler calls `ack` or `reject`.
        share_exception_messages: Add an exception's message to the error of a failed job. See `Store.worker`.

    Raises:
        ServiceError: The queue does not exist, access is denied, or the store stayed unavailable.
        ClientError: Too many handlers are still running after the queue's `ackTimeout`.
        SystemExit: Ctrl-C interrupted the shutdown. The jobs return to the queue, and the process ends within two
            seconds.
    """
    if ends_main_import(sys._getframe(1)):
        return  # The import is complete, so the handler's process pool works without a main guard.
    check_may_receive("a worker")
    _check_context()
    if isinstance(address, Endpoint):
        tls = tls or address.tls
        virtual_host = choose_host(address, username, virtual_host)
        address = address.address
    store = Store.connect(
        address,
        tls,
        username=username,
        password=password,
        virtual_host=virtual_host,
        retry_timeout=retry_timeout,
        consume_settings=settings,
    )
    worker = store.worker(
        queue,
        handler,
        concurrency=concurrency,
        prefetch=prefetch,
        consumer=consumer,
        shutdown_timeout=shutdown_timeout,
        strict_order=strict_order,
        ack_frees_key=ack_frees_key,
        share_exception_messages=share_exception_messages,
    )
    with _stopped_by_signals(worker):
        error = _run_on_own_loop(store, worker) if is_async(handler) else _run_in_background(store, worker)
    if error is not None:
        raise error


def _check_context() -> None:
    check_native_threads()
    if threading.current_thread() is not threading.main_thread() or running_loop() is not None:
        raise ClientError(
            "run_worker handles signals, so it needs the main thread and no running event loop: "
            "use Store.worker here, or SyncStore.worker without asyncio"
        )


async def _run(store: Store, worker: Worker) -> SystemExit | KeyboardInterrupt | None:
    """Run the worker, and return any `SystemExit` or `KeyboardInterrupt` instead of raising it.

    Raising it would stop the event loop that the blocking clients share.
    """
    polling = asyncio.create_task(_poll_signals())
    has_ended = threading.Event()
    arguments = worker, asyncio.get_running_loop(), has_ended
    threading.Thread(target=_watch_loop, args=arguments, name="forebay-watchdog", daemon=True).start()
    try:
        async with store:
            await worker.run()
    except (SystemExit, KeyboardInterrupt) as error:
        return error
    finally:
        has_ended.set()
        polling.cancel()
    return None


def _watch_loop(worker: Worker, loop: asyncio.AbstractEventLoop, has_ended: threading.Event) -> None:
    """End the process if the loop is blocked well beyond `ackTimeout`, since it then can neither end a job nor stop."""
    has_answered = threading.Event()
    blocked = 0.0  # A sum of waits, so that time in which the process is suspended does not count.
    while not has_ended.wait(SIGNAL_POLL_SECONDS):
        timeout = worker._deadlines.timeout
        blocked = blocked + SIGNAL_POLL_SECONDS if timeout and not has_answered.is_set() else 0.0
        if blocked > timeout + BLOCKED_SECONDS:
            log.error(
                "ending the process, because its event loop is blocked beyond ackTimeout: move the blocking calls of "
                "an async handler to asyncio.to_thread, or use a plain function",
                seconds=blocked,
            )
            os._exit(1)
        if timeout:
            has_answered.clear()
            with suppress(RuntimeError):  # The loop has just closed.
                loop.call_soon_threadsafe(has_answered.set)


def _run_on_own_loop(store: Store, worker: Worker) -> SystemExit | KeyboardInterrupt | None:
    """Run the worker on a new event loop, and end the process if a handler that has timed out keeps that loop open.

    Closing a loop waits for its tasks, and for the threads of `asyncio.to_thread`, which a cancellation does not end.
    """

    def give_up() -> None:
        if worker._count_late():
            log.error("ending the process, because handlers that have exceeded ackTimeout are still running")
            os._exit(1)

    deadline = threading.Timer(EXIT_SECONDS, give_up)
    deadline.daemon = True

    async def run() -> SystemExit | KeyboardInterrupt | None:
        # Each running job may be hanging too, and has yet to time out.
        asyncio.get_running_loop().set_default_executor(JobExecutor(worker._max_abandoned + worker._concurrency))
        try:
            return await _run(store, worker)
        finally:
            if worker._count_late():
                deadline.start()

    try:
        return asyncio.run(run())
    finally:
        deadline.cancel()


async def _poll_signals() -> None:
    while True:  # noqa: ASYNC110 - waking the loop is the purpose
        await asyncio.sleep(SIGNAL_POLL_SECONDS)


def _run_in_background(store: Store, worker: Worker) -> SystemExit | KeyboardInterrupt | None:
    """Run the worker on the background event loop of the blocking clients, and wait until it ends.

    That loop is used because a non-async handler is likely to call blocking clients, such as `SyncStore`.
    """
    future = asyncio.run_coroutine_threadsafe(_run(store, worker), LOOP.get())
    try:
        while not future.done():
            wait([future], SIGNAL_POLL_SECONDS)
        return future.result()
    finally:
        future.cancel()


@contextmanager
def _stopped_by_signals(worker: Worker) -> Iterator[None]:
    pid, stopping = os.getpid(), False

    @between_steps
    def force_exit(number: int, _frame: object) -> None:
        raise ForcedExit(128 + number)

    def on_signal(number: int, _frame: object) -> None:
        nonlocal stopping
        if os.getpid() != pid:
            return  # Ctrl-C also reaches a process that a handler has forked, but its job is to be finished.
        if stopping and number == signal.SIGINT:  # Wrappers such as `timeout` send SIGTERM twice.
            deadline = threading.Timer(EXIT_SECONDS, os._exit, [128 + number])
            deadline.daemon = True
            deadline.start()
            force_exit(number, None)
        stopping = True
        worker.stop()

    previous = {number: signal.signal(number, on_signal) for number in SIGNALS}
    if hasattr(os, "register_at_fork"):
        _restore_sigterm_in_children(on_signal, previous[signal.SIGTERM] or signal.SIG_DFL)
    try:
        yield
    finally:
        for number, handler in previous.items():
            signal.signal(number, handler or signal.SIG_DFL)


def _restore_sigterm_in_children(own: SignalHandler, previous: SignalHandler | int) -> None:
    """Make forked child processes restore the `previous` SIGTERM handler, so that SIGTERM can end them.

    The worker's `own` handler is written in Python, so it would not run while a child is blocked in native code.
    SIGTERM is blocked during the fork, because Python discards signals that a child receives before its fork hooks run.
    """
    forking = threading.local()

    def block() -> None:
        is_own = signal.getsignal(signal.SIGTERM) is own
        forking.mask = signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGTERM]) if is_own else None

    def unblock() -> None:
        if (mask := getattr(forking, "mask", None)) is not None:
            signal.pthread_sigmask(signal.SIG_SETMASK, mask)

    def restore() -> None:
        if signal.getsignal(signal.SIGTERM) is own:
            signal.signal(signal.SIGTERM, previous)
        unblock()

    os.register_at_fork(before=block, after_in_parent=unblock, after_in_child=restore)
