"""A program without a main guard starts no second receiver when `multiprocessing` imports its main module again."""

import multiprocessing
import runpy
import subprocess
import sys
from uuid import uuid4

import pytest

from forebay.client import Store
from forebay.client.conduit import ConduitNodeSettings, Node
from forebay.client.conduitservice import ConduitClient
from forebay.client.router import Process

pytestmark = pytest.mark.slow
NOWHERE = "unix:/nonexistent"
PROGRAM = """
import asyncio, multiprocessing, os, signal, sys
from concurrent.futures import ProcessPoolExecutor
from forebay.client import Store, run_worker
from forebay.client.sync import SyncStore

address, queue, method = sys.argv[1:]

def double(body):
    return 2 * body

def handle(job):
    with ProcessPoolExecutor(1, multiprocessing.get_context(method)) as pool:
        result = pool.submit(double, job.body).result(60)
    with SyncStore(address) as store:
        print(result.decode(), store.queue(queue).status.consumers)
    stop()
"""
STOP = "stop = lambda: os.kill(os.getpid(), signal.SIGTERM)\n"
RUN = "run_worker(address, queue, handle, concurrency=2)"
UNSAFE_ENDINGS = {
    "cleanup": f"{RUN}\nprint('cleanup')",
    "cleanup on the same line": f"{RUN}; print('cleanup')",
    "argument": f"print({RUN})",
    "loop": f"while True:\n    {RUN}",
    "function": f"def main():\n    {RUN}\n    print('cleanup')\nmain()",
    "background": "SyncStore(address).worker(queue, handle).start()",
    "asyncio": """
async def main():
    async with Store.connect(address) as store:
        await store.worker(queue, handle).run()

asyncio.run(main())
""",
}


@pytest.mark.parametrize("method", ["forkserver", "spawn"])
def test_worker_with_a_process_pool_does_its_job_alone(broker, shared_store, tmp_path, method):
    queue = f"jobs-{uuid4()}"
    broker.declare_queue(queue)
    broker.publish(queue, "ab", exchange="")
    (tmp_path / "worker.py").write_text(PROGRAM + STOP + RUN)
    command = [sys.executable, tmp_path / "worker.py", shared_store.address, queue, method]
    result = subprocess.run(command, capture_output=True, text=True, timeout=90, check=False)
    assert (result.returncode, result.stdout) == (0, "abab 1\n"), result.stderr
    assert "Traceback" not in result.stderr
    assert not broker.queue(queue).status.messages
    broker.delete_queue(queue)


@pytest.mark.quick
@pytest.mark.usefixtures("importing")
@pytest.mark.parametrize("form", UNSAFE_ENDINGS)
def test_code_after_a_worker_does_not_run_during_the_import(tmp_path, monkeypatch, capsys, form):
    (tmp_path / "worker.py").write_text(PROGRAM + UNSAFE_ENDINGS[form])
    monkeypatch.setattr(sys, "argv", ["worker.py", NOWHERE, "jobs", "spawn"])
    with pytest.raises(RuntimeError, match='if __name__ == "__main__"'):
        runpy.run_path(str(tmp_path / "worker.py"), run_name="__mp_main__")
    assert capsys.readouterr().out == ""


async def consume_queue():
    async with Store.connect(NOWHERE) as store:
        store.consume("jobs")


async def consume_subscription():
    async with ConduitClient.connect(NOWHERE) as client, client.consume("archive"):
        pass


async def subscribe():
    async with ConduitClient.connect(NOWHERE) as client:
        await client.attach().subscribe("/plant/**")


async def answer():
    async with ConduitClient.connect(NOWHERE) as client:
        await client.attach().answer("/plant/**", None)


async def subscribe_in_node():
    Node(ConduitNodeSettings()).subscribe("/plant/**")


async def open_process():
    async with Process.connect(NOWHERE, "billing"):
        pass


@pytest.fixture
def importing(monkeypatch):
    monkeypatch.setattr(multiprocessing.current_process(), "_inheriting", True, raising=False)


@pytest.mark.quick
@pytest.mark.usefixtures("importing")
@pytest.mark.parametrize(
    "start", [consume_queue, consume_subscription, subscribe, answer, subscribe_in_node, open_process]
)
async def test_other_receivers_name_the_missing_guard(start):
    with pytest.raises(RuntimeError, match='if __name__ == "__main__"'):
        await start()


@pytest.mark.quick
def test_calls_that_only_send_work_during_the_import(broker, importing):
    queue = f"jobs-{uuid4()}"
    broker.declare_queue(queue)
    broker.publish(queue, "job", exchange="")
    assert broker.queue(queue).status.messages == 1
    broker.delete_queue(queue)
