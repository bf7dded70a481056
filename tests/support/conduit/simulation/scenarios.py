"""The situations that the seeds take in turn. Each says which machines are likely, and which faults meet.

Independent faults seldom coincide, but a confirmation is at risk only during the round trip that it takes.
"""

from dataclasses import dataclass
from enum import Enum, auto
from typing import NamedTuple

from support.conduit.simulation.model import FaultKind as F
from support.conduit.simulation.model import Kind

LEASE = 5
"""Seconds after which a silent peer is suspended."""
SMALL_WINDOW = 8
LARGE_QUEUE = 16_384
OUTAGES = F.REDIS_OUTAGE, F.POWER_FAILURE


class Role(Enum):
    PUBLISHERS = auto()
    PUBLISHING_NODES = auto()
    SUBSCRIBERS = auto()
    ARCHIVES = auto()
    FIRST_ARCHIVE = auto()
    """One node with a durable subscription, which is not the first publisher's own node if there is another."""
    FIRST_RECEIVER = auto()
    """A peer with a subscription, which is not the first publisher's own node if there is another."""
    OWN_SUBSCRIBERS = auto()
    """The subscribers on the first publisher's own node."""
    OTHER_SUBSCRIBERS = auto()
    """The subscribers that are not on the first receiver."""


class Step(NamedTuple):
    """Gives each machine of a role one of the faults that it can have. None among them stands for no fault."""

    role: Role
    kinds: tuple[F | None, ...]
    start: tuple[float, float]
    """The earliest and the latest start, relative to the other steps."""
    seconds: tuple[float, ...]


@dataclass(frozen=True)
class Scenario:
    """A plan picks one value from each tuple but `steps` and `rounds`."""

    name: str
    steps: tuple[Step, ...] = ()
    rounds: tuple[float, ...] = (0,)
    """The times at which the steps begin. A later round meets the state that the earlier ones have left."""
    random_faults: tuple[int, ...] = (0, 0, 1)
    nodes: tuple[int, ...] = (1, 2, 2)
    has_archive: tuple[bool, ...] = (False,)
    publishers: tuple[Kind, ...] = (Kind.CLIENT,) * 4 + (Kind.DEVICE,) * 3 + (Kind.SHOVEL,)
    subscribers: tuple[Kind, ...] = (Kind.CLIENT, Kind.DEVICE)
    subscriber_counts: tuple[int, ...] = (1, 1, 1, 2)
    """With many subscribers, one of them would always have a sample, and hide a false confirmation."""
    has_twin: tuple[bool, ...] = (False,) * 6 + (True,)
    has_own_subscription: tuple[bool, ...] = (False, False, False, False, True)
    """Whether there is a subscription on a publisher's own node, in addition to the others."""
    slow: tuple[str, ...] = ("unspecified", "unspecified", "end", "drop", "hold")
    queue_samples: tuple[int, ...] = (4, LARGE_QUEUE, LARGE_QUEUE, LARGE_QUEUE)
    window_samples: tuple[int | None, ...] = (SMALL_WINDOW, None, None, None, None)
    congestions: tuple[str, ...] = ("block", "block", "block", "spill", "spill", "drop")
    """The policy of a publisher with a small window."""
    deadlines: tuple[float, ...] = (0, 0.1, 0.3)
    calls_per_second: tuple[int, ...] = (2, 5, 5)
    samples_per_call: tuple[tuple[int, ...], ...] = ((1,), (2,), (1, 2, 5), (1, 3, 4), (1, 1, 2, 3, 12))
    has_noise: tuple[bool, ...] = (False, False, True)
    sample_bytes: tuple[tuple[int, ...], ...] = ((0,), (0,), (0, 0, 0, 0, 1500, 3000))
    resume_periods: tuple[int, ...] = (2, 2, 6)
    has_multicast: tuple[bool, ...] = (False, False, False, True)


