"""The pressure levels of a process's memory."""

import errno
import os
from types import SimpleNamespace

import pytest

from forebay.runtime import memory
from forebay.runtime.memory import BASE_BYTES, Pressure, ProcessMemory, resident_bytes

MIB = 1 << 20


def pressure_at(monkeypatch, used_mib, expected_mib=0):
    monkeypatch.setattr(memory, "resident_bytes", lambda: BASE_BYTES + used_mib * MIB)
    process = ProcessMemory()
    process.limit = BASE_BYTES + 100 * MIB
    process.expect(expected_mib * MIB)
    return process.pressure()


@pytest.mark.parametrize(
    ("used", "expected", "level"),
    [
        (69, 0, Pressure.NORMAL),
        (71, 0, Pressure.HIGH),
        (86, 0, Pressure.CRITICAL),
        (50, 8, Pressure.HIGH),
        (30, 1000, Pressure.NORMAL),
    ],
)
def test_memory_pressure_depends_on_usage_and_expected_allocations(monkeypatch, used, expected, level):
    assert pressure_at(monkeypatch, used, expected) is level


@pytest.mark.parametrize(("program", "resident", "level"), [(120, 218, 0), (120, 220, 1), (120, 241, 2), (300, 300, 2)])
def test_pressure_depends_on_what_the_program_leaves_of_the_limit(monkeypatch, program, resident, level):
    monkeypatch.setattr(memory, "_program_bytes", program * MIB)
    monkeypatch.setattr(memory, "resident_bytes", lambda: resident * MIB)
    process = ProcessMemory()
    process.limit = 256 * MIB
    assert process.pressure() == level


def test_allocator_keeps_little_free_memory_only_while_the_process_is_large(monkeypatch):
    options = {}
    monkeypatch.setattr(memory, "_libc", SimpleNamespace(mallopt=options.__setitem__))
    process = ProcessMemory()
    process.set_limit(BASE_BYTES + 128 * MIB)
    for used_mib, kept in (70, 4 * MIB), (80, memory.FRUGAL_TRIM_BYTES), (70, 4 * MIB):
        monkeypatch.setattr(memory, "resident_bytes", lambda used=used_mib: BASE_BYTES + used * MIB)
        process.pressure()
        assert options[memory._M_TRIM_THRESHOLD] == kept


def test_a_process_without_a_limit_has_no_pressure():
    assert ProcessMemory().pressure() is Pressure.NORMAL


def test_resident_memory_can_be_measured_without_a_free_file_descriptor(monkeypatch):
    def exhausted(*_):
        raise OSError(errno.EMFILE, "Too many open files")

    resident_bytes()
    monkeypatch.setattr(os, "open", exhausted)
    assert resident_bytes() > MIB


@pytest.mark.parametrize(("size_mib", "releases"), [(4, 0), (12, 1)])
def test_free_memory_is_released_for_data_whose_copies_would_come_near_the_limit(monkeypatch, size_mib, releases):
    calls = []
    monkeypatch.setattr(memory, "resident_bytes", lambda: BASE_BYTES + 50 * MIB)
    monkeypatch.setattr(memory, "release_free_memory", lambda: calls.append(None))
    process = ProcessMemory()
    process.limit = BASE_BYTES + 100 * MIB
    process.make_room(size_mib * MIB)
    assert len(calls) == releases
