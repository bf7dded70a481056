"""Every sender and receiver, ended in every way with work in flight: what was sent is handled, kept or reported."""

import inspect
import re
import signal
from contextlib import AsyncExitStack
from importlib import import_module
from pkgutil import walk_packages

import pytest
from typer.main import get_command

import forebay.client
from forebay.cli.main import app
from forebay.common.ending import UNFINISHED
from integration.endings import rows
from integration.endings.program import Ending, Run
from support.common.eventually import eventually

pytestmark = pytest.mark.slow

SIGNALS = {Ending.SIGTERM: signal.SIGTERM, Ending.CTRL_C: signal.SIGINT}
SERVICES = ("store", "outfeed", "announcer", "router", "conduit")


def modules_of(package):
    return [import_module(each.name) for each in walk_packages(package.__path__, f"{package.__name__}.")]


ROWS = [row for module in modules_of(rows) for row in module.ROWS]
EXEMPT = [name for module in modules_of(rows) for names in module.EXEMPT.values() for name in names]


def cells():
    for row in ROWS:
        for ending in row.endings:
            marks = () if ending in row.usual else pytest.mark.long("a further way to end")
            service = row.__module__.rpartition(".")[2]
            yield pytest.param(row, ending, id=f"{service}-{row.__name__}-{ending}", marks=marks)


async def run_program(row, number, ending):
    """Run the row's program to its end. Return the run, and the number of messages that it logged as unfinished."""
    run = Run(number, ending, row.address, row.journal, [b"item-%d-%d" % (number, each) for each in range(row.count)])
    process = await row.start(run, row.directory / f"program-{number}.log")
    row.stack.callback(process.kill)
    await eventually(lambda: not process.running or row.is_ready(run))
    await row.feed(run)
    await eventually(lambda: not process.running or row.is_busy(run))
    if ending in SIGNALS:
        process.send(SIGNALS[ending])
    elif ending is Ending.SERVICE_RESTART:
        await row.restart_service()
        await row.release(run, process)
    await eventually(lambda: not process.running)
    log = process.log.read_text()
    assert process.status == row.statuses.get(ending, 0), log
    assert ending is not Ending.ERROR or "the program's own error" in log, log
    warnings = "\n".join(line for line in log.splitlines() if UNFINISHED in line)
    return run, sum(map(int, re.findall(r'\bmessages(?:=|": ?)(\d+)', warnings)))


async def check_accounts(row, run, logged):
    def noted(fact):
        return set(row.journal.read(fact)).intersection(run.items)

    def is_balanced():
        missing = noted("sent") - noted("handled") - noted("kept")
        assert len(missing - noted("reported")) <= logged
        return True

    assert noted("sent")
    await eventually(is_balanced, within=30)
    if run.ending not in row.may_lose:
        assert (noted("reported"), logged) == (set(), 0)
    if run.ending not in row.may_repeat:
        arrivals = [item for fact in ("handled", "kept") for item in row.journal.read(fact) if item in run.items]
        assert sorted(arrivals) == sorted(set(arrivals))


@pytest.mark.parametrize(("kind", "ending"), list(cells()))
async def test_what_was_sent_is_handled_kept_or_reported(kind, ending, tmp_path):
    successful = Ending.RETURN if Ending.RETURN in kind.endings else Ending.SIGTERM
    endings = (Ending.CTRL_C, successful) if ending is Ending.RESTART else (ending,)
    async with AsyncExitStack() as stack:
        row = kind(tmp_path, stack)
        await row.prepare()
        runs = [await run_program(row, number, each) for number, each in enumerate(endings)]
        await row.collect()
        for run, logged in runs:
            await check_accounts(row, run, logged)


def client_classes():
    """Yield every class of the client package whose block a program can leave."""
    for module in modules_of(forebay.client):
        for _, kind in inspect.getmembers(module, inspect.isclass):
            if kind.__module__ == module.__name__ and (hasattr(kind, "__aexit__") or hasattr(kind, "__exit__")):
                yield f"{module.__name__.removeprefix('forebay.client.')}.{kind.__name__}"


def commands():
    root = get_command(app)
    context = root.context_class(root)
    for service in SERVICES:
        for name in root.get_command(context, service).list_commands(context):
            yield f"{service} {name}"


def test_every_client_and_command_has_a_row_or_a_reason_for_none():
    listed = {*EXEMPT, *(name for row in ROWS for name in row.covers)}

    assert {*client_classes(), *commands()} == listed
