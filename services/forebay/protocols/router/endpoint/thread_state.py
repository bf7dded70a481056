"""The states of a thread, and what each accepts.

| State     | Entered by                          | Accepts                          | Handler          | Events      |
|-----------|-------------------------------------|----------------------------------|------------------|-------------|
| RUNNING   | registration                        | everything                       | runs             | delivered   |
| MOVING    | the stop of a subscriber's router   | everything                       | runs             | delivered   |
| DRAINING  | a subscriber's request to drain,    | all but jobs and direct messages | runs             | delivered   |
|           | `draining = True`, or               |                                  |                  |             |
|           | the end of MOVING without a name    |                                  |                  |             |
| LEAVING   | the end of MOVING with a name       | all but jobs                     | runs             | delivered   |
| FINISHING | the end of the process's block, or  | replies, copies, local messages  | runs             | delivered   |
|           | `ending = True`                     |                                  |                  |             |
| STOPPED   | `stop`, idleness of all, a timeout  | replies                          | ends its message | kept        |
| ENDED     | the end of the handler              | replies, which it discards       | none             | last report |

A thread can skip states. It never returns to an earlier one, except that `draining = False` undoes `draining = True`.
It can send until it has ENDED, at which point its queued messages are reported to their senders as dropped.

- A subscriber is MOVING while an earlier delivery keeps its stream open; see `forebay.router.gateway.move`. Its request
  to drain ends MOVING. With a name, it is then LEAVING, and still accepts direct messages, because a refusal would drop
  them. They wait for its next subscription.
- All threads of a process are FINISHING at once, and then stop together, so that none works for another that has gone.
  Each first returns the queued messages that other processes still hold. A job or a multicast from its own process
  counts as a local message, but a job goes to a member in another process if there is one. It refuses a local message
  that closes a cycle; see `upstream`. Without a handler, it accepts only replies, and sends local messages only for a
  handler, or for a handler's task while that thread has messages to acknowledge.
"""

from enum import Enum, IntEnum, auto

from forebay.pb.router.v1 import router_pb2 as pb
from forebay.protocols.router import flags


class ThreadState(IntEnum):
    """How far a thread has advanced toward its end."""

    RUNNING = auto()
    MOVING = auto()
    DRAINING = auto()
    LEAVING = auto()
    FINISHING = auto()
    STOPPED = auto()
    ENDED = auto()


# On the path of each message, a global name is cheaper than a member of the class.
RUNNING, MOVING, DRAINING, LEAVING, FINISHING, STOPPED, ENDED = ThreadState


class Arrival(Enum):
    """The kinds of messages that a state can accept."""

    DIRECT = auto()
    """A new message from another process to the thread's name."""
    JOB = auto()
    """A new load-balanced message."""
    BROADCAST = auto()
    LOCAL = auto()
    """A message from a thread of the same process. While that is finishing, this includes its jobs and multicasts."""
    COPY = auto()
    """A retransmission. Its refusal would leave the sender with an unknown outcome."""
    REPLY = auto()


_EVERYTHING = frozenset(Arrival)
ACCEPTED = {
    RUNNING: _EVERYTHING,
    MOVING: _EVERYTHING,
    DRAINING: _EVERYTHING - {Arrival.JOB, Arrival.DIRECT},
    LEAVING: _EVERYTHING - {Arrival.JOB},
    FINISHING: frozenset({Arrival.REPLY, Arrival.COPY, Arrival.LOCAL}),
    STOPPED: frozenset({Arrival.REPLY}),
    ENDED: frozenset({Arrival.REPLY}),
}


def arrival_of(parcel: pb.Parcel) -> Arrival:
    """Return the kind of the messages in a parcel for one thread."""
    if parcel.flags & flags.REPLY:
        return Arrival.REPLY
    if parcel.flags & flags.RETRANSMITTED:
        return Arrival.COPY
    return Arrival.JOB if parcel.group else Arrival.DIRECT
