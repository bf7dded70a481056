"""Compares the resident memory of this process with its limit.

Services mainly control their memory by estimating what their data takes. This measurement is the last safeguard in case
those estimates are too low.
"""

import ctypes
import gc
import mmap
import os
import time
from enum import IntEnum
from functools import cache

BASE_BYTES = 64 << 20
"""The least memory that is set aside for the program, which is the interpreter and the libraries.

A process measures its actual size; see `set_program_bytes`.
"""
MAX_PROGRAM_SHARE = 0.75
"""The largest fraction of a limit that is set aside for the program, so that the workload always gets some memory."""
STRETCH = 1.04
"""The factor by which the usable memory may exceed what a program that is larger than `BASE_BYTES` leaves.

The difference comes out of the margin above `CRITICAL`. Large limits thus keep their documented capacities.
"""
HIGH, CRITICAL = 0.7, 0.85
"""Fractions of the usable memory (see `headroom`) at which high and critical pressure begin."""
NEAR = 0.05
"""Margin below the threshold of high memory pressure in which `is_near_pressure` is already true.

It is a fraction of the usable memory.
"""
FRUGAL, FRUGAL_TRIM_BYTES = 0.6, 128 << 10
"""Settings that make the allocator return freed memory to the system sooner when memory use is high.

Once the process uses more than the fraction `FRUGAL` of its usable memory, each thread's heap keeps at most
`FRUGAL_TRIM_BYTES` of freed memory. This is needed because malloc_trim(3) releases only the main thread's freed memory.
The freed memory of other threads could otherwise keep the memory pressure high forever.
"""
TRIM_SECONDS, COLLECT_SECONDS = 0.05, 5.0
"""Minimum intervals between attempts to return free memory to the system, and between garbage collections."""
MAX_REUSED_BYTES = 8 << 20
COPIES, EXPECT_SECONDS = 3, 5.0
"""Settings for the memory that the process reserves for handling its next large message.

The reserve is `COPIES` times the size of the largest recent data item, up to about a third of the usable memory. It
lasts for `EXPECT_SECONDS` seconds after that item.
"""
UNLIMITED_SPARE_BYTES = 256 << 20
"""Bytes of free memory that `ProcessMemory.spare` reports if the process has no memory limit."""

_M_TRIM_THRESHOLD, _M_MMAP_THRESHOLD = -1, -3
_libc = ctypes.CDLL(None)
_program_bytes = 0


class Pressure(IntEnum):
    """How close the process is to its memory limit."""

    NORMAL = 0
    HIGH = 1
    """Memory is short: the service should drop its caches, and accept no new data."""
    CRITICAL = 2
    """Memory is nearly exhausted.

    Besides the measures for `HIGH`, the service should end the streams on which clients may be sending it data.
    """


def set_program_bytes(size: int) -> None:
    """Record the resident memory of this process before its only service has loaded any data, or 0 for unknown."""
    global _program_bytes
    _program_bytes = size


def base_bytes(limit: int) -> int:
    """Return the bytes of a memory limit that are set aside for the program."""
    return max(BASE_BYTES, min(_program_bytes, int(limit * MAX_PROGRAM_SHARE)))


def nominal_headroom(limit: int) -> int:
    """Return the most that `headroom` can be, for the limits that must be the same on every machine."""
    return limit - BASE_BYTES


def headroom(limit: int) -> int:
    """Return the usable bytes of a memory limit: those that the program leaves for its workload."""
    return min(nominal_headroom(limit), int((limit - base_bytes(limit)) * STRETCH))


def resident_bytes() -> int:
    """Return the resident memory of this process, without the file pages that the kernel can reclaim."""
    descriptor = _statm(os.getpid())
    if descriptor is None:
        return _portable_resident_bytes()
    _, resident, shared, *_ = os.pread(descriptor, 200, 0).split()
    return (int(resident) - int(shared)) * mmap.PAGESIZE


@cache
def _statm(pid: int) -> int | None:
    """Return an open descriptor for this process's /proc/self/statm, or None if there is no such file.

    It stays open, so that measuring works when descriptors have run out. A forked process opens its own.
    """
    try:
        return os.open("/proc/self/statm", os.O_RDONLY)
    except FileNotFoundError:
        return None


def _portable_resident_bytes() -> int:
    """Return this process's resident memory according to psutil, or 0 if psutil is missing or fails.

    With 0, no memory pressure can be measured, so the service relies only on its own estimates of its memory use.
    """
    try:
        import psutil
    except ImportError:
        return 0
    try:
        return int(psutil.Process().memory_info().rss)
    except OSError, psutil.Error:
        return 0


