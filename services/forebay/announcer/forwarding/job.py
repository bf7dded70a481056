"""A forwarding job: one client's announce, addressed to one forwarder."""

from typing import NamedTuple

from forebay.announcer.announce import Announce

PendingKey = tuple[bytes, str, bytes]
"""Info hash, forwarder name and peer id. There is at most one pending job per key."""
ScheduleKey = tuple[bytes, str]
"""Key of a job in the retry schedule: the info hash and the upstream tracker's name.

It omits the client, because one retry per torrent and tracker is enough.
"""


class Job(NamedTuple):
    """A forwarding job: one client's announce, to be sent to one upstream tracker. Times are monotonic seconds."""

    announce: Announce
    """The client's announce to forward. A retry resends it, unless the client has sent a newer event meanwhile."""
    forwarder: str
    """Name of the forwarder."""
    created: float
    scheduled: float | None = None
    """Earliest time to run; None means immediately."""
    attempt: int = 1
    """Attempt number, not counting retries that the tracker requested with `retry in`."""

    def restarted(self) -> Job:
        """Return a copy of the job with its attempt count and retry delay reset.

        They no longer apply once the upstream tracker's settings have changed.
        """
        return Job(self.announce, self.forwarder, self.created)

    @property
    def pending_key(self) -> PendingKey:
        """The job's key while it is queued, scheduled or in flight."""
        return self.announce.info_hash, self.forwarder, self.announce.peer_id

    @property
    def schedule_key(self) -> ScheduleKey:
        """The job's key in the retry schedule."""
        return self.announce.info_hash, self.forwarder
