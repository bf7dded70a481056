"""Alarms: too much memory taken by messages, or too little room on the disk. Publishers wait while there is one."""

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import Literal, Protocol

import structlog

from forebay.pb.store.v1 import store_pb2 as pb
from forebay.runtime.clock import Clock

log = structlog.stdlib.get_logger(__name__)

Kind = Literal["MEMORY", "DISK"]

HYSTERESIS = 0.1
"""Part of a limit by which a figure must be better than the limit before its alarm ends, so that none flickers."""


@dataclass(frozen=True)
class _ActiveAlarm:
    """One alarm from its start on."""

    kind: Kind
    message: str
    wall: float
    monotonic: float


class PressureAlarms:
    """`Alarms` of memory and disk. Figures and limits are in octets."""

    def __init__(self, clock: Clock) -> None:
        self.on_change: Callable[[], None] = lambda: None
        """Called after each change of `blocked`."""
        self._clock = clock
        self._memory = self._memory_limit = 0
        self._disk_free = self._disk_limit = 0
        self._sampled = False
        self._raised: dict[Kind, _ActiveAlarm] = {}

    @property
    def blocked(self) -> str:
        """Why publishers have to wait; empty: they need not."""
        return "; ".join(f"{alarm.kind}: {alarm.message}" for alarm in self._raised.values())

    def raised(self) -> Sequence[pb.Alarm]:
        """The alarms of this moment."""
        return [self._to_proto(alarm) for alarm in self._raised.values()]

    def _to_proto(self, alarm: _ActiveAlarm) -> pb.Alarm:
        proto = pb.Alarm(kind=alarm.kind, message=alarm.message)
        proto.since.FromMilliseconds(int(alarm.wall * 1000))
        proto.age.FromMilliseconds(int((self._clock.monotonic() - alarm.monotonic) * 1000))
        return proto

    def set_limits(self, memory: int, disk_free: int) -> None:
        """Octets of messages in memory above which, and octets left on disk below which there is an alarm."""
        self._memory_limit, self._disk_limit = memory, disk_free
        if self._sampled:
            self._evaluate()

    def check(self, memory: int, disk_free: int) -> None:
        """How much messages take of the memory now, and how much the disk has left."""
        self._memory, self._disk_free, self._sampled = memory, disk_free, True
        self._evaluate()

    def _evaluate(self) -> None:
        before = self.blocked
        margin = HYSTERESIS if "MEMORY" in self._raised else 0.0
        self._set("MEMORY", self._memory > self._memory_limit * (1 - margin), self._memory_message)
        margin = HYSTERESIS if "DISK" in self._raised else 0.0
        self._set("DISK", self._disk_free < self._disk_limit * (1 + margin), self._disk_message)
        if self.blocked != before:
            self.on_change()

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
        return (
            f"messages use {self._memory} bytes of memory, above the limit of {self._memory_limit}: consume them, or "
            "raise spec.memory.limit of the Store"
        )

    def _disk_message(self) -> str:
        return (
            f"the disk has {self._disk_free} bytes free, below the limit of {self._disk_limit}: consume messages, "
            "expand the volume, or lower spec.storage.freeLimit of the Store"
        )


class Alarms(Protocol):
    """Watches memory and disk."""

    on_change: Callable[[], None]
    """Called after each change of `blocked`."""

    @property
    def blocked(self) -> str:
        """Why publishers have to wait; empty: they need not."""
        ...

    def check(self, memory: int, disk_free: int) -> None:
        """How much messages take of the memory now, and how much the disk has left, in octets."""
        ...

    def raised(self) -> Sequence[pb.Alarm]:
        """The alarms of this moment."""
        ...

    def set_limits(self, memory: int, disk_free: int) -> None:
        """Octets of messages in memory above which, and octets left on disk below which there is an alarm."""
        ...


class NullAlarms:
    """`Alarms` that never are raised."""

    def __init__(self) -> None:
        self.blocked = ""
        self.on_change: Callable[[], None] = lambda: None

    def check(self, memory: int, disk_free: int) -> None:
        """Nothing comes of it."""

    def raised(self) -> Sequence[pb.Alarm]:
        """None."""
        return ()

    def set_limits(self, memory: int, disk_free: int) -> None:
        """Nothing comes of it."""
