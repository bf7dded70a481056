"""Restores the backup that a service's `spec.restoreFrom` names onto a pod's volume.

This runs in an init container before every start of the pod, so it first checks whether a restore is needed.
"""

import asyncio
import shutil
import socket
import time
from collections.abc import Awaitable, Callable, Collection, Sequence
from functools import partial
from pathlib import Path

from grpc.aio import AioRpcError

from forebay.api.v1alpha1 import Store
from forebay.backup.archive import BACKUP_KINDS
from forebay.backup.errors import BackupError
from forebay.backup.reader import ArchiveReader
from forebay.backup.repository import BackupRepository
from forebay.backup.restore import restore
from forebay.cli.backup.progress import TransferProgress
from forebay.cli.backup.restore import print_result
from forebay.cli.errors import InputError
from forebay.cli.options import Output
from forebay.cli.terminal import echo
from forebay.hosting.data_directories import siblings
from forebay.hosting.pod import find_resource, read_document, service_host
from forebay.hosting.replicas import StorePods
from forebay.hosting.service_kind import KINDS
from forebay.msgstore import reserve
from forebay.msgstore.bodies.recovery import kept_name, snapshot_name
from forebay.msgstore.bodies.store import PERSISTENT, TRANSIENT
from forebay.msgstore.wal import files as wal_files
from forebay.pb.store.v1.mirror_pb2 import GetReplicaRequest, ReplicaState, ReplicaStatus
from forebay.pb.store.v1.mirror_pb2_grpc import MirrorServiceStub
from forebay.runtime.data_directory import LOCK, DataDirectoryLock
from forebay.store.backing.queue_directory import DATA, QUEUES
from forebay.store.replication.cluster import recipient
from forebay.store.replication.mirror import state_file
from forebay.store.storage import INDEXES

POLL_SECONDS, ANSWER_SECONDS = 1.0, 5.0
POLLS_PER_LINE = 30
YIELD_SECONDS = 15.0
"""Seconds after which a pod stops waiting for an unreachable pod with a lower ordinal, and skips the restore.

The pod with the lower ordinal then restores the backup. The pod does not give up at once, because the first calls of a
new pod often fail even if the other pod is running.
"""
EMPTY_STORAGE = (
    PERSISTENT,
    TRANSIENT,
    QUEUES,
    snapshot_name(PERSISTENT),
    kept_name(PERSISTENT),
    wal_files.MANIFEST,
    wal_files.GUARD,
)
EMPTY_REPLICA = frozenset({LOCK, state_file.NAME, reserve.NAME, DATA, *(f"{DATA}/{name}" for name in EMPTY_STORAGE)})
"""The paths that exist in the data directory of a Store replica that has started but has no data.

The directories in `PREALLOCATED` are not listed.
"""
PREALLOCATED = frozenset({f"{DATA}/{INDEXES}", f"{DATA}/{wal_files.DIRECTORY}"})
"""Directories in which a Store creates files as soon as it starts, before it has any data.

They are ignored when deciding whether a volume is empty. Their files cannot contain messages as long as the Store has
no catalog file and no queue.
"""


async def reason_to_skip(kind: str, name: str, directory: Path, config: Path, tls: Path | None) -> str:
    """Return why no backup should be restored onto this pod's volume, or an empty string if one should.

    `name` is the service's NAMESPACE/NAME. No backup is read.
    """
    if kind not in BACKUP_KINDS:
        raise InputError(f"invalid kind {kind!r}", "Specify Store or Outfeed.")
    if has_data(directory):
        return "the volume has data"
    resource = find_resource(read_document(config), KINDS[kind], name)
    if not (isinstance(resource, Store) and resource.spec.mirrors):
        return ""
    host, port = service_host(resource), resource.spec.listeners.grpc.port
    pods = StorePods(host.partition(".")[0], resource.metadata.namespace, port, host if tls else "", tls)
    ask = partial(_ask, pods, resource.metadata.namespace)
    return await replica_to_copy(socket.gethostname(), pods.others(resource.spec.mirrors), ask)


async def _ask(pods: StorePods, namespace: str, name: str) -> ReplicaStatus | None:
    channel, request = pods.connect(name), GetReplicaRequest(recipient=recipient(namespace, name))
    try:
        return (await MirrorServiceStub(channel.get()).GetReplica(request, timeout=ANSWER_SECONDS)).replica
    except AioRpcError:
        return None
    finally:
        await channel.close()


