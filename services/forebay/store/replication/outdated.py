"""Guards against data loss when one volume of a replicated Store is started without mirrors.

That volume may lack messages that the other replicas have. It is served only after the user accepts this risk.
"""

from pathlib import Path

from forebay.lifecycle import catalog_file
from forebay.runtime.service import Degradation
from forebay.store.replication.mirror import state_file


def refusal(directory: Path, accepted: str | None) -> Degradation | None:
    """Check whether a data directory may be served by a Store without mirrors.

    Return None if it may, and otherwise the problem to report. The call blocks, and changes nothing.

    A directory that was one of several replicas may lack messages, and cannot detect that by itself. It is served only
    if `accepted`, the value of `spec.acceptOutdatedReplica`, equals the replica's name. That name changes once the
    replica has been accepted, so a setting that is left in the manifest has no further effect.
    """
    state = state_file.read(directory)
    if state is None:
        return None
    joined = state.in_sync.members or state.incomplete or state.damaged
    # Without a cluster identity, it was written by a release that had none, or was still empty.
    unidentified = not state.cluster and (state.epoch or not (directory / catalog_file.NAME).exists())
    name = f"replica-{state.cluster[:8] or 'unknown'}"
    if accepted == name or not (joined or unidentified):
        return None
    return Degradation(
        "ReplicaOutdated",
        "this volume is one replica of a Store with mirrors, and may lack messages that the others hold: run the Store "
        f"on Kubernetes with its former spec.mirrors, or set spec.acceptOutdatedReplica to {name} to serve it as it is",
    )
