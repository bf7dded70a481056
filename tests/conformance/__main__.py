"""Install the test suites of AMQP clients, and run each against a new broker in a private network namespace."""

# ruff: noqa: T201
import argparse
import asyncio
import os
import subprocess
import sys
import tempfile
import time
from collections import Counter
from pathlib import Path
from textwrap import indent

from conformance.brokers import BROKERS
from conformance.exceptions import SELF_SELECTING
from conformance.suites import HERE, SUITES, Run
from support.common.network_namespace import isolate_network

OUTPUT_LIMIT = 4000
"""Characters shown for each failure."""


async def run_suite(suite: str, broker: str, only: str) -> bool:
    """Run a suite, print its results, and return whether it passed."""
    began = time.monotonic()
    with tempfile.TemporaryDirectory(prefix=f"conformance-{suite}-") as directory:
        run = Run(suite, Path(directory), only)
        try:
            async with BROKERS[broker](run.directory):
                await SUITES[suite](run)
        except AssertionError as error:
            run.failed[broker] = str(error)
    print(f"{suite} on {broker}: {run.passed} passed, {len(run.failed)} failed in {time.monotonic() - began:.0f} s")
    for name, reason in run.exceptions.items():
        print(f"  exception: {name}: {reason}")
    is_strict = broker == "store" and suite not in SELF_SELECTING
    for name, reason in run.not_run.items():
        print(f"{'NOT RUN' if is_strict else '  left out by the suite:'} {name}: {reason}")
    for name, count in Counter(run.repeated).items():
        print(f"  failed attempts: {name}: {count}")
    for name, output in run.failed.items():
        print(f"FAILED {suite} {name}\n{indent(output[-OUTPUT_LIMIT:], '    ')}")
    sys.stdout.flush()
    if is_strict and (run.not_run or run.repeated):
        return False
    return run.passed > 0 and not run.failed


def main() -> int:
    parser = argparse.ArgumentParser(prog="conformance", description=__doc__)
    parser.add_argument("suites", nargs="*", default=list(SUITES), metavar="SUITE", help=", ".join(SUITES))
    parser.add_argument("--broker", choices=BROKERS, default="store")
    parser.add_argument(
        "--only", default="", metavar="TEXT", help="run the Go and Python tests with this in their name"
    )
    options = parser.parse_args()
    environment = os.environ | {"BIN": str(Path(sys.executable).absolute().parent)}
    if status := subprocess.call([HERE / "install.sh", *options.suites], env=environment):
        return status
    isolate_network()  # The suites can then reach nothing but the broker under test.
    results = [asyncio.run(run_suite(suite, options.broker, options.only)) for suite in options.suites]
    return 0 if all(results) else 1


if __name__ == "__main__":
    sys.exit(main())
