"""`forebay up` supervises continuous archives. The job is a fake; the telemetry tutorial runs the real one."""

import asyncio
import subprocess
import sys
from copy import deepcopy
from datetime import timedelta
from pathlib import Path
from types import SimpleNamespace

import psutil
import pytest
import yaml

from forebay.api import read_files
from forebay.api.manifests import read_object
from forebay.console.kinds.compaction import derive, facts, tables
from forebay.console.source import Ref, Resource
from forebay.hosting import archives
from forebay.hosting.archives import LocalArchives, job_command
from forebay.hosting.host_options import HostOptions
from support.common.eventually import eventually
from support.conduit.telemetry import MANIFEST

pytestmark = pytest.mark.slow

IDENTITY = ("Compaction", "default", "archive")
EXAMPLE = {body["kind"]: body for body in yaml.safe_load_all(MANIFEST.read_text())}
STORES = {("Store", "default", "plant"): read_object(EXAMPLE["Store"]).resource}
FAKE_JOB = """
import json, os, sys
queues = [{"store": "plant", "queue": "readings", "lag": 1200, "error": "the Store is unavailable"}]
print(json.dumps({"status": {"lag": 1200, "figures": {"pid": os.getpid()}, "queues": queues}}), flush=True)
sys.stdin.read()
"""


def manifests(**changes):
    """Return the telemetry example's Store and Compaction, with changes to the latter's spec. None removes a field."""
    bodies = deepcopy(EXAMPLE)
    spec = bodies["Compaction"]["spec"] | changes
    bodies["Compaction"]["spec"] = {name: value for name, value in spec.items() if value is not None}
    return [bodies["Store"], bodies["Compaction"]]


def compactions(**changes):
    return [read_object(manifests(**changes)[1]).resource]


@pytest.fixture
async def running(tmp_path, monkeypatch):
    monkeypatch.setattr(archives, "COMMAND", (sys.executable, "-S", "-c", FAKE_JOB))
    monkeypatch.setattr(archives, "restart_delay", lambda _: timedelta(milliseconds=10))
    running = LocalArchives(STORES, HostOptions(tmp_path))
    yield running
    await running.apply([])


async def job_process(running, other_than=None):
    def started():
        pid = running.jobs[IDENTITY].status.get("archive", {}).get("figures", {}).get("pid")
        return pid and (other_than is None or pid != other_than.pid) and psutil.Process(pid)

    return await eventually(started)


@pytest.mark.parametrize(
    ("output", "expected"),
    [
        ("/lake/plant", "/data/volumes/lake/plant"),
        ("file:///srv/t", "/srv/t"),
        *((uri, uri) for uri in ("s3://lake/t", "gs://lake/t", "abfss://lake@shop.dfs.core.windows.net/t")),
    ],
)
def test_archive_output_on_a_volume_claim_maps_into_the_data_directory(output, expected):
    command = job_command(compactions(output=output)[0], STORES, HostOptions(Path("/data")))
    assert {f"--output={expected}", "plant=127.0.0.1:7672", "--interval=5s"} <= set(command.arguments)


async def test_a_killed_job_is_restarted(running):
    await running.apply(compactions())
    first = await job_process(running)
    first.kill()
    await job_process(running, other_than=first)
    run = running.jobs[IDENTITY].status["lastRun"]
    assert (run["state"], run["attempts"]) == ("Running", 2)


async def test_only_a_change_replaces_the_job_and_suspend_stops_it(running):
    await running.apply(compactions())
    first = await job_process(running)
    await running.apply(compactions())
    assert first.is_running()
    await running.apply(compactions(output="/lake/other"))
    assert not first.is_running()
    second = await job_process(running)
    await running.apply(compactions(suspend=True))
    assert (running.jobs, second.is_running()) == ({}, False)


@pytest.mark.parametrize(
    ("changes", "problem"),
    [
        ({"output": None}, "spec.output is missing"),
        (
            {"archive": {"queues": ["a"], "interval": "1s", "additionalStores": [{"name": "east", "queues": ["b"]}]}},
            "Store east is not run by this process",
        ),
    ],
)
async def test_archive_that_cannot_run_reports_the_reason_in_its_status(running, changes, problem):
    await running.apply(compactions(**changes))
    run = await eventually(lambda: running.jobs[IDENTITY].status.get("lastRun"))
    assert run["state"] == "Failed"
    assert run["message"].startswith(problem)


async def test_new_revision_makes_the_archive_supervisor_reread_its_files(running, tmp_path, monkeypatch):
    monkeypatch.setattr(archives, "POLL_SECONDS", 0.01)
    file, document = tmp_path / "all.yaml", SimpleNamespace(revision=1, manifests=manifests(output="/lake/sent"))
    file.write_text(yaml.safe_dump_all(manifests()))
    hosts = {"fake": SimpleNamespace(document=document)}
    group = SimpleNamespace(hosts=hosts, started=asyncio.Event(), manifests=read_files([file]))
    group.started.set()
    task = asyncio.ensure_future(running.follow(group, [file]))
    try:
        await eventually(lambda: running.jobs)
        file.write_text(yaml.safe_dump_all(manifests(output="/lake/edited")))
        document.revision = 2
        expected = f"--output={tmp_path}/volumes/lake/edited"
        await eventually(lambda: any(expected in job.command.arguments for job in running.jobs.values()))
        process = await job_process(running)
    finally:
        task.cancel()
        await asyncio.gather(task, return_exceptions=True)
    assert not process.is_running()


async def test_the_console_shows_lag_and_errors(running):
    await running.apply(compactions())
    await job_process(running)
    item = derive(Resource(Ref(*IDENTITY), {}, running.jobs[IDENTITY].status), {})
    queues, _ = tables(item, None)
    assert (item.state, facts(item)["Lag"], str(queues.rows[0][2])) == ("Running", "1,200 messages", "1,200")
    assert [problem.message for problem in item.problems] == ["the Store is unavailable"]


def test_supervised_job_exits_when_its_parent_closes_stdin():
    program = "import runpy, time, forebay_spark.__main__ as jobs; jobs.main = lambda _: time.sleep(600); "
    program += "runpy.run_module('forebay_spark.supervised', run_name='__main__')"
    result = subprocess.run([sys.executable, "-c", program], input=b"", capture_output=True, timeout=120, check=False)
    assert (result.returncode, result.stderr) == (1, b"")
