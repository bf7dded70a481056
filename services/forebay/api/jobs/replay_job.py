"""Derives a stable ID for a Compaction's replay job, so that a rerun knows what it has already published."""

import json
from hashlib import sha256

from forebay.api.v1alpha1.compaction import Compaction

ONCE_PREFIX = "once:"
"""The prefix of a replay's run ID which tells the job not to repeat that replay after it has succeeded."""


def lasting_run_id(compaction: Compaction) -> str:
    """Return a replay's run ID, which stays the same for as long as the replay would do the same work.

    It depends only on the Compaction's name, namespace and target, the options that select the messages, and their
    destination.
    """
    metadata, replay = compaction.metadata, compaction.spec.replay
    assert replay is not None  # noqa: S101 guaranteed by validation
    identity = [
        [metadata.namespace, compaction.target_namespace, compaction.spec.target_ref.name],
        [replay.input, sorted(replay.queues), replay.from_time, replay.until_time, replay.where],
        [replay.address, replay.to_exchange, replay.to_queue],
    ]
    return f"{ONCE_PREFIX}{metadata.name}-{sha256(json.dumps(identity).encode()).hexdigest()[:16]}"
