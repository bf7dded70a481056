"""The table of attached processes, with heartbeats and crash detection."""

from collections.abc import Iterator, Sequence

from forebay.pb.router.v1 import router_pb2 as pb
from forebay.protocols.router.address import check_name
from forebay.protocols.router.errors import BadNameError
from forebay.protocols.router.skal import ALARM_NO_HEARTBEAT, ALARM_PROCESS_CRASHED
from forebay.router.attachment import NO_HEARTBEAT, Attachment
from forebay.router.registry import ThreadRecord
from forebay.router.switch import Switch
from forebay.runtime.errors import FieldViolation, InvalidArgumentError, ResourceExhaustedError

RETRY_SECONDS = 1.0
CHECKS_PER_HEARTBEAT = 4


class ProcessTable:
    """Attaches processes and detects those that have crashed."""

    def __init__(self, switch: Switch) -> None:
        self._switch = switch
        self._attached: set[Attachment] = set()
        self._latest: dict[int, Attachment] = {}
        """The last attachment of each process, by its incarnation."""
        self._ticked = switch.clock.monotonic()
        self._shortest = switch.settings.heartbeat
        """The shortest heartbeat interval of any process."""

    def __iter__(self) -> Iterator[Attachment]:
        return iter(self._attached)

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
            attachment.outlet.adopt(former.outlet)
            self._switch.unknown_recipients.expect(former.threads)
            former.close()
        self._attached.add(attachment)
        self._latest[hello.incarnation] = attachment
        origin = f"{hello.process}@{self._switch.settings.domain}"
        for alarm in (ALARM_PROCESS_CRASHED, ALARM_NO_HEARTBEAT):
            self._switch.alarms.clear_if_raised(alarm, origin)
        return attachment

    def _former(self, hello: pb.Hello, principals: Sequence[str]) -> Attachment | None:
        """Return a previous attachment of the same process that is still considered alive."""
        latest = self._latest.get(hello.incarnation)
        return latest if latest and latest.principals == tuple(principals) and not latest.over else None

    def detach(self, attachment: Attachment) -> None:
        """Remove an attachment whose stream has ended."""
        self._attached.discard(attachment)
        if self._latest.get(attachment.incarnation) is attachment:
            del self._latest[attachment.incarnation]

    def evict(self, entry: ThreadRecord, problem: str | None) -> None:
        """Remove a local thread in favor of one at another router. Without a `problem`, it has only moved there."""
        for attachment in self._attached:
            if attachment.outlet is entry.outlet:
                attachment.evict(entry.name, problem)

    def tick(self) -> None:
        """Send heartbeats and detect silent processes. Call at least as often as the shortest heartbeat interval."""
        now, terms = self._switch.clock.monotonic(), self._switch.settings.heartbeat_terms
        interval = min(self._shortest, terms.interval)
        if now - self._ticked < interval / CHECKS_PER_HEARTBEAT:
            return
        # A stalled event loop could not read either, so that time does not count as silence.
        late = max(0.0, now - self._ticked - interval)
        self._ticked = now
        monitored = [each for each in self._attached if each.monitored]
        self._shortest = min((each.interval for each in monitored), default=terms.interval)
        for attachment in monitored:
            attachment.last_heard += late
            if now - attachment.last_heard > terms.missed * attachment.interval:
                attachment.lost(NO_HEARTBEAT, ALARM_NO_HEARTBEAT)
            else:
                attachment.beat(now, terms)
