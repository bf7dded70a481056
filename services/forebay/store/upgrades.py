"""Converts the data that earlier releases stored, when a Store opens it.

Every conversion can be repeated, and writes only forms that the last release reads. Replicated records are changed
through their table, and so only by the primary. The functions are listed in the order in which they run.

One conversion is elsewhere, because it is part of opening any queue index with priorities; see `shared_marks` in
`forebay.msgstore.queue_index`. Old forms that are never rewritten have their readers beside those of the current form.
"""

import json
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path

import structlog

from forebay.api.queue_settings import BY_ARGUMENT
from forebay.api.setting_values import ArgumentError
from forebay.common.errors import ServiceError
from forebay.msgstore.wal.files import log_name
from forebay.pb.store.v1 import mirror_pb2, store_pb2
from forebay.store.access.principal import Principal
from forebay.store.backing.queue_directory import DATA
from forebay.store.broker import arguments
from forebay.store.broker.exchanges import Exchanges
from forebay.store.broker.records import NO_OWNERS, QUEUE, Owner, decode_owners, encode_owners
from forebay.store.broker.table import Table
from forebay.store.mqtt.connections.default_hosts import default_host
from forebay.store.mqtt.server import MqttServer
from forebay.store.queueing.publishing.topology import Binding
from forebay.store.replication.mirror import state_file
from forebay.store.replication.mirror.volume import INCOMING

log = structlog.stdlib.get_logger(__name__)

UNFINISHED_COPY = "copying"
"""Name of the file with which a mirror without a `replica.state` marked an unfinished copy of the primary's data."""
FORMERLY_IGNORED = ("x-dead-letter-strategy", "x-ordering-key", "x-deduplication-window")
"""Queue arguments that earlier releases stored without validation, so that a stored value may be invalid."""


# A replica's own state
def convert_replica_state(directory: Path) -> None:
    """Move what earlier releases recorded about a replica into the current fields of `replica.state`.

    Call it before the replica is opened. It blocks.
    """
    state, marker = state_file.read(directory), directory / UNFINISHED_COPY
    if state is None and marker.exists():
        state_file.write(directory, mirror_pb2.ReplicaState(incomplete=True))
    marker.unlink(missing_ok=True)
    if state and state.log_synced_bytes:  # Release 0.4.0 kept the synced size here instead of beside the log.
        if _has_short_log(directory, state):
            log.error("the write-ahead log has lost synced records: check the disk")
            state.suspect = True
        state.log_file = state.log_synced_bytes = 0
        state_file.write(directory, state)


def _has_short_log(directory: Path, state: mirror_pb2.ReplicaState) -> bool:
    """Return whether the log file that `state` names is shorter than its synced size.

    Recovery itself reports a file that is missing or ends in a damaged record.
    """
    if state.swap_to and (directory / INCOMING / DATA).exists():
        directory /= INCOMING
    path = directory / DATA / log_name(state.log_file)
    return path.exists() and path.stat().st_size < state.log_synced_bytes


# Queue arguments
def convert_declared_queues(table: Table) -> None:
    """Remove the invalid arguments from the records of declared queues. Call it before those queues start."""
    for name, record in QUEUE.items(table):
        if drop_invalid_arguments(record.declaration):
            QUEUE.put(table, name, record)


def drop_invalid_arguments(queue: store_pb2.QueueDeclaration) -> bool:
    """Remove the invalid values of `FORMERLY_IGNORED` from a stored declaration, and return whether it had any.

    The declaration of a detached or deleted queue is converted only when that queue is reattached.
    """
    stated, before = arguments.parse(queue.arguments), queue.arguments
    for name in stated.keys() & FORMERLY_IGNORED:
        try:
            BY_ARGUMENT[name].value.from_argument(name, stated[name])
        except ArgumentError:
            del stated[name]
            queue.arguments = arguments.dump(stated)
    return queue.arguments != before


# Owners of bindings
def convert_binding_owners(exchanges: Exchanges, is_imported: Callable[[Binding], bool]) -> None:
    """Convert the stored owners of bindings from the format of release 0.4.0 to the current one."""
    for binding, record in exchanges.bindings.items():
        if has_former_owners(record):
            exchanges.set_owners(binding, encode_owners(_current_owners(record, is_imported=is_imported(binding))))


def has_former_owners(value: bytes) -> bool:
    """Return whether a binding's stored list of owners is in the format of release 0.4.0.

    In that format, each owner has a fourth field that says whether the owner was only presumed.
    """
    return any(len(owner) == 4 and isinstance(owner[3], bool) for owner in json.loads(value or NO_OWNERS))


def _current_owners(value: bytes, *, is_imported: bool) -> list[Owner]:
    """Return the owners that a binding of release 0.4.0 keeps.

    Release 0.4.0 also made a user an owner for merely redeclaring an imported binding. The conversion therefore drops
    all user names if the binding is imported, or if any owner is nameless or was only presumed. If those owners all
    belong to namespaces that need an access grant, it keeps a nameless owner for each namespace. A binding that was
    suspended for lack of a grant thus stays suspended after the upgrade.
    """
    owners = list(decode_owners(value))
    if not (is_imported or any(presumed or not user for user, *_, presumed in json.loads(value))):
        return owners
    teams = sorted({owner.team for owner in owners})
    return [Owner("", team) for team in teams] if all(teams) else []


# MQTT sessions
def record_mqtt_hosts(mqtt: MqttServer, find_user: Callable[[str, str], Principal]) -> None:
    """Record the default virtual host of each user that has stored MQTT sessions, which early releases did not do.

    Otherwise a new permission could move the user's clients to another virtual host, away from their sessions.
    """
    for name in {key.user for key in mqtt.sessions.by_key}:
        with suppress(ServiceError):
            default_host(mqtt.context.table, find_user(name, ""))
