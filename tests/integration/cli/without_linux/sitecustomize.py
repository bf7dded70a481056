"""Hides what only Linux has from a Python process that has this directory in its PYTHONPATH."""

import ctypes
import os
import socket
import sys
import sysconfig
import urllib.request  # noqa: F401 these choose their implementation by the platform when they are imported
import uuid  # noqa: F401

import psutil  # noqa: F401

HIDDEN_PATHS = "/proc/self", "/proc/sys", "/sys/"
HIDDEN_FUNCTIONS = {"recvmmsg", "sendmmsg", "syncfs", "mallopt", "malloc_trim", "prctl"}
HIDDEN_NAMES = {
    os: "fdatasync posix_fadvise posix_fallocate copy_file_range RWF_NOWAIT O_DIRECT O_NOATIME O_PATH "
    "pidfd_open memfd_create eventfd splice pipe2 getxattr setxattr listxattr",
    socket: "MSG_MORE TCP_KEEPIDLE TCP_USER_TIMEOUT TCP_QUICKACK TCP_CORK TCP_CONGESTION TCP_INFO TCP_DEFER_ACCEPT "
    "SO_PEERCRED IPV6_RECVPKTINFO SOCK_NONBLOCK SOCK_CLOEXEC",
}


def hide_paths(function):
    def hiding(path, *arguments, **options):
        if str(path).startswith(HIDDEN_PATHS):
            raise FileNotFoundError(2, "No such file or directory", path)
        return function(path, *arguments, **options)

    return hiding


def audit(event, arguments):
    if event in ("open", "os.listdir", "os.scandir") and str(arguments[0]).startswith(HIDDEN_PATHS):
        raise FileNotFoundError(2, "No such file or directory", arguments[0])
    if event == "ctypes.dlsym" and arguments[1] in HIDDEN_FUNCTIONS:
        raise AttributeError(arguments[1])


for module, names in HIDDEN_NAMES.items():
    for name in names.split():
        vars(module).pop(name, None)
os.stat = hide_paths(os.stat)
os.readlink = hide_paths(os.readlink)
sys.addaudithook(audit)
sysconfig.get_config_vars()  # It finds its data by the platform.
sys.platform = "darwin"
assert not hasattr(ctypes.CDLL(None), "recvmmsg")
