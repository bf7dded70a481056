"""The lifecycle states of a Router thread, and what each state accepts.

- RUNNING: The thread is registered, and accepts all messages.
- MOVING: The thread serves a `Subscribe` stream, and its router is shutting down. The stream stays open because an
  earlier delivery is unacknowledged; see `forebay.router.gateway.move`. The thread still accepts all messages. The
  subscriber can end this state early by asking to drain its stream.
- DRAINING: The thread refuses new load-balanced messages, and new messages that other processes address to its name.
  It still accepts replies. It enters this state when its subscriber asks to drain, when `draining` is set to True, or
  after MOVING if the subscriber has no name of its own.
- LEAVING: This follows MOVING if the subscriber has a name of its own. The thread refuses load-balanced messages. It
  accepts messages addressed to its name, because a refusal would drop them. They wait for the next subscription.
- FINISHING: The program has left the process's `async with` block, or `ending` was set to True. The thread accepts only
  replies, retransmissions and messages from its own process.
- STOPPED: `stop` was called, or the shutdown has timed out, or all threads of the process have become idle during the
  shutdown. The handler finishes its current message. The thread accepts only replies, and keeps its events for later.
- ENDED: The handler has ended. Replies are discarded, and the remaining events are reported one last time. Queued
  messages, except multicasts, are reported to their senders as dropped.

A thread without a handler accepts only replies, in every state.

Before STOPPED, the handler runs and events are delivered. A thread can send in every state before ENDED. It can skip
states, but never returns to an earlier one, except that `draining = False` undoes `draining = True`.

When a process shuts down, all its threads enter FINISHING at once and later stop together, so that no thread produces
work for a thread that has already stopped. These rules apply in FINISHING:

- A thread first hands back the queued messages that their senders in other processes are still keeping.
- Load-balanced messages and multicasts from the thread's own process are still accepted. However, a load-balanced
  message goes to a group member in another process if there is one.
- A thread refuses a message that it has caused itself, which breaks message loops; see `upstream`.
- A thread without a handler may send to its own process only when it is used by another thread's handler, or by a task
  of that handler while that other thread has messages to acknowledge.
"""

from enum import Enum, IntEnum, auto

from forebay.pb.router.v1 import router_pb2 as pb
from forebay.protocols.router import flags


class ThreadState(IntEnum):
    """The lifecycle states of a Router thread, in order from running to ended."""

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
    """The categories of incoming messages. Each lifecycle state of an endpoint accepts a set of them."""

    DIRECT = auto()
    """A message that another process has addressed to this Router thread by name.

    Replies and retransmissions do not count.
    """
    JOB = auto()
    """A message to a group that load balancing has assigned to this member. Retransmissions do not count."""
    BROADCAST = auto()
    LOCAL = auto()
    """A message from an endpoint of the same process, which may be the recipient itself.

    During a shutdown, this also covers the load-balanced messages and multicasts that the process sends to itself.
    """
    COPY = auto()
    """A retransmitted message.

    An endpoint that is shutting down accepts it for as long as it still handles messages. A refusal would not tell the
    sender whether the original transmission was handled.
    """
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
    """Classify a received batch of messages as replies, retransmissions, load-balanced or directly addressed."""
    if parcel.flags & flags.REPLY:
        return Arrival.REPLY
    if parcel.flags & flags.RETRANSMITTED:
        return Arrival.COPY
    return Arrival.JOB if parcel.group else Arrival.DIRECT
