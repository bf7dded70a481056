"""Records in an archive that a run-once replay of its messages has completed, so that it is not run twice.

A Store also deduplicates a repeated replay, but only for as long as it remembers the publisher. The file in the archive
lasts longer.
"""

import json
import logging
from datetime import UTC, datetime
from hashlib import sha256

from forebay.api.jobs.replay_job import ONCE_PREFIX
from forebay.common.errors import ForebayError
from forebay_spark.archive.protected_files import copy_of, write_copy
from forebay_spark.archive.replay_key import REPLAYS
from forebay_spark.runtime.locations import Location
from forebay_spark.storage import Storage

log = logging.getLogger(__name__)


class Receipt:
    """A file that records the completion of one replay. Only a run whose ID starts with `ONCE_PREFIX` has one."""

    def __init__(self, storage: Storage, root: Location, run_id: str) -> None:
        self._storage = storage
        self._root = root
        self._run_id = run_id
        self._is_wanted = run_id.startswith(ONCE_PREFIX)
        self._file = root / REPLAYS / f"{sha256(run_id.encode()).hexdigest()[:32]}.json"

    def exists(self) -> bool:
        """Return whether a replay with this run ID is already recorded as complete. Raises `OSError`."""
        return self._is_wanted and any(map(self._storage.exists, (self._file, copy_of(self._root, self._file))))

    def write(self, rows: int) -> None:
        """Write the file that records the replay as complete, if this replay uses one.

        The archive may be read-only, so a failure is only logged.
        """
        if self._is_wanted:
            fields = {"runId": self._run_id, "completedAt": datetime.now(UTC).isoformat(), "rows": rows}
            data = json.dumps(fields).encode() + b"\n"
            try:
                self._storage.write(self._file, data)
                write_copy(self._storage, self._root, self._file, data)
            except (ForebayError, OSError) as error:
                log.warning(
                    "only the Store deduplicates a repetition, because %s was not written: %s", self._file, error
                )
