"""Memory and disk alarms, which block publishers while a limit is exceeded."""

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import Literal, Protocol

import structlog

from forebay.common.clock import Clock
from forebay.pb.store.v1 import store_pb2 as pb

log = structlog.stdlib.get_logger(__name__)

Kind = Literal["MEMORY", "DISK"]

HYSTERESIS = 0.1
"""Fraction of the limit by which a value must recover before its alarm clears, to prevent flapping."""


@dataclass(frozen=True)
class _ActiveAlarm:
    """An alarm and the time at which it was raised."""

    kind: Kind
    message: str
    wall: float
    monotonic: float


class PressureAlarms:
    """Raises and clears `Alarms` by comparing memory use and free disk space, in bytes, with their limits."""

    def __init__(self, clock: Clock) -> None:
        self._clock = clock
        self._memory = self._memory_limit = 0
        self._disk_free = self._disk_limit = 0
        self._sampled = False
        self._process_problem = ""
        self._raised: dict[Kind, _ActiveAlarm] = {}

    @property
    def blocked(self) -> str:
        """The reason why publishers are blocked; empty if they are not."""
        return "; ".join(f"{alarm.kind}: {alarm.message}" for alarm in self._raised.values())

    def raised(self) -> Sequence[pb.Alarm]:
        """Return the active alarms."""
        return [self._to_proto(alarm) for alarm in self._raised.values()]

    def _to_proto(self, alarm: _ActiveAlarm) -> pb.Alarm:
        proto = pb.Alarm(kind=alarm.kind, message=alarm.message)
        proto.since.FromMilliseconds(int(alarm.wall * 1000))
        proto.age.FromMilliseconds(int((self._clock.monotonic() - alarm.monotonic) * 1000))
        return proto

    def set_limits(self, memory: int, disk_free: int) -> None:
        """Set the maximum message memory and the minimum free disk space, in bytes."""
        self._memory_limit, self._disk_limit = memory, disk_free
        if self._sampled:
            self._evaluate()

    def check(self, memory: int, disk_free: int) -> None:
        """Evaluate the current message memory and free disk space, in bytes."""
        self._memory, self._disk_free, self._sampled = memory, disk_free, True
        self._evaluate()

    def check_process(self, problem: str) -> None:
        """Raise the memory alarm because the process uses too much memory, as the text `problem` describes.

        An empty `problem` means that the process's memory use is no longer a reason for the alarm.
        """
        if problem != self._process_problem:
            self._process_problem = problem
            if self._sampled:
                self._evaluate()

    def _evaluate(self) -> None:
        margin = HYSTERESIS if "MEMORY" in self._raised else 0.0
        above = self._memory > self._memory_limit * (1 - margin)
        self._set("MEMORY", above or bool(self._process_problem), self._memory_message)
        margin = HYSTERESIS if "DISK" in self._raised else 0.0
        self._set("DISK", self._disk_free < self._disk_limit * (1 + margin), self._disk_message)

    def _set(self, kind: Kind, on: bool, message: Callable[[], str]) -> None:
        known = self._raised.get(kind)
        if on and known is None:
            clock = self._clock
            self._raised[kind] = alarm = _ActiveAlarm(kind, message(), clock.wall(), clock.monotonic())
            log.warning("alarm raised; publishers are blocked", kind=kind, problem=alarm.message)
        elif known and not on:
            del self._raised[kind]
            log.info("alarm cleared", kind=kind, seconds=round(self._clock.monotonic() - known.monotonic, 3))

    def _memory_message(self) -> str:
        return self._process_problem or (
            f"messages use {self._memory} bytes of memory, above the limit of {self._memory_limit}: consume them, or "
            "raise spec.memory.limit of the Store"
        )

    def _disk_message(self) -> str:
        return (
            f"free disk space fell to {self._disk_free} bytes, below the limit of {self._disk_limit}: "
            "consume messages, expand the volume, or lower spec.storage.freeLimit of the Store"
        )


class Alarms(Protocol):
    """The interface of the memory and disk alarms, which block a Store's publishers.

    An implementation measures nothing by itself, so `blocked` changes only when one of its methods is called.
    """

    @property
    def blocked(self) -> str:
        """The reason why publishers are blocked; empty if they are not."""
        ...

    def check(self, memory: int, disk_free: int) -> None:
        """Evaluate the current message memory and free disk space, in bytes."""
        ...

    def check_process(self, problem: str) -> None:
        """Raise the memory alarm because the process uses too much memory, as the text `problem` describes.

        An empty `problem` means that the process's memory use is no longer a reason for the alarm.
        """
        ...

    def raised(self) -> Sequence[pb.Alarm]:
        """Return the active alarms."""
        ...

    def set_limits(self, memory: int, disk_free: int) -> None:
        """Set the maximum message memory and the minimum free disk space, in bytes."""
        ...


class NullAlarms:
    """`Alarms` that are never raised."""

    def __init__(self) -> None:
        self.blocked = ""

    def check(self, memory: int, disk_free: int) -> None:
        """Do nothing."""

    def check_process(self, problem: str) -> None:
        """Do nothing."""

    def raised(self) -> Sequence[pb.Alarm]:
        """Return no alarms."""
        return ()

    def set_limits(self, memory: int, disk_free: int) -> None:
        """Do nothing."""
