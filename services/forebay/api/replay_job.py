"""The run ID of a Compaction's replay, by which the job knows what it has published before."""

import json
from hashlib import sha256

from forebay.api.v1alpha1.compaction import Compaction

ONCE_PREFIX = "once:"
"""A replay whose ID starts with this is complete for good once it has succeeded."""


def lasting_run_id(compaction: Compaction) -> str:
    """Return an ID that depends only on the Compaction's name, its messages and their destination."""
    metadata, replay = compaction.metadata, compaction.spec.replay
    assert replay is not None  # noqa: S101 guaranteed by validation
    identity = [
        [metadata.namespace, compaction.target_namespace, compaction.spec.target_ref.name],
        [replay.input, sorted(replay.queues), replay.from_time, replay.until_time, replay.where],
        [replay.address, replay.to_exchange, replay.to_queue],
    ]
    return f"{ONCE_PREFIX}{metadata.name}-{sha256(json.dumps(identity).encode()).hexdigest()[:16]}"
