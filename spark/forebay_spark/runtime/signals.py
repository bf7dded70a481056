"""Turns SIGTERM into a request to stop, whether it reaches Python or the JVM of spark-submit."""

import os
import signal
import threading
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress
from typing import TYPE_CHECKING, Any

from forebay_spark.runtime.connect import Py4JError
from forebay_spark.runtime.session import SUBMIT_VARIABLE

if TYPE_CHECKING:
    from pyspark.sql import SparkSession


@contextmanager
def stop_on_sigterm(stop: threading.Event, spark: SparkSession | None) -> Iterator[None]:
    """Set `stop` if SIGTERM arrives during the block, and keep Spark running."""
    with ExitStack() as handlers:
        if threading.current_thread() is threading.main_thread():
            # On another thread, because the interrupted one may hold the event's lock.
            before = signal.signal(signal.SIGTERM, lambda *_: threading.Thread(target=stop.set).start())
            handlers.callback(signal.signal, signal.SIGTERM, before)
        if spark and SUBMIT_VARIABLE in os.environ:
            handlers.enter_context(_handle_in_jvm(stop, spark._jvm))
        yield


@contextmanager
def _handle_in_jvm(stop: threading.Event, jvm: Any) -> Iterator[None]:
    """Set `stop` if the JVM receives SIGTERM during the `with` block.

    This replaces the JVM's own handler, which would stop Spark and exit with status 143 without telling Python.
    """
    received = jvm.java.util.concurrent.CountDownLatch(1)
    interface = jvm.java.lang.Class.forName("sun.misc.SignalHandler")
    # A handler written in Python would need Py4J's callback server, which opens another port.
    handler = jvm.java.beans.EventHandler.create(interface, received, "countDown")
    sigterm = jvm.sun.misc.Signal("TERM")
    before = jvm.sun.misc.Signal.handle(sigterm, handler)

    def wait() -> None:
        with suppress(Py4JError, OSError):  # the job itself reports a dead JVM
            getattr(received, "await")()
            stop.set()

    waiter = threading.Thread(target=wait, name="SIGTERM", daemon=True)
    waiter.start()
    try:
        yield
    finally:
        with suppress(Py4JError, OSError):
            jvm.sun.misc.Signal.handle(sigterm, before)
            received.countDown()
            waiter.join()