class ProcessMemory:
    """Measures this process's resident memory and compares it with a limit.

    A limit is set only while the process runs a single service.
    """

    def __init__(self) -> None:
        self.limit = 0
        """The memory limit in bytes, or 0 for none."""
        self.resident = 0
        """The process's resident memory in bytes, as last measured by `pressure`.

        It is not measured while no memory limit is set.
        """
        self.high = HIGH
        """Fraction of the usable memory (see `headroom`) at which high memory pressure begins."""
        self._trim_at = self._collect_at = self._expected_until = 0.0
        self._expected = 0
        self._is_frugal = False

    def expect(self, size: int) -> None:
        """Record that a data item of `size` bytes is being handled.

        For the next `EXPECT_SECONDS`, memory is reserved in case another item of that size arrives. This does nothing
        if memory is already reserved for a larger item.
        """
        if size >= self._expected:
            self._expected, self._expected_until = size, time.monotonic() + EXPECT_SECONDS

    def set_limit(self, limit: int) -> None:
        """Set the process's memory limit in bytes.

        A new nonzero limit also adjusts how much freed memory the C allocator keeps for reuse; see mallopt(3).
        """
        is_changed = limit != self.limit
        self.limit = limit
        if limit and is_changed:
            self._tune_allocator()

    def _tune_allocator(self) -> None:
        if hasattr(_libc, "mallopt"):
            reused = min(headroom(self.limit) // 64, MAX_REUSED_BYTES)
            _libc.mallopt(_M_MMAP_THRESHOLD, reused)
            _libc.mallopt(_M_TRIM_THRESHOLD, FRUGAL_TRIM_BYTES if self._is_frugal else 2 * reused)

    @property
    def is_near_pressure(self) -> bool:
        """Whether memory use was above or close to the threshold of high memory pressure when it was last measured.

        `NEAR` defines how close.
        """
        return bool(self.limit) and self.resident >= self._threshold(self.high - NEAR)

    def pressure(self) -> Pressure:
        """Measure how close the process is to its memory limit.

        If memory is short, this tries to return freed memory to the operating system, and then measures again. It skips
        that step if the previous attempt was very recent.
        """
        if not self.limit:
            return Pressure.NORMAL
        if self._measure() and (now := time.monotonic()) >= self._trim_at:
            if now >= self._collect_at:
                gc.collect()
                self._collect_at = _next_time(now, COLLECT_SECONDS)
            now = time.monotonic()
            release_free_memory()
            self._trim_at = _next_time(now, TRIM_SECONDS)
            return self._measure()
        return self._level()

    def can_receive(self, size: int) -> bool:
        """Return whether the process has enough memory to receive a message of `size` bytes.

        It is False only under memory pressure, if `COPIES` copies of the message would exceed the limit.
        """
        return not self.pressure() or self.resident + COPIES * size <= self.limit

    def spare(self) -> int:
        """Return how many more bytes of data the process can accept before it comes under memory pressure.

        The result assumes that each byte of data takes `COPIES` bytes of memory, because data is copied while it is
        handled. It is based on the memory use that the last call of `pressure` measured.
        """
        if not self.limit:
            return UNLIMITED_SPARE_BYTES
        if self._level():
            return 0
        return int(self._threshold(self.high) - self.resident) // COPIES

    def make_room(self, size: int) -> None:
        """Prepare for handling `size` bytes of data, by returning freed memory to the operating system if needed.

        That is done if `COPIES` copies of the data would bring the process close to its memory limit.
        """
        if self.limit and resident_bytes() + COPIES * size > self._threshold(CRITICAL):
            release_free_memory()

    def _threshold(self, fraction: float) -> float:
        """Return the resident bytes at which the workload takes a fraction of the usable memory."""
        return base_bytes(self.limit) + headroom(self.limit) * fraction

    def _measure(self) -> Pressure:
        self.resident = resident_bytes()
        is_frugal = self.resident >= self._threshold(FRUGAL)
        if is_frugal != self._is_frugal:
            self._is_frugal = is_frugal
            self._tune_allocator()
        return self._level()

    def _level(self) -> Pressure:
        if time.monotonic() > self._expected_until:
            self._expected = 0
        used, space = self.resident - base_bytes(self.limit), headroom(self.limit)
        # However large the data, an otherwise idle process must be able to take it.
        reserved = min(COPIES * self._expected, space * HIGH / 2)
        return Pressure((used + reserved >= space * self.high) + (used >= space * CRITICAL))


def release_free_memory() -> None:
    """Make the C allocator return freed memory to the operating system."""
    if hasattr(_libc, "malloc_trim"):
        _libc.malloc_trim(0)


def _next_time(started: float, interval: float) -> float:
    """Return the earliest monotonic time at which to repeat a maintenance step that began at `started`.

    The pause is at least `interval`, and at least twenty times as long as the step took.
    """
    now = time.monotonic()
    return now + max(interval, 20 * (now - started))


PROCESS = ProcessMemory()
"""The shared object that measures this process's memory use and compares it with the memory limit."""
