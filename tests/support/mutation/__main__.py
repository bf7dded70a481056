"""Tries mutants of the lines that have changed since a commit: against the quick tests, and then against slow ones."""

import argparse
import fcntl
import os
import signal
import sys
from collections import Counter
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from support.mutation.collection import WORKER, Collection, CollectionError
from support.mutation.mutants import PRODUCT, Mutant, changed_mutants
from support.mutation.switches import compile_mutants
from support.mutation.trials import Trials
from support.suite.selection import QUICK_TIER, SLOW_TIER, areas, mentions

TIERS = {"quick": QUICK_TIER, "slow": SLOW_TIER}
TEST_DIRECTORIES = ("tests/unit", "tests/integration", "tests/compat")
BYTE_CODE = "build/mutants"


class Run:
    def __init__(self, mutants: Sequence[Mutant], options: argparse.Namespace) -> None:
        self._mutants, self._options = mutants, options
        sample = range(min(options.count, len(mutants)))
        self.survivors = sorted(sample, key=lambda number: (mutants[number].path, mutants[number].node.lineno))
        self.caught: Counter[str] = Counter()
        self.tried = {tier: Counter() for tier in TIERS}
        """The number of tests that have run the code of each mutant."""
        self.has_failures = False

    def try_tests(self, tier: str, description: str, paths: Sequence[str]) -> None:
        """Run tests without a mutant, and then with each survivor whose code they run."""
        workers = max(1, self._options.workers)
        os.environ.update(FEW_EXAMPLES=str(int(tier == "quick")), PYTEST_XDIST_WORKER_COUNT=str(workers))
        numbers = iter(range(workers))
        pool = ThreadPoolExecutor(workers, initializer=lambda: WORKER.set(next(numbers)))
        # The collection closes first, which ends the work of the pool after an interruption.
        with pool, Collection(["-m", TIERS[tier], *paths], len(self._mutants)) as tests:
            trials = Trials(tests, TIERS[tier], self._mutants, self._options.spare_seconds)
            print(f"Running {len(trials.tests)} {tier} tests {description}")
            trials.record(pool, workers)
            self.tried[tier].update({number: len(reaching) for number, reaching in trials.reaching.items()})
            for number, result in zip(list(self.survivors), pool.map(trials.catcher, self.survivors), strict=True):
                if result:
                    self.survivors.remove(number)
                    self.caught[tier] += 1
                    print(f"{tier:8} {self._mutants[number]}  {result.outcome}: {result.test}")
        for test, outcome in trials.left_out.items():
            print(f"LEFT OUT {test}  {outcome} without a mutant")
            self.has_failures |= outcome != "skipped"

    def try_slow_tests_by_area(self) -> None:
        """Try the test files whose path names an area in the path of a survivor, the smallest area first."""
        untried = {file.as_posix() for directory in TEST_DIRECTORIES for file in Path(directory).rglob("test_*.py")}
        files_of = {area: {file for file in untried if mentions(file, area)} for area in areas()}
        for area, files in sorted(files_of.items(), key=lambda item: len(item[1])):
            if files & untried and any(mentions(self._mutants[number].path, area) for number in self.survivors):
                self.try_tests("slow", f"of the area {area}", sorted(files & untried))
                untried -= files

    def report_lines(self) -> None:
        missed = [mutant for number, mutant in enumerate(self._mutants) if not self.tried["quick"][number]]
        for mutant in sorted(missed, key=lambda mutant: (mutant.path, mutant.node.lineno)):
            print(f"NOT RUN  {mutant.path}:{mutant.node.lineno}  {mutant.change.partition(' -> ')[0]}")
        total = len(self._mutants)
        print(f"Quick tests run {total - len(missed)} of {total} changed lines with a call or a condition")

    def report_mutants(self) -> None:
        for number in self.survivors:
            quick, slow = (tried[number] for tried in self.tried.values())
            print(f"SURVIVED {self._mutants[number]}  in {quick} quick and {slow} slow tests")
        quick, slow = map(self.caught.__getitem__, TIERS)
        print(f"Caught quickly: {quick}, caught slowly: {slow}, survived: {len(self.survivors)}")


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("paths", nargs="*", default=PRODUCT, help="the files and directories to mutate")
    parser.add_argument("--base", required=True)
    parser.add_argument("--count", type=int, required=True)
    parser.add_argument("--seed", required=True)
    parser.add_argument("--workers", type=int, default=1)
    parser.add_argument("--quick-tests", nargs="+", default=[], metavar="PATH", help="instead of the whole tier")
    parser.add_argument("--slow-tests", nargs="*", metavar="PATH", help="instead of those of the survivors' areas")
    parser.add_argument(
        "--spare-seconds", type=float, default=30, help="a test hangs after this plus three times its usual duration"
    )
    options = parser.parse_args()
    if options.count < 0:
        sys.exit(f"COUNT is {options.count}: use 0 or more")
    for path in set(options.paths) - set(PRODUCT):
        if not Path(path).exists():
            sys.exit(f"PATHS names {path}, which does not exist: use e.g. services/forebay/router")
    return options


def main() -> None:
    options = parse_options()
    mutants = changed_mutants(options.base, options.paths, options.seed)
    if not mutants:
        print(f"No line with a call or a condition has changed since {options.base}")
        return
    prefix = Path(BYTE_CODE).absolute()
    prefix.mkdir(parents=True, exist_ok=True)
    try:
        fcntl.flock(os.open(prefix, os.O_RDONLY), fcntl.LOCK_EX | fcntl.LOCK_NB)
    except BlockingIOError:
        sys.exit("`make mutate` is already running in this checkout: wait until it ends")
    compile_mutants(mutants, prefix)
    os.environ["PYTHONPYCACHEPREFIX"] = str(prefix)
    run = Run(mutants, options)
    print(f"Trying {len(run.survivors)} mutants with SAMPLE={options.seed}")
    run.try_tests("quick", f"of {' '.join(options.quick_tests) or 'all areas'}", options.quick_tests)
    run.report_lines()
    if options.slow_tests is None:
        run.try_slow_tests_by_area()
    elif options.slow_tests and run.survivors:
        run.try_tests("slow", f"of {' '.join(options.slow_tests)}", options.slow_tests)
    run.report_mutants()
    if run.has_failures:
        sys.exit("Some tests fail without a mutant, so they could catch none.")


if __name__ == "__main__":
    for stop in (signal.SIGTERM, signal.SIGHUP):
        signal.signal(stop, signal.default_int_handler)
    sys.stdout.reconfigure(line_buffering=True)
    try:
        main()
    except CollectionError as error:
        sys.exit(str(error))
    except KeyboardInterrupt:
        sys.exit("Interrupted.")