def has_data(directory: Path) -> bool:
    """Return whether a pod's volume has data, in `directory` or in a sibling directory.

    A sibling directory is named after another service. It counts because this service would adopt its data.
    """
    return not all(map(_is_blank, (directory, *siblings(directory))))


def _is_blank(directory: Path) -> bool:
    """Return whether a data directory is absent or has no data.

    A lock file does not count as data, and neither does the empty storage of a replica that never had a primary.
    """
    state = state_file.read(directory)
    if state is None:
        return not directory.exists() or _has_only(directory, {LOCK})
    return state in (ReplicaState(), ReplicaState(suspect=True)) and _has_only(directory, EMPTY_REPLICA)


def _has_only(directory: Path, allowed: Collection[str], prefix: str = "") -> bool:
    """Return whether a directory tree contains only `allowed` paths and their `.new` temporary files.

    The directories in `PREALLOCATED` are ignored. Unlike `rglob`, this raises an error for an unreadable directory.
    """
    return all(
        name.removesuffix(".new") in allowed and (not path.is_dir() or _has_only(path, allowed, f"{name}/"))
        for path in directory.iterdir()
        if (name := prefix + path.name) not in PREALLOCATED
    )


async def clear_blank(directory: Path) -> None:
    """Delete the lock and placeholder files from a data directory without data, because a restore needs it empty.

    Raises `SettingsError` if it is in use.
    """
    lock = DataDirectoryLock(directory)
    await lock.take()
    try:
        if _is_blank(directory):
            if (directory / DATA).exists():
                shutil.rmtree(directory / DATA)
            # In this order, an interrupted cleanup still leaves a blank directory.
            for name in (reserve.NAME, state_file.NAME, LOCK):
                (directory / name).unlink(missing_ok=True)
    finally:
        await lock.release()


async def replica_to_copy(
    name: str, peers: Sequence[str], ask: Callable[[str], Awaitable[ReplicaStatus | None]]
) -> str:
    """Return why this Store pod should copy another replica's data instead of restoring a backup.

    Returns "" if all other replicas are empty, and the backup should be restored. The empty replicas stay empty during
    the restore, because they elect no primary without this pod.

    A pod that does not answer may have newer data than the backup, so this function waits for it. However, a pod cannot
    answer while it runs this check itself. To avoid a deadlock between such pods, only the pod with the lowest name
    keeps waiting.
    """
    polls = 0
    yield_at = time.monotonic() + YIELD_SECONDS
    while True:
        replicas = await asyncio.gather(*map(ask, peers))
        for replica in filter(None, replicas):
            if replica.primary or replica.has_data or replica.state.cluster:
                return f"{replica.name} has the Store's data"
        if not (absent := [peer for peer, replica in zip(peers, replicas, strict=True) if replica is None]):
            return ""
        if min(absent) < name and time.monotonic() >= yield_at:
            return "this pod copies its data from the primary"
        if polls % POLLS_PER_LINE == 0:
            echo(f"Waiting for {', '.join(absent)}, which may have newer data than the backup", err=True)
        polls += 1
        await asyncio.sleep(POLL_SECONDS)


def restore_stored(repository: BackupRepository, name: str, kind: str, directory: Path, *, allow_empty: bool) -> str:
    """Restore the named backup or the latest, and return its name.

    With `allow_empty` and no `name`, return an empty string if there are no backups. After a `BackupError` or
    `OSError`, no partial data remains.
    """
    if allow_empty and not name and not repository.backups():
        echo(f"Nothing is restored: {repository.location} has no backups")
        return ""
    backup = repository.find(name)
    echo(f"Restoring {backup.name}", err=True)
    with repository.open(backup) as file, TransferProgress("Restoring", backup.size) as progress:
        archive = ArchiveReader(file, progress.update)
        if archive.info.kind != kind:
            raise BackupError(f"{backup.name} has {archive.info.kind} data, not {kind} data: correct the location")
        if directory.exists():
            asyncio.run(clear_blank(directory))
        restore(archive, directory)
    print_result("Restored", archive, str(directory), Output.TABLE)
    return backup.name