SCENARIOS = (
    Scenario("unrelated faults", random_faults=(1, 2, 3, 4, 5), has_archive=(False, True)),
    Scenario(
        "the only receiver is lost before and after a publisher's reconnects",
        (
            Step(Role.FIRST_RECEIVER, (F.CRASH, F.OUTAGE), (0, 0.5), (8,)),
            Step(Role.PUBLISHERS, (F.BURST,), (0.5, 1), (0.3,)),
            Step(Role.PUBLISHERS, (F.FLAPPING, F.OUTAGE, F.OUTAGE, F.CLOSED), (12, 13), (0.3, 2)),
            Step(Role.FIRST_RECEIVER, (F.CRASH, F.OUTAGE), (17, 18), (8,)),
        ),
        random_faults=(0,),
        has_archive=(False, False, False, False, True),
        publishers=(Kind.CLIENT, Kind.CLIENT, Kind.CLIENT, Kind.DEVICE, Kind.DEVICE),
        subscribers=(Kind.DEVICE,),
        subscriber_counts=(1,),
        has_own_subscription=(False,),
        queue_samples=(LARGE_QUEUE,),
        window_samples=(None,),
        resume_periods=(2,),
    ),
    Scenario(
        "a peer is suspended and resumes, first while the publisher's own node has a full queue, and then without",
        (
            Step(Role.FIRST_RECEIVER, (F.OUTAGE, F.FREEZE), (0, 0.5), (7.5,)),
            Step(Role.SUBSCRIBERS, (F.UNREAD,), (0, 0), (14,)),
            Step(Role.OWN_SUBSCRIBERS, (F.UNREAD,), (-0.2, -0.1), (10,)),
            Step(Role.FIRST_RECEIVER, (F.OUTAGE, F.FREEZE), (18, 18), (7.5,)),
        ),
        random_faults=(0,),
        nodes=(1,),
        has_archive=(False, False, True),
        publishers=(Kind.CLIENT, Kind.CLIENT, Kind.CLIENT, Kind.DEVICE, Kind.DEVICE),
        subscribers=(Kind.DEVICE,),
        subscriber_counts=(1,),
        has_own_subscription=(True,),
        slow=("hold",),
        queue_samples=(4,),
        window_samples=(None,),
        resume_periods=(6,),
        has_multicast=(False,),
    ),
    Scenario(
        "a burst meets a nearly full queue",
        (
            Step(Role.SUBSCRIBERS, (F.UNREAD,), (-1, 0), (1, 3)),
            Step(Role.PUBLISHERS, (F.BURST,), (0, 0.2), (0.02, 0.3, 1)),
            Step(Role.SUBSCRIBERS, (F.UNSUBSCRIBED, F.CHURN, F.STOP, F.STOP, F.CRASH, F.MOVED, None), (0, 1), (0.3, 1)),
        ),
        queue_samples=(4, 16, 48),
    ),
    Scenario(
        "a burst meets a slow Redis",
        (
            Step(Role.ARCHIVES, (F.SLOW_REDIS,), (-0.5, 0), (1, 3)),
            Step(Role.PUBLISHERS, (F.BURST,), (0, 0.5), (0.02, 0.3, 1)),
            Step(Role.ARCHIVES, (*OUTAGES, *OUTAGES, F.CRASH, F.STOP, F.DELETED, None), (0, 1.5), (0.3, 3)),
            Step(Role.ARCHIVES, (F.FLAKY_REDIS, None), (3, 3), (10,)),
        ),
        has_archive=(True,),
        subscriber_counts=(0, 1, 1),
        queue_samples=(LARGE_QUEUE,),
    ),
    Scenario(
        "subscribers move during a reconnect",
        (
            Step(Role.PUBLISHERS, (F.BURST,), (0, 0.2), (0.3, 1)),
            Step(Role.SUBSCRIBERS, (F.MOVED, F.MOVED, F.CHURN), (0, 0.6), (0.3, 1)),
            Step(Role.PUBLISHERS, (F.OUTAGE, F.FLAPPING, F.FLAPPING, F.MOVED), (0.1, 1), (0.02, 0.3, 1)),
            Step(Role.PUBLISHERS, (F.LAG, F.STREAM_LAG, None), (0, 0), (1, 2)),
            Step(Role.PUBLISHING_NODES, (F.CRASH, F.STOP, None, None, None), (0.1, 1), (0.02, 0.3)),
        ),
        nodes=(2,),
        publishers=(Kind.CLIENT,) * 5 + (Kind.SHOVEL,),
        subscribers=(Kind.CLIENT,),
    ),
    Scenario(
        "a node or a connection ends while the results of sent batches are late",
        (
            Step(Role.PUBLISHERS, (F.STREAM_LAG, F.STREAM_LAG, F.LAG), (0, 0), (1.5,)),
            Step(Role.PUBLISHING_NODES, (F.CRASH, F.CRASH, F.STOP, None), (1, 1.5), (0.02, 0.3)),
            Step(Role.PUBLISHERS, (F.OUTAGE, None, None), (1, 1.5), (0.02,)),
        ),
        rounds=(-1, 4, 9),
        random_faults=(0,),
        has_archive=(False, False, True),
        publishers=(Kind.CLIENT,),
        subscribers=(Kind.DEVICE, Kind.DEVICE, Kind.CLIENT),
        queue_samples=(LARGE_QUEUE,),
        window_samples=(None,),
    ),
    Scenario(
        "short attachments reuse their positions while the receiver misses samples",
        (
            Step(Role.PUBLISHERS, (F.OUTAGE,), (0, 0.1), (0.02,)),
            Step(Role.PUBLISHING_NODES, (F.CRASH, None), (0, 0.05), (0.02,)),
            Step(Role.PUBLISHERS, (F.BURST,), (-0.2, 0.1), (0.3, 0.7)),
            Step(Role.PUBLISHERS, (F.LAG, F.STREAM_LAG, None), (0.1, 0.5), (0.5,)),
            Step(Role.FIRST_RECEIVER, (F.DEAF, F.DEAF, None), (0, 0.6), (0.5,)),
            Step(Role.SUBSCRIBERS, (F.MOVED, F.MOVED, F.CHURN, F.UNSUBSCRIBED), (-0.2, 0.5), (0.2,)),
        ),
        rounds=(-3, -2, -1, 0, 1),
        nodes=(2,),
        publishers=(Kind.CLIENT,),
        subscribers=(Kind.CLIENT, Kind.CLIENT, Kind.DEVICE),
        subscriber_counts=(1,),
        queue_samples=(LARGE_QUEUE,),
        window_samples=(None,),
        sample_bytes=((0,),),
        has_multicast=(False,),
    ),
    Scenario(
        "full queues on one node close one after another",
        (
            Step(Role.SUBSCRIBERS, (F.UNREAD, F.UNREAD, None), (-0.2, 0), (1,)),
            Step(Role.PUBLISHERS, (F.BURST, F.BURST, None), (0, 0.2), (0.02,)),
            Step(Role.SUBSCRIBERS, (F.UNSUBSCRIBED, F.UNSUBSCRIBED, F.LEFT, None), (0.3, 0.7), (0.3,)),
        ),
        rounds=(-2, -0.5, 1),
        random_faults=(0,),
        subscribers=(Kind.CLIENT, Kind.CLIENT, Kind.DEVICE),
        nodes=(1, 1, 2),
        subscriber_counts=(1, 1, 1, 2, 3),
        has_twin=(False, True, True),
        slow=("unspecified", "hold", "hold", "end"),
        queue_samples=(4, 16),
        window_samples=(None,),
        sample_bytes=((0,),),
        has_multicast=(False,),
    ),
    Scenario(
        "all subscriptions end within a round trip, each in its own way",
        (
            Step(Role.SUBSCRIBERS, (F.UNREAD, None, None), (-0.5, -0.4), (1.2,)),
            Step(Role.PUBLISHERS, (F.BURST,), (0, 0), (0.5,)),
            Step(Role.PUBLISHERS, (F.LAG, F.STREAM_LAG, None, None), (0, 0.3), (0.5,)),
            Step(Role.SUBSCRIBERS, (F.UNSUBSCRIBED, F.UNSUBSCRIBED, F.CHURN, F.STOP), (0.1, 0.4), (0.8,)),
            Step(Role.ARCHIVES, (F.DELETED,), (0.1, 0.4), (0.8,)),
        ),
        rounds=(-1, 1.5, 4),
        random_faults=(0,),
        nodes=(2,),
        has_archive=(False, False, True),
        subscriber_counts=(1, 2, 2),
        has_twin=(False,),
        has_own_subscription=(False,),
        queue_samples=(16, LARGE_QUEUE),
        window_samples=(None,),
        sample_bytes=((0,), (0, 1500)),
    ),
    Scenario(
        "one receiver closes or leaves while the others lag",
        (
            Step(Role.SUBSCRIBERS, (F.UNREAD, F.UNREAD, F.LOSS), (-0.5, 0), (1, 3)),
            Step(Role.PUBLISHERS, (F.BURST,), (0, 0.2), (1, 2)),
            Step(Role.FIRST_RECEIVER, (F.STOP,), (0, 0.6), (0.02, 1)),
            Step(Role.OTHER_SUBSCRIBERS, (F.UNSUBSCRIBED, F.CHURN, F.STOP), (0, 0.6), (0.3, 1)),
        ),
        subscribers=(Kind.CLIENT, Kind.DEVICE, Kind.DEVICE, Kind.DEVICE),
        subscriber_counts=(1, 2, 2),
        queue_samples=(16, LARGE_QUEUE),
        has_multicast=(False, True),
    ),
    Scenario(
        "a receiver is suspended while the others change",
        (
            Step(Role.FIRST_RECEIVER, (F.OUTAGE, F.OUTAGE, F.FREEZE, F.CRASH), (0, 0), (6, 6, 7, 12)),
            Step(Role.PUBLISHERS, (F.BURST, F.BURST, None), (LEASE - 1, LEASE + 0.5), (0.02, 0.3, 1)),
            Step(Role.OTHER_SUBSCRIBERS, (F.UNSUBSCRIBED, F.CHURN, F.CHURN, F.STOP, None), (3, LEASE + 1), (0.3, 2)),
            Step(Role.PUBLISHERS, (F.OUTAGE, F.MOVED, None, None), (LEASE, LEASE + 1.5), (0.02, 0.3)),
            Step(Role.PUBLISHERS, (F.LAG, F.STREAM_LAG, None), (LEASE, LEASE), (2,)),
            Step(Role.ARCHIVES, (F.SLOW_REDIS,), (LEASE - 1, LEASE), (3,)),
        ),
        has_archive=(False, False, True),
        subscribers=(Kind.CLIENT, Kind.DEVICE, Kind.DEVICE),
        subscriber_counts=(1, 2, 2, 3),
        queue_samples=(16, LARGE_QUEUE, LARGE_QUEUE),
        window_samples=(None,),
        has_multicast=(False, True),
    ),
    Scenario(
        "a gateway falls silent while the others take only some samples",
        (
            Step(Role.FIRST_ARCHIVE, (F.OUTAGE, F.OUTAGE, F.DEAF, F.FREEZE), (0, 0.2), (7, 7, 12)),
            Step(Role.SUBSCRIBERS, (F.UNREAD, F.UNREAD, None), (0, 1), (3,)),
            Step(Role.PUBLISHERS, (F.BURST,), (0, 1), (0.3, 1)),
            Step(Role.SUBSCRIBERS, (F.UNSUBSCRIBED, F.CHURN, None), (2, 3), (0.3, 9)),
            Step(Role.ARCHIVES, (F.DELETED, None, None), (0.3, 1.5), (1, 9)),
        ),
        random_faults=(0,),
        nodes=(2,),
        has_archive=(True,),
        publishers=(Kind.CLIENT, Kind.CLIENT, Kind.DEVICE),
        subscribers=(Kind.DEVICE, Kind.DEVICE, Kind.CLIENT),
        queue_samples=(16, 48),
        window_samples=(None,),
        sample_bytes=((0,),),
        resume_periods=(6,),
    ),
    Scenario(
        "one receiver is silent while another leaves in the middle of a batch",
        (
            Step(Role.FIRST_RECEIVER, (F.OUTAGE, F.OUTAGE, F.CRASH), (0, 0), (7, 12)),
            Step(Role.OTHER_SUBSCRIBERS, (F.UNREAD,), (0, 0.3), (3,)),
            Step(Role.PUBLISHERS, (F.BURST,), (0.3, 0.5), (0.3, 1)),
            Step(Role.OTHER_SUBSCRIBERS, (F.UNSUBSCRIBED, F.UNSUBSCRIBED, F.STOP), (1.5, 2.5), (1, 9, 9)),
        ),
        random_faults=(0,),
        nodes=(1,),
        publishers=(Kind.CLIENT,),
        subscribers=(Kind.DEVICE,),
        subscriber_counts=(2,),
        queue_samples=(4, 16),
        window_samples=(None,),
        sample_bytes=((0,),),
    ),
    Scenario(
        "the window of a suspended receiver fills up",
        (
            Step(Role.FIRST_RECEIVER, (F.OUTAGE,), (0, 0), (3, 7, 9)),
            Step(Role.PUBLISHERS, (F.BURST, None), (-0.5, LEASE + 1), (0.3,)),
            Step(Role.OTHER_SUBSCRIBERS, (F.UNSUBSCRIBED, F.CHURN), (LEASE - 2, LEASE + 1), (1, 2)),
        ),
        has_archive=(False, True),
        subscriber_counts=(1, 2, 2),
        queue_samples=(LARGE_QUEUE,),
        window_samples=(SMALL_WINDOW, 4 * SMALL_WINDOW),
        resume_periods=(6,),
    ),
    Scenario(
        "writes of two publishers wait for a full window until they expire or the session ends",
        (
            Step(Role.FIRST_RECEIVER, (F.OUTAGE, F.CRASH), (0, 0), (1, 8, 8)),
            Step(Role.PUBLISHERS, (F.BURST, None, None), (-0.5, 1), (0.3,)),
        ),
        rounds=(0, 12),
        random_faults=(0,),
        nodes=(1,),
        subscribers=(Kind.DEVICE,),
        subscriber_counts=(1,),
        has_own_subscription=(False, True),
        queue_samples=(LARGE_QUEUE,),
        window_samples=(SMALL_WINDOW,),
        congestions=("block",),
        deadlines=(0, 0.3),
        has_noise=(True,),
        sample_bytes=((0,),),
        resume_periods=(2,),
    ),
    Scenario(
        "several receivers fall silent at different times",
        (
            Step(Role.OTHER_SUBSCRIBERS, (F.OUTAGE, F.OUTAGE, F.STOP), (-0.5, 1.5), (7, 9)),
            Step(Role.PUBLISHERS, (F.BURST,), (0, 1), (1,)),
            Step(Role.FIRST_RECEIVER, (F.OUTAGE, F.OUTAGE, F.CHURN, F.STOP), (0, 1.5), (1, 7, 7)),
        ),
        publishers=(Kind.CLIENT,),
        subscribers=(Kind.DEVICE,),
        subscriber_counts=(2, 2, 3),
        queue_samples=(16, LARGE_QUEUE),
        window_samples=(None, None, SMALL_WINDOW),
        resume_periods=(6,),
        has_multicast=(False, True, True),
    ),
    Scenario(
        "a receiver leaves or joins in the middle of a large sample",
        (
            Step(Role.PUBLISHERS, (F.BURST,), (0, 0), (0.3,)),
            Step(Role.OTHER_SUBSCRIBERS, (F.UNREAD, F.UNREAD, F.STOP), (-0.5, 0.3), (1, 9)),
            Step(Role.FIRST_RECEIVER, (F.LIMITED, None), (0, 0), (4,)),
            Step(Role.FIRST_RECEIVER, (F.STOP,), (0.1, 0.5), (0.3, 1)),
            Step(Role.FIRST_RECEIVER, (F.OUTAGE, None), (1.5, 2.5), (7,)),
        ),
        nodes=(1,),
        publishers=(Kind.CLIENT,),
        subscribers=(Kind.DEVICE,),
        subscriber_counts=(2,),
        queue_samples=(4, 16),
        window_samples=(SMALL_WINDOW,),
        deadlines=(0,),
        sample_bytes=((0, 0, 3000), (0, 6000)),
        resume_periods=(6,),
        has_multicast=(False, True),
    ),
    Scenario(
        "a receiver falls silent while it waits for the end of a large sample to join the group",
        (
            Step(Role.OTHER_SUBSCRIBERS, (F.UNREAD,), (-3, -3), (14,)),
            Step(Role.FIRST_RECEIVER, (F.STOP,), (2, 3), (0.02,)),
            Step(Role.FIRST_RECEIVER, (F.OUTAGE,), (4.5, 5), (7,)),
            Step(Role.OTHER_SUBSCRIBERS, (F.OUTAGE,), (5.5, 6), (7,)),
        ),
        random_faults=(0,),
        nodes=(1,),
        publishers=(Kind.CLIENT,),
        subscribers=(Kind.DEVICE,),
        subscriber_counts=(2,),
        queue_samples=(4,),
        window_samples=(SMALL_WINDOW,),
        congestions=("block",),
        deadlines=(0,),
        calls_per_second=(2,),
        samples_per_call=((1,),),
        has_noise=(False,),
        sample_bytes=((8000,),),
        resume_periods=(6,),
        has_multicast=(True,),
    ),
    Scenario(
        "subscribers come and go while spilled batches leave their queue",
        (
            Step(Role.SUBSCRIBERS, (F.UNREAD, F.UNREAD, None), (-0.3, 0), (0.7,)),
            Step(Role.PUBLISHERS, (F.BURST,), (0, 0.1), (0.02, 0.3)),
            Step(Role.SUBSCRIBERS, (F.CHURN, F.CHURN, F.UNSUBSCRIBED), (0.1, 0.8), (0.3, 1)),
            Step(Role.ARCHIVES, (F.DELETED, F.SLOW_REDIS), (0, 0.8), (0.5,)),
        ),
        rounds=(-1, 2),
        has_archive=(False, False, True),
        publishers=(Kind.CLIENT, Kind.DEVICE),
        subscriber_counts=(1, 1, 2),
        queue_samples=(16, LARGE_QUEUE),
        window_samples=(SMALL_WINDOW, 4 * SMALL_WINDOW),
        congestions=("spill",),
        sample_bytes=((0,),),
    ),
    Scenario(
        "a durable subscription is deleted and created again, beside a plain one or alone",
        (
            Step(Role.PUBLISHERS, (F.BURST,), (0, 0), (1,)),
            Step(Role.ARCHIVES, (F.DELETED,), (0.2, 0.6), (0.02, 0.3, 1)),
            Step(Role.ARCHIVES, (F.LOSS, None), (0, 0), (1.5,)),
        ),
        rounds=(-1, 2, 5),
        nodes=(2,),
        has_archive=(True,),
        publishers=(Kind.CLIENT, Kind.DEVICE),
        subscriber_counts=(0, 1),
        queue_samples=(LARGE_QUEUE,),
        window_samples=(None,),
    ),
    Scenario(
        "a publisher gives up while its calls wait",
        (
            Step(Role.SUBSCRIBERS, (F.UNREAD, F.UNREAD, F.LOSS), (-1, 0), (1, 3)),
            Step(Role.PUBLISHERS, (F.BURST,), (0, 0), (0.3,)),
            Step(Role.PUBLISHERS, (F.CANCELLED, F.CLOSED, F.STOP), (0.15, 0.4), (0.02,)),
        ),
        publishers=(Kind.CLIENT, Kind.DEVICE),
        queue_samples=(4, 16, LARGE_QUEUE),
    ),
    Scenario(
        "Redis fails while a node's own publishers wait for its disk",
        (
            Step(Role.ARCHIVES, (F.SLOW_REDIS, F.SLOW_REDIS, None), (-0.5, 0), (0.6, 1.5, 4)),
            Step(Role.PUBLISHERS, (F.BURST,), (1, 1.5), (1, 2, 2)),
            Step(Role.ARCHIVES, (*OUTAGES, F.DELETED, None, None), (0, 1.5), (0.02, 0.6)),
            Step(Role.ARCHIVES, (*OUTAGES, F.POWER_FAILURE, F.POWER_FAILURE, F.STOP), (2.2, 3), (0.02, 0.6)),
            Step(Role.ARCHIVES, (F.FLAKY_REDIS, None), (4, 4), (3,)),
        ),
        rounds=(-1, 5, 11),
        nodes=(1, 1, 2),
        has_archive=(True,),
        subscriber_counts=(0, 0, 1, 2),
        queue_samples=(LARGE_QUEUE,),
        window_samples=(None,),
        sample_bytes=((0,),),
    ),
)
