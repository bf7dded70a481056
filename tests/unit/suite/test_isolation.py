"""The tests reach only loopback, unless they say that they need more. These tests send no packets."""

import ctypes
import os
import subprocess
import sys
from itertools import count, takewhile

import pytest

from support.common.environment import TESTS
from support.common.prerequisites import missing

pytestmark = pytest.mark.slow

PRINTS_ITS_NETWORK = """
import socket, subprocess

def test():
    with socket.create_server(("127.0.0.1", 0)) as server:
        socket.create_connection(server.getsockname()).close()
    print("routes:", subprocess.check_output(["ip", "route"], text=True).split()[:1])
"""
# The user gets the rights over its own files back from a user namespace, unless the plugin drops them.
KEEPS_THE_PERMISSIONS = """
import os, pytest

def test_permissions(tmp_path):
    assert os.geteuid() == 1000
    tmp_path.chmod(0o500)
    with pytest.raises(PermissionError):
        (tmp_path / "file").touch()
"""
UPLINK = "ip link set lo up; ip link add uplink type bridge; ip link set uplink up; ip route add default dev uplink"
AS_USER = "unshare", "--map-user=1000", "--map-group=1000"
WITHOUT_NAMESPACES = "setpriv", "--bounding-set=-sys_admin", "--inh-caps=-sys_admin"


@pytest.fixture
def run(tmp_path):
    """Return a function that runs a suite in a namespace whose default route leads to an empty bridge."""
    if os.geteuid() != 0:
        missing("needs root, for a network namespace")

    def run(directory, source, *options, prefix=()):
        (tmp_path / "pytest.ini").write_text(f"[pytest]\npythonpath = '{TESTS}'\n")
        (tmp_path / directory).mkdir(parents=True)
        (tmp_path / directory / "test_it.py").write_text(source)
        plugins = "-p", "xdist", "-p", "support.suite.isolation", "--disable-plugin-autoload"
        tests = sys.executable, "-m", "pytest", "-rP", "--basetemp=temporary", *plugins, *options, directory
        command = "unshare", "--net", "sh", "-ec", f'{UPLINK}; exec "$@"', "sh", *prefix, *tests
        environment = {"PATH": os.environ["PATH"]}
        return subprocess.check_output(command, cwd=tmp_path, env=environment, text=True)

    return run


def test_workers_and_their_children_have_no_route(run):
    output = run("tests/integration", PRINTS_ITS_NETWORK, "--numprocesses=1")
    assert "network: loopback only" in output
    assert "routes: []" in output


def test_ordinary_user_is_isolated_and_gains_no_rights(run):
    output = run("tests/unit", PRINTS_ITS_NETWORK + KEEPS_THE_PERMISSIONS, prefix=AS_USER)
    assert "routes: []" in output
    assert "2 passed" in output


def test_tests_run_where_no_namespace_is_allowed(run):
    output = run("tests/unit", PRINTS_ITS_NETWORK, prefix=WITHOUT_NAMESPACES)
    assert "network: not isolated (" in output
    assert "routes: ['default']" in output


def test_directory_that_needs_the_network_keeps_it_and_says_so(run):
    output = run("tests/package", PRINTS_ITS_NETWORK)
    assert "network: not isolated (tests/package needs a package index)" in output
    assert "routes: ['default']" in output


def test_changing_a_variable_leaves_the_array_that_a_native_thread_may_be_reading(monkeypatch):
    libc = ctypes.CDLL(None)
    libc.getenv.restype = ctypes.c_char_p
    monkeypatch.setenv("FOREBAY_EXAMPLE", "value")
    array = ctypes.cast(ctypes.c_void_p.in_dll(libc, "environ").value, ctypes.POINTER(ctypes.c_char_p))
    assert libc.getenv(b"FOREBAY_EXAMPLE") == b"value"
    monkeypatch.delenv("FOREBAY_EXAMPLE")
    assert libc.getenv(b"FOREBAY_EXAMPLE") is None
    assert b"FOREBAY_EXAMPLE=value" in takewhile(bool, (array[index] for index in count()))
