"""Opens a queue's storage when the queue starts, and decides whether to recover its messages or start empty."""

from contextlib import closing
from dataclasses import replace
from enum import Enum

from forebay.common.errors import FieldError
from forebay.msgstore import Disk, QueueIndex
from forebay.msgstore.wal.logged_index import LoggedIndex
from forebay.runtime.tasks import in_thread
from forebay.store.backing.protocol import BackingQueue
from forebay.store.backing.queue_directory import erase, index_directories, queue_path, stored_max_priority
from forebay.store.backing.registry import QueueEnvironment, open_queue
from forebay.store.errors import StoredQueueConflictError
from forebay.store.queueing.spec import QueueSpec
from forebay.store.replication.primary.followers import Followers


class Role(Enum):
    """The way in which a queue starts."""

    FRESH = "fresh"
    """The queue starts empty, without recovering messages from disk."""
    RECOVERING = "recovering"
    """Recover the messages on disk."""


def decide(spec: QueueSpec, *, exists: bool) -> Role:
    """Decide whether a queue recovers its messages from disk or starts empty.

    It recovers them only if it is durable and its directory `exists`.
    """
    return Role.RECOVERING if exists and spec.durable else Role.FRESH


async def open_backing(
    role: Role, spec: QueueSpec, environment: QueueEnvironment, followers: Followers | None = None
) -> BackingQueue:
    """Open the backing queue. With `followers`, the indexes of a durable queue are replicated.

    Raises `FieldError`, `StoredQueueConflictError`, and the errors of `QueueIndex`.
    """
    environment = replace(environment, directory=queue_path(spec.uid))
    if followers and not spec.durable:
        followers.forget(spec.uid)
    await in_thread(lambda: _prepare(role, spec, environment))
    if followers is None or not spec.durable:
        return await open_queue(spec.implementation, environment, spec.max_priority)
    return await _open_mirrored(spec, environment, followers)


async def _open_mirrored(spec: QueueSpec, environment: QueueEnvironment, followers: Followers) -> BackingQueue:
    indexes: list[LoggedIndex] = []

    def open_index(disk: Disk, directory: str) -> QueueIndex:
        index = environment.open_index(disk, directory)
        if isinstance(index, LoggedIndex):
            indexes.append(index)
        return index

    queue = await open_queue(spec.implementation, replace(environment, open_index=open_index), spec.max_priority)
    if len(indexes) != spec.max_priority + 1:
        await in_thread(queue.close)
        problem = f"{spec.implementation} has its own storage format, which mirrors cannot keep: use variable"
        raise FieldError("spec.implementation", problem)
    followers.attach(spec.uid, indexes)
    return queue


def _prepare(role: Role, spec: QueueSpec, environment: QueueEnvironment) -> None:
    """Erase a queue's existing directory if the queue must start empty or its priority levels conflict.

    If the directory holds durable messages, raise `StoredQueueConflictError` instead. Blocks.
    """
    disk, path = environment.disk, environment.directory
    if not disk.exists(path):
        return
    stored = stored_max_priority(disk.names(path))
    # Further levels hide nothing, and a crash while they were created leaves fewer.
    if role is Role.RECOVERING and (stored == spec.max_priority or 0 < stored < spec.max_priority):
        return
    for directory in index_directories(disk, path):
        with closing(environment.open_index(disk, directory)) as index:
            if len(index):
                raise StoredQueueConflictError(
                    f"queue {spec.name} has messages stored with spec.durable true and spec.maxPriority {stored}: "
                    "restore these values, or create a queue with another name"
                )
    erase(disk, path)
