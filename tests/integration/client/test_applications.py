"""The clients inside real programs: web servers, a process pool, workers that receive signals, and a test suite."""

import asyncio
import os
import shutil
import signal
import subprocess
import sys
from contextlib import contextmanager, suppress
from pathlib import Path
from urllib.parse import urlsplit
from urllib.request import ProxyHandler, build_opener

import aiohttp
import paho.mqtt.publish
import pika
import pytest

from forebay.client import Store, make_message
from forebay.client.sync import SyncStore
from forebay.testing import StoreStartError, TemporaryStore
from support.common.environment import CHECKOUT
from support.common.eventually import eventually
from support.common.ports import free_port

pytestmark = pytest.mark.slow

PROGRAMS = CHECKOUT / "tests" / "support" / "programs" / "applications"


@pytest.fixture
def python(shared_store, broker, tmp_path):
    """Start Python in the directory of the programs, with gRPC's default settings."""
    environment = {"PATH": os.environ["PATH"], "HOME": str(tmp_path), "STORE": shared_store.address}

    @contextmanager
    def start(*arguments, cwd=PROGRAMS, **variables):
        pipes = dict.fromkeys(("stdin", "stdout", "stderr"), subprocess.PIPE)
        command = [sys.executable, *map(str, arguments)]
        with subprocess.Popen(
            command, cwd=cwd, env=environment | variables, text=True, process_group=0, **pipes
        ) as process:
            try:
                yield process
            finally:
                with suppress(ProcessLookupError):
                    os.killpg(process.pid, signal.SIGKILL)

    return start


def queued(broker, queue="jobs"):
    return [(each.message.body.decode(), each.deliveries) for each in broker.browse(queue)]


async def get(port, path):
    def request():
        with suppress(OSError), build_opener(ProxyHandler({})).open(f"http://127.0.0.1:{port}/{path}") as response:
            return response.read().decode()

    return await eventually(lambda: asyncio.to_thread(request))


def has_handled(process, number):
    """Return whether a signal has been delivered, and all threads are waiting again."""
    status = dict(line.split(":", 1) for line in Path(f"/proc/{process.pid}/status").read_text().splitlines())
    states = set()
    for path in Path(f"/proc/{process.pid}/task").glob("*/stat"):
        with suppress(OSError):  # The thread has ended.
            states.add(path.read_text().rpartition(")")[2].split()[0])
    return not int(status["ShdPnd"], 16) >> (number - 1) & 1 and states == {"S"}


async def test_fastapi_under_uvicorn_publishes_and_runs_a_worker(python, broker):
    port = free_port()
    with python("-m", "uvicorn", "--port", port, "--no-access-log", "fastapi_app:app") as server:
        assert await get(port, "anchor") == '"stored"'
        await eventually(lambda: queued(broker, "failed"))
        server.terminate()
        output, errors = server.communicate()
    assert (output, queued(broker), queued(broker, "failed")) == ("", [], [("anchor", 0)])
    assert "Application shutdown complete" in errors
    assert "Traceback" not in errors


@pytest.mark.parametrize("options", ["--threads 4", "--preload --workers 2"])
async def test_flask_under_gunicorn_publishes(python, broker, options):
    port = free_port()
    with python("-m", "gunicorn", "--bind", f"127.0.0.1:{port}", *options.split(), "flask_app:app"):
        assert await asyncio.gather(*(get(port, number) for number in range(8))) == ["stored"] * 8
    assert sorted(queued(broker)) == [(str(number), 0) for number in range(8)]


@pytest.mark.parametrize("options", ["", "--preload"])
async def test_a_call_under_gevent_is_refused_with_the_remedy(python, options):
    port = free_port()
    with python("-m", "gunicorn", "--bind", f"127.0.0.1:{port}", "-k", "gevent", *options.split(), "flask_app:app"):
        assert "--worker-class gthread" in await get(port, "anchor")


@pytest.mark.parametrize("method", ["fork", "spawn"])
def test_an_error_in_a_process_pool_reaches_the_parent(python, broker, method):
    with python("pool.py", method) as program:
        output, errors = program.communicate()
    assert (output, errors.splitlines()[-1]) == ("", "caught jbos")
    assert len(queued(broker)) == 4


@pytest.mark.parametrize(
    ("kind", "number"),
    [("plain", signal.SIGTERM), ("async", signal.SIGINT), ("blocking", signal.SIGTERM), ("loop", signal.SIGTERM)],
)
async def test_a_signal_lets_a_worker_finish_its_job_and_release_the_rest(python, broker, kind, number):
    broker.publish_many(make_message("jobs", body) for body in "abc")
    with python("worker.py", kind) as worker:
        assert worker.stdout.readline() == "began a\n"
        worker.send_signal(number)
        await eventually(lambda: has_handled(worker, number))
        assert (*worker.communicate("\n"), worker.returncode) == ("", "", 0)
    assert queued(broker) == [("b", 0), ("c", 0)]


@pytest.mark.parametrize("kind", ["plain", "async", "blocking", "to_thread"])
async def test_a_second_signal_ends_a_worker_and_requeues_its_job(python, broker, kind):
    broker.publish("jobs", "a")
    with python("worker.py", kind, REPORT_STOP="1") as worker:
        assert worker.stdout.readline() == "began a\n"
        worker.send_signal(signal.SIGINT)
        # Python merges two signals that arrive before their handler has run.
        assert worker.stdout.readline() == "stopping\n"
        worker.send_signal(signal.SIGINT)
        assert worker.wait(120) == 130
        assert "Traceback" not in worker.stderr.read()
    await eventually(lambda: broker.queue("jobs").status.ready == 1)


