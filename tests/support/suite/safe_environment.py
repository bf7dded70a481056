"""Lets tests change environment variables while native threads, such as gRPC's, read them.

Before version 2.41, glibc frees or shifts the array that a concurrent `getenv` is scanning, which crashes the process.
Here, each change goes to a new copy of the array, which is then put in place with a single write.
"""

import ctypes
import os
from collections import deque
from itertools import count, takewhile

_environ = ctypes.POINTER(ctypes.c_char_p).in_dll(ctypes.CDLL(None), "environ")
_pointer = ctypes.c_void_p.from_address(ctypes.addressof(_environ))
_arrays = deque(maxlen=1000)
"""The recent arrays, which a thread may still be scanning."""
_entries = {}
"""Every entry so far, because a caller of `getenv` may keep its result."""


def install():
    os.putenv = _replace
    os.unsetenv = _replace
    os._clearenv = lambda: _publish([])


def _replace(name, value=None):
    prefix = os.fsencode(name) + b"="
    current = takewhile(bool, map(_environ.__getitem__, count()))
    entries = [entry for entry in current if not entry.startswith(prefix)]
    _publish(entries if value is None else [*entries, prefix + os.fsencode(value)])


def _publish(entries):
    array = (ctypes.c_char_p * (len(entries) + 1))(*(_entries.setdefault(entry, entry) for entry in entries))
    _arrays.append(array)
    _pointer.value = ctypes.addressof(array)
