"""Watches Forebay's resources and the objects that they own, and passes each event to a callback.

The kopf framework is used only for watching. It writes nothing to the cluster.
"""

import asyncio
import threading
from collections.abc import Callable, Iterable, Iterator, Sequence
from typing import Any

import kopf
import uvloop

from forebay.common.cancellation import shielded
from forebay_operator.kube import Kind
from forebay_operator.kube.client import PAGE_SIZE
from forebay_operator.kube.kinds import (
    DISRUPTION_BUDGET,
    JOB,
    NETWORK_POLICY,
    POD,
    RESOURCES,
    SERVICE,
    SPARK_APPLICATION,
    STATEFUL_SET,
)
from forebay_operator.login import login
from forebay_operator.resources.labels import MANAGED_BY, MANAGER

OWNED = (STATEFUL_SET, SERVICE, DISRUPTION_BUDGET, NETWORK_POLICY, POD, JOB)
"""The kinds of operator-created objects that are always watched for changes.

A change to an object of an unwatched kind, such as a ServiceAccount, is noticed only by a full reconcile.
"""
OPTIONAL = (SPARK_APPLICATION,)
"""Kinds that are watched only if their CRD is installed."""
DOMAIN = "forebay.dev"
HEARTBEAT_SECONDS = 10.0
STOP_SECONDS = 8.0
"""Seconds that kopf gets to stop by itself. It waits 5 s before it cancels its remaining tasks."""
CANCEL_SECONDS = 0.5

EventCallback = Callable[[Kind, dict[str, Any], bool], None]
"""A callback that receives an object's kind and body, and whether it was deleted."""


class Backoffs:
    """An endless sequence of retry delays, so that a watch survives any API server outage."""

    def __iter__(self) -> Iterator[float]:
        yield from (1, 1, 2, 3)
        while True:
            yield 5


def handlers(on_event: EventCallback, optional: Iterable[Kind] = ()) -> kopf.OperatorRegistry:
    """Return a registry with an event handler for each kind, including the `optional` ones."""
    registry = kopf.OperatorRegistry()
    kopf.on.login(registry=registry)(login)
    for kind in (*RESOURCES, *OWNED, *optional):
        kopf.on.event(kind.group, kind.version, kind.plural, registry=registry, id=kind.plural)(handler(kind, on_event))
    return registry


def handler(kind: Kind, on_event: EventCallback) -> Callable[..., Any]:
    """Return the kopf event handler for one kind."""

    async def handle(event: dict[str, Any], **_: Any) -> None:
        body = {**event["object"], "apiVersion": kind.api_version, "kind": kind.kind}
        on_event(kind, body, event["type"] == "DELETED")

    return handle


def watch_settings() -> kopf.OperatorSettings:
    """Return the kopf settings for the operator's watches.

    Their timeouts restart a watch that has gone silent. They also give kopf Forebay's own annotation prefix.
    """
    settings = kopf.OperatorSettings()
    settings.posting.enabled = False
    settings.scanning.disabled = True
    settings.persistence.finalizer = f"{DOMAIN}/operator"
    settings.persistence.progress_storage = kopf.AnnotationsProgressStorage(prefix=DOMAIN)
    settings.persistence.diffbase_storage = kopf.AnnotationsDiffBaseStorage(prefix=DOMAIN, key="last-handled")
    # The server ends each watch after a bookmark, from which the next one resumes.
    settings.watching.server_timeout = 40
    settings.watching.inactivity_timeout = 50
    settings.watching.client_timeout = 60
    settings.watching.connect_timeout = 30
    settings.watching.chunk_size = PAGE_SIZE
    # Each object has a task that holds its last event for this long.
    settings.queueing.idle_timeout = 0.1
    settings.networking.request_timeout = 30
    settings.networking.connect_timeout = 30
    settings.networking.error_backoffs = Backoffs()
    for kind in (*OWNED, *OPTIONAL):
        settings.watching.label_selectors[kind.group, kind.version, kind.plural] = f"{MANAGED_BY}={MANAGER}"
    return settings


async def watch(
    namespaces: Sequence[str] | None, on_event: EventCallback, beat: Callable[[], None], optional: Iterable[Kind] = ()
) -> None:
    """Watch all kinds until cancelled. `on_event` and `beat` are called on the caller's event loop.

    `namespaces` is None for the whole cluster; `optional` are the installed kinds of `OPTIONAL`. kopf runs in its own
    thread because, when it stops, it cancels every other task on its loop. Its exceptions propagate.
    """
    if namespaces is not None and not namespaces:
        # kopf would take an empty list for the whole cluster.
        await send_heartbeats(beat)
        return
    loop = asyncio.get_running_loop()

    def forward(kind: Kind, body: dict[str, Any], deleted: bool) -> None:
        loop.call_soon_threadsafe(on_event, kind, body, deleted)

    stop = threading.Event()
    work = run_kopf(namespaces, handlers(forward, optional), lambda: loop.call_soon_threadsafe(beat), stop)
    # asyncio's own loop fills a buffer of 256 KiB for every TLS connection, and so for every watch.
    run = asyncio.create_task(asyncio.to_thread(uvloop.run, work), name="kopf")
    try:
        await shielded(run)
    finally:
        stop.set()
        await asyncio.gather(run, return_exceptions=True)


async def run_kopf(
    namespaces: Sequence[str] | None, registry: kopf.OperatorRegistry, beat: Callable[[], object], stop: threading.Event
) -> None:
    """Run the kopf framework, which watches Kubernetes objects, on the current event loop until `stop` is set."""

    async def note_stop(**_: Any) -> None:
        stop.set()

    kopf.on.cleanup(registry=registry)(note_stop)
    # kopf leaves tasks alone that are older than its own.
    heartbeat = asyncio.create_task(send_heartbeats(beat))
    enforcer = asyncio.create_task(enforce_stop(stop, asyncio.all_tasks()))
    try:
        await kopf.operator(
            registry=registry,
            settings=watch_settings(),
            # Otherwise kopf looks up the user's name, and the pod's user has none.
            identity="forebay-operator",  # type: ignore[arg-type]  # a NewType that kopf does not export
            standalone=True,
            clusterwide=namespaces is None,
            namespaces=namespaces or [],
            stop_flag=stop,
        )
    finally:
        heartbeat.cancel()
        enforcer.cancel()
        # kopf waits for it in a thread, which has to end before the loop can.
        stop.set()


async def enforce_stop(stop: threading.Event, spared: set[asyncio.Task[Any]]) -> None:
    """Force the kopf framework to exit if it is still running `STOP_SECONDS` after `stop` is set.

    All other tasks on the event loop, except those in `spared`, are then cancelled repeatedly. kopf cancels its tasks
    only once. A watcher that is just opening its request ignores that cancellation, and kopf would wait for it forever.
    """
    while not stop.is_set():  # noqa: ASYNC110 - another thread sets it
        await asyncio.sleep(CANCEL_SECONDS)
    await asyncio.sleep(STOP_SECONDS)
    while True:
        for task in asyncio.all_tasks() - spared - {asyncio.current_task()}:
            task.cancel()
        await asyncio.sleep(CANCEL_SECONDS)


async def send_heartbeats(beat: Callable[[], object]) -> None:
    """Call `beat` periodically, to show that the event loop is responsive."""
    while True:
        beat()
        await asyncio.sleep(HEARTBEAT_SECONDS)
