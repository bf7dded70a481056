"""The table of attached processes, with heartbeats and crash detection."""

from collections import OrderedDict
from collections.abc import Iterator, Sequence

from forebay.common.errors import FieldViolation, InvalidArgumentError, ResourceExhaustedError
from forebay.pb.router.v1 import router_pb2 as pb
from forebay.protocols.router.address import check_name
from forebay.protocols.router.errors import BadNameError
from forebay.protocols.router.liveness import transfer_seconds
from forebay.protocols.router.skal import ALARM_NO_HEARTBEAT, ALARM_PROCESS_CRASHED
from forebay.router.attachment import NO_HEARTBEAT, Attachment
from forebay.router.output_queue import OutputQueue
from forebay.router.registry import ThreadRecord
from forebay.router.switch import Switch

RETRY_SECONDS = 1.0
CHECKS_PER_HEARTBEAT = 4
CRASH_ALARMS = (ALARM_PROCESS_CRASHED, ALARM_NO_HEARTBEAT)
MAX_REMEMBERED_PROCESSES = 20_000


class ProcessTable:
    """Attaches processes and detects those that have crashed."""

    def __init__(self, switch: Switch) -> None:
        self._switch = switch
        self._attached: dict[OutputQueue, Attachment] = {}
        self._latest: dict[int, Attachment] = {}
        """The most recent connection of each client process, by the unique ID (incarnation) of the process."""
        self._alive_at: OrderedDict[str, float] = OrderedDict()
        """For each client process that connected here, the wall-clock time up to which it counts as alive.

        The key is `process@domain`. If another router reports that the process crashed before this time, the alarm is
        outdated, because the process has reconnected here.
        """
        self._ticked = switch.clock.monotonic()
        self._shortest = switch.settings.heartbeat
        """The shortest heartbeat interval of any process."""

    def __iter__(self) -> Iterator[Attachment]:
        return iter(self._attached.values())

    def __len__(self) -> int:
        return len(self._attached)

    def attach(self, hello: pb.Hello, principals: Sequence[str]) -> Attachment:
        """Attach a process. Raises `InvalidArgumentError` or `ResourceExhaustedError`."""
        try:
            check_name("process", hello.process)
        except BadNameError as error:
            violation = FieldViolation("hello.process", str(error))
            raise InvalidArgumentError(f"hello.process: {error}", violations=[violation]) from error
        if len(self._attached) >= self._switch.settings.max_processes:
            problem = (
                f"{len(self._attached)} processes are attached, the maximum: raise spec.maxProcesses or add a router"
            )
            self._switch.refusals.record("TOO_MANY_PROCESSES", problem, hello.process)
            raise ResourceExhaustedError(problem, reason="TOO_MANY_PROCESSES", retry_after=RETRY_SECONDS)
        if hello.returning:
            self._switch.unknown_recipients.process_returned()
        former = self._former(hello, principals)
        attachment = Attachment(self._switch, hello, principals)
        if former:
            attachment.output_queue.adopt(former.output_queue)
            self._supersede(former)
        self._attached[attachment.output_queue] = attachment
        self._latest[hello.incarnation] = attachment
        self._end_crash_alarms(hello)
        return attachment

    def _supersede(self, attachment: Attachment) -> None:
        """Close the old connection of a client process that has reconnected, which is not a crash."""
        self._switch.unknown_recipients.expect(attachment.threads)
        attachment.close()

    def _end_crash_alarms(self, hello: pb.Hello) -> None:
        """Clear the alarms that report a client process as crashed, because it has now connected.

        The time is also recorded, so that outdated crash alarms that arrive later from other routers can be cleared
        too.
        """
        switch, origin = self._switch, self._origin(hello.process)
        for alarm in CRASH_ALARMS:
            switch.alarms.clear_if_raised(alarm, origin)
        # The router that it has left may notice that only after the missed heartbeats.
        detection = 2 * switch.settings.heartbeat_terms.timeout if hello.returning else 0.0
        self._alive_at[origin] = switch.clock.wall() + detection
        self._alive_at.move_to_end(origin)
        if len(self._alive_at) > MAX_REMEMBERED_PROCESSES:
            self._alive_at.popitem(last=False)

    def _origin(self, process: str) -> str:
        return f"{process}@{self._switch.settings.domain}"

    def has_returned(self, alarm: pb.Alarm, clock_lead_ms: int) -> bool:
        """Return whether the client process that a crash alarm names has since reconnected to this router.

        The alarm, which comes from another router, is then outdated. That router may have noticed the crash only after
        the reconnect. `clock_lead_ms` is how far its clock is ahead of this router's.
        """
        raised_ms = alarm.time.ToMilliseconds() - clock_lead_ms
        alive_at = self._alive_at.get(alarm.origin, 0.0)
        return alarm.name in CRASH_ALARMS and raised_ms < int(alive_at * 1000)

    def _former(self, hello: pb.Hello, principals: Sequence[str]) -> Attachment | None:
        """Return the previous connection of a reconnecting client process, or None.

        That connection must have the same certificate names, and must still count as alive.
        """
        latest = self._latest.get(hello.incarnation)
        return latest if latest and latest.principals == tuple(principals) and not latest.over else None

    def detach(self, attachment: Attachment) -> None:
        """Remove an attachment whose stream has ended."""
        self._attached.pop(attachment.output_queue, None)
        if self._latest.get(attachment.incarnation) is attachment:
            del self._latest[attachment.incarnation]
            if (origin := self._origin(attachment.process)) in self._alive_at:
                self._alive_at[origin] = min(self._alive_at[origin], self._switch.clock.wall())

    def evict(self, entry: ThreadRecord, problem: str | None) -> None:
        """Remove a local Router thread whose name now belongs to a thread at another router.

        `problem` describes the conflict. If it is None, the thread's process has moved to that router, and its
        connection here is closed. If the process is in fact still here, it reconnects.
        """
        if attachment := self._attached.get(entry.output_queue):
            if problem:
                attachment.evict(entry.name, problem)
            else:
                self._supersede(attachment)

    def tick(self) -> None:
        """Send heartbeats and detect silent processes. Call at least as often as the shortest heartbeat interval."""
        now, terms = self._switch.clock.monotonic(), self._switch.settings.heartbeat_terms
        interval = min(self._shortest, terms.interval)
        if now - self._ticked < interval / CHECKS_PER_HEARTBEAT:
            return
        # A stalled event loop could not read either, so that time does not count as silence.
        late = max(0.0, now - self._ticked - interval)
        self._ticked = now
        monitored = [attachment for attachment in self if attachment.monitored]
        self._shortest = min((attachment.interval for attachment in monitored), default=terms.interval)
        for attachment in monitored:
            attachment.last_heard += late
            if postponed := attachment.postponed_bytes():
                attachment.last_heard = now + transfer_seconds(postponed)
            if now - attachment.last_heard > terms.missed * attachment.interval:
                attachment.lost(NO_HEARTBEAT, ALARM_NO_HEARTBEAT)
            else:
                attachment.beat(now, terms)
