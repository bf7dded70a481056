import asyncio
import os
import shutil
import signal
from contextlib import nullcontext

import pytest
from redis.asyncio import Redis
from structlog.testing import capture_logs

from forebay.api.v1alpha1 import API_VERSION, Spill
from forebay.cli.errors import InputError, ValkeyError
from forebay.cli.spill.location import embedded_url
from forebay.hosting import embedded_valkey
from forebay.hosting.embedded_valkey import EmbeddedValkey
from forebay.hosting.managed_spills import EmbeddedValkeys
from support.common.eventually import eventually

pytestmark = pytest.mark.slow

LIMITS = {"maxmemory": "100000000", "appendfsync": "everysec"}


@pytest.fixture
async def valkey(tmp_path):
    valkey = EmbeddedValkey(tmp_path, LIMITS)
    yield valkey
    await valkey.stop()


async def setting(socket, name):
    async with Redis(unix_socket_path=str(socket), protocol=2, decode_responses=True) as client:
        return (await client.config_get(name))[name]


def spill(memory):
    return Spill.model_validate(
        {
            "apiVersion": API_VERSION,
            "kind": "Spill",
            "metadata": {"name": "main"},
            "spec": {"managed": {"memory": memory}, "durability": "always"},
        }
    )


async def test_embedded_valkey_uses_aof_without_eviction_or_a_tcp_port(valkey):
    await valkey.wait_ready()
    found = [await setting(valkey.socket, name) for name in ("appendonly", "maxmemory-policy", "maxmemory", "port")]
    assert found == ["yes", "noeviction", "100000000", "0"]


async def test_valkey_socket_is_accessible_only_to_its_owner(valkey):
    await valkey.wait_ready()
    assert valkey.socket.parent.stat().st_mode & 0o777 == 0o700
    assert valkey.socket.stat().st_mode & 0o777 == 0o700


async def test_valkey_startup_failure_reports_the_cause_and_the_log_path(tmp_path):
    valkey = EmbeddedValkey(tmp_path, {"maxmemory": "much"})
    with pytest.raises(ValkeyError, match="exited with status 1: ") as caught:
        await valkey.wait_ready()
    assert "argument must be a memory value" in caught.value.message
    assert str(tmp_path / "log") in caught.value.remedy
    await valkey.stop()


async def test_other_accounts_cannot_read_the_files_of_valkey(tmp_path):
    tmp_path.chmod(0o755)
    valkey = EmbeddedValkey(tmp_path, LIMITS)
    await valkey.wait_ready()
    await valkey.stop()
    assert tmp_path.stat().st_mode & 0o777 == 0o700


async def test_killed_valkey_is_restarted_with_its_data(valkey):
    await valkey.wait_ready()
    async with Redis(unix_socket_path=str(valkey.socket), protocol=2) as client:
        await client.set("key", "value")
        await client.waitaof(1, 0, 5000)
    os.kill(int((valkey.directory / "lock").read_text().split()[0]), signal.SIGKILL)
    await eventually(lambda: not valkey.ready.is_set())
    await eventually(valkey.ready.is_set)
    async with Redis(unix_socket_path=str(valkey.socket), protocol=2) as client:
        assert await client.get("key") == b"value"


async def test_changing_a_managed_spill_updates_the_limits_of_the_same_server(tmp_path):
    valkeys = EmbeddedValkeys(tmp_path)
    try:
        await valkeys.start([spill("100MiB")])
        url = valkeys.url(spill("100MiB"))
        assert await setting(url.removeprefix("unix://"), "appendfsync") == "always"
        assert valkeys.url(spill("200MiB")) == url
        await eventually(lambda: has_memory(url, 200 * 1024**2))
    finally:
        await valkeys.stop()


async def has_memory(url, size):
    return int(await setting(url.removeprefix("unix://"), "maxmemory")) == size


async def test_stopping_valkey_ends_its_process_and_removes_its_socket(tmp_path):
    valkey = EmbeddedValkey(tmp_path, LIMITS)
    await valkey.wait_ready()
    process = int((tmp_path / "lock").read_text().split()[0])
    await valkey.stop()
    assert not valkey.socket.parent.exists()
    with pytest.raises(ProcessLookupError):
        os.kill(process, 0)


def contents(directory):
    return {file.name: file.read_bytes() for file in directory.iterdir()}