def test_a_second_signal_during_a_finalizer_ends_a_worker_without_a_traceback(python, broker):
    broker.publish("jobs", "a")
    with python("worker.py", "finalizer") as worker:
        assert worker.wait(120) == 130
        assert "Traceback" not in worker.stderr.read()


def test_an_async_worker_handles_a_signal_that_another_thread_receives(python, broker):
    broker.publish("jobs", "a")
    with python("worker.py", "signalled_thread", REPORT_STOP="1") as worker:
        assert worker.stdout.readline() == "stopping\n"
        worker.communicate("\n")
    assert queued(broker) == []


async def test_a_repeated_sigterm_lets_a_worker_finish_its_job(python, broker):
    broker.publish("jobs", "a")
    with python("worker.py", "plain") as worker:
        assert worker.stdout.readline() == "began a\n"
        for _ in range(2):
            worker.terminate()
            await eventually(lambda: worker.poll() is not None or has_handled(worker, signal.SIGTERM))
        assert (*worker.communicate("\n"), worker.returncode) == ("", "", 0)
    assert queued(broker) == []


def test_a_handler_can_fork_a_process_and_terminate_it(python, broker):
    broker.publish("jobs", "a")
    with python("worker.py", "forking", GRPC_ENABLE_FORK_SUPPORT="false") as worker:
        assert worker.stdout.readline() == f"{-signal.SIGTERM}\n"


def run_children(python, broker, kind, **variables):
    """Return the exit statuses of the processes that a handler starts, and the worker's log."""
    broker.publish("jobs", "a")
    with python("children.py", kind, **variables) as worker:
        output, errors = worker.communicate(timeout=120)
    assert (worker.returncode, queued(broker)) == (0, []), errors
    return set(map(int, output.split())), errors


def test_a_handlers_child_gets_a_sigterm_that_arrives_during_the_fork(python, broker):
    assert run_children(python, broker, "terminated", GRPC_ENABLE_FORK_SUPPORT="false") == ({-signal.SIGTERM}, "")


def test_forks_with_default_settings_log_one_warning_with_both_remedies(python, broker):
    _, errors = run_children(python, broker, "killed")
    [warning] = [line for line in errors.splitlines() if "has forked" in line]
    assert "spawn method" in warning
    assert "GRPC_ENABLE_FORK_SUPPORT=false" in warning


def test_a_handler_can_spawn_processes_with_default_settings(python, broker):
    assert run_children(python, broker, "spawned") == ({0}, "")


def test_a_handler_can_fork_pools_and_commands_without_fork_support(python, broker):
    assert run_children(python, broker, "forked", GRPC_ENABLE_FORK_SUPPORT="false") == ({0}, "")


def test_a_new_client_in_a_forked_process_is_refused(python):
    with python("forked.py", GRPC_ENABLE_FORK_SUPPORT="false") as program:
        assert program.communicate()[0] == "asyncio refused\nblocking refused\nasyncio refused\n"


def test_the_client_logs_to_standard_error_only(python):
    program = (
        "import sys; from forebay.client.sync import SyncStore;"
        "SyncStore(sys.argv[1], timeout=None).publish('jobs', b'')"
    )
    with python("-c", program, f"127.0.0.1:{free_port()}") as process:
        assert "publishing will be retried" in process.stderr.readline()
        process.kill()
        assert process.stdout.read() == ""


def test_worker_example_tests_pass_with_the_shipped_pytest_fixture(python, tmp_path):
    with python("-m", "pytest", "-q", cwd=shutil.copytree(CHECKOUT / "examples" / "worker", tmp_path / "app")) as run:
        output, _ = run.communicate()
    assert run.returncode == 0, output
    assert "2 passed" in output


async def test_a_temporary_store_can_be_restarted_and_leaves_nothing_behind():
    async with TemporaryStore(["jobs"]) as server, Store.connect(server.address) as store:
        directory, process = server._path(), server._process
        async with await store.resume_publisher("importer") as publisher:
            assert publisher.next_number == 1
            await publisher.send([make_message("jobs", body) for body in "ab"])
        server.stop()
        await asyncio.to_thread(server.start)
        with SyncStore(server.address) as blocking:
            assert (blocking.last_number("importer"), blocking.last_number("other")) == (2, 0)
        await store.publish("jobs", "c")
        assert (await store.resume_publisher("importer")).next_number == 3
    assert not directory.exists()
    assert process.returncode is not None


async def test_a_temporary_store_serves_amqp_mqtt_and_the_management_api():
    with (
        TemporaryStore(spec={"virtualHosts": [{"name": "shop"}]}) as server,
        pika.BlockingConnection(pika.URLParameters(server.amqp_url)) as connection,
    ):
        channel = connection.channel()
        channel.queue_declare("readings")
        channel.queue_bind("readings", "amq.topic", "plant.#")
        mqtt = urlsplit(server.mqtt_url)
        paho.mqtt.publish.single("plant/oven", "180", qos=1, hostname=mqtt.hostname, port=mqtt.port)
        assert channel.basic_get("readings")[2] == b"180"
        async with aiohttp.request("GET", f"{server.management_url}/api/vhosts") as response:
            assert [each["name"] for each in await response.json()] == ["/", "shop"]


def test_a_temporary_store_names_an_invalid_field():
    with pytest.raises(StoreStartError, match="deliveryLimt"), TemporaryStore({"jobs": {"deliveryLimt": 3}}):
        pass