@pytest.mark.parametrize("iterations", range(16))
async def test_stop_ends_the_server_at_any_step_of_a_health_probe(valkey, monkeypatch, iterations):
    probing = asyncio.Event()
    ping = Redis.ping

    def noticed_ping(client):
        if valkey.ready.is_set():
            probing.set()
        return ping(client)

    monkeypatch.setattr(Redis, "ping", noticed_ping)
    monkeypatch.setattr(embedded_valkey, "PROBE_SECONDS", 0.02)
    await probing.wait()
    for _ in range(iterations):
        await asyncio.sleep(0)
    stopping = asyncio.ensure_future(valkey.stop())
    await eventually(stopping.done)
    assert not valkey.socket.exists()


async def test_stop_kills_a_server_that_does_not_exit(valkey, monkeypatch):
    monkeypatch.setattr(embedded_valkey, "STOP_SECONDS", 0.1)
    await valkey.wait_ready()
    async with Redis(unix_socket_path=str(valkey.socket), protocol=2) as client:
        pid = (await client.info("server"))["process_id"]
    os.kill(pid, signal.SIGSTOP)
    await valkey.stop()
    with pytest.raises(ProcessLookupError):
        os.kill(pid, signal.SIGKILL)


async def damaged(valkey, pattern, change):
    """Write two keys, stop the server, and change or delete one of its files. Returns all files as they are then."""
    await valkey.wait_ready()
    async with Redis(unix_socket_path=str(valkey.socket), protocol=2) as client:
        await client.set("first", "1")
        await client.set("second", "2")
    await valkey.stop()
    (file,) = valkey.directory.glob(f"appendonlydir/{pattern}")
    if change:
        file.write_bytes(change(file.read_bytes()))
    else:
        file.unlink()
    return contents(file.parent)


DAMAGE = {
    "zeros at the end": ("*.aof", lambda data: data + bytes(4096), 2),
    "cut short": ("*.aof", lambda data: data[:-3], 1),
    "wrong length": ("*.aof", lambda data: data.replace(b"$6\r\nsecond", b"$999\r\nsecond"), 1),
    "unknown command": ("*.aof", lambda data: data.replace(b"SET", b"SXT"), 0),
    "missing file": ("*.aof", None, 0),
    "base cut short": ("*.rdb", lambda data: data[:30], 0),
    "base checksum": ("*.rdb", lambda data: data[:-8] + b"12345678", 0),
    "manifest": ("*.manifest", lambda data: bytes(len(data)), 0),
}


@pytest.mark.parametrize(("pattern", "change", "keys"), DAMAGE.values(), ids=DAMAGE)
async def test_damaged_files_are_repaired_or_set_aside_and_the_original_is_kept(valkey, pattern, change, keys):
    original = await damaged(valkey, pattern, change)
    again = EmbeddedValkey(valkey.directory, LIMITS)
    try:
        with capture_logs() as logs:
            await again.wait_ready()
        async with Redis(unix_socket_path=str(again.socket), protocol=2) as client:
            assert await client.dbsize() == keys
    finally:
        await again.stop()
    (backup,) = valkey.directory.glob("appendonlydir.damaged-*")
    assert contents(backup) == original
    assert any(backup.name in line.get("repair", "") for line in logs)


@pytest.mark.parametrize(
    ("change", "limits"),
    [(lambda data: b"VALKEY999" + data[9:], LIMITS), (bytes, {"maxmemory": "much"})],
    ids=["newer format", "wrong option"],
)
async def test_startup_failure_not_caused_by_corruption_changes_no_file(valkey, change, limits):
    original = await damaged(valkey, "*.rdb", change)
    again = EmbeddedValkey(valkey.directory, limits)
    try:
        with pytest.raises(ValkeyError):
            await again.wait_ready()
    finally:
        await again.stop()
    assert [contents(each) for each in valkey.directory.glob("appendonlydir*")] == [original]


@pytest.mark.parametrize("copy", [shutil.copy, os.link])
async def test_using_a_copied_data_directory_does_not_affect_the_running_valkey(valkey, tmp_path_factory, copy):
    await valkey.wait_ready()
    running = (valkey.directory / "lock").read_text()
    directory = shutil.copytree(valkey.directory, tmp_path_factory.mktemp("copy") / "data", copy_function=copy)
    with pytest.raises(InputError):
        embedded_url(directory)
    other = EmbeddedValkey(directory, LIMITS)
    try:
        with pytest.raises(ValkeyError, match="shares its files") if copy is os.link else nullcontext():
            await other.wait_ready()
    finally:
        await other.stop()
    assert await setting(valkey.socket, "port") == "0"
    assert (valkey.directory / "lock").read_text() == running
