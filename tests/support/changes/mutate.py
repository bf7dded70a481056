"""`make mutate`: tries mutants of the lines changed since a commit, and lists what the quick tests do not notice."""

import argparse
import random
import re
import subprocess
import sys
from collections import defaultdict
from collections.abc import Sequence
from pathlib import Path
from tempfile import TemporaryDirectory

import pytest

from support.changes.checkout import Checkout, git, run_tool
from support.changes.definitions import PRODUCT
from support.changes.mutants import Mutant, mutants_of
from support.changes.reach_map import Line, ReachMap, run_outdated_tests
from support.suite.file_times import file_of
from support.suite.selection import QUICK_TIER

GENERATED = "services/forebay/pb/"
LIKELY_FILES = 3
"""Most mutants are caught in this many test files, which saves importing the others."""
SPARE_SECONDS = 30
"""A test may take three times as long as it did unmutated, and this much more."""


def changed_lines(checkout: Checkout, base: str, paths: Sequence[str]) -> dict[str, set[int]]:
    changed = defaultdict(set)
    options = "--unified=0", "--find-renames", "--no-prefix", "--no-color", "--no-ext-diff"
    for part in git("diff", *options, base, "--", *paths).split("\n+++ ")[1:]:
        for first, count in re.findall(r"^@@ \S+ \+(\d+)(?:,(\d+))? @@", part, re.MULTILINE):
            changed[part.partition("\n")[0]].update(range(int(first), int(first) + int(count or 1)))
    for path in git("ls-files", "--others", "--exclude-standard", "--", *paths).splitlines():
        changed[path].update(range(1, checkout.files.get(path, "").count("\n") + 2))
    return changed


def changed_mutants(checkout: Checkout, base: str, paths: Sequence[str]) -> dict[Line, list[Mutant]]:
    found = defaultdict(list)
    for path, lines in changed_lines(checkout, base, paths).items():
        if path.startswith(PRODUCT) and path.endswith(".py") and not path.startswith(GENERATED):
            for mutant in mutants_of(checkout.files[path]):
                if mutant.node.lineno in lines:
                    found[path, mutant.node.lineno].append(mutant)
    return dict(sorted(found.items()))


def first_failure(checkout: Checkout, tests: list[tuple[float, str]]) -> str | None:
    """Run tests until one fails, and return its ID. If they hang or cannot start, return a description."""
    seconds, names = zip(*tests, strict=True)
    limit = SPARE_SECONDS + 3 * max(seconds)
    arguments = ["-xq", "--tb=no", f"--timeout={limit}", "-m", QUICK_TIER, *dict.fromkeys(map(file_of, names))]
    with TemporaryDirectory() as directory, Path(directory, "output").open("wb") as file:
        with checkout.pytest(names, arguments, Path(directory), file) as process:
            try:
                status = process.wait(2 * limit + 3 * sum(seconds))
            except subprocess.TimeoutExpired:
                return "a run that does not end"
        output = Path(file.name).read_text(errors="replace")
    if status == pytest.ExitCode.OK:
        return None
    failed = (name for name in names if re.search(rf"^(FAILED|ERROR) {re.escape(name)}( |$)", output, re.MULTILINE))
    return next(failed, f"a run with the exit status {status}")


def catching_test(checkout: Checkout, path: str, mutant: Mutant, tests: list[tuple[float, str]]) -> str | None:
    """Return the test that fails with the mutant and passes without it, or None if the mutant survives."""
    by_file = defaultdict(list)
    for test in sorted(tests, key=lambda test: (Path(path).stem not in test[1], "/unit/" not in test[1], test)):
        by_file[file_of(test[1])].append(test)
    files = list(by_file.values())
    for group in filter(None, (files[:LIKELY_FILES], files[LIKELY_FILES:])):
        tried = [test for file in group for test in file]
        checkout.replace_code(path, mutant.apply(checkout.files[path]), {})
        failure = first_failure(checkout, tried)
        checkout.replace_code(path, checkout.files[path], {})
        if failure:
            if unmutated := first_failure(checkout, [test for test in tried if test[1] == failure] or tried):
                sys.exit(f"The tests fail without a mutant too: {unmutated}")
            return failure
    return None


def report_lines(checkout: Checkout, mutants: dict[Line, list[Mutant]], reach_map: ReachMap) -> None:
    missed = [
        (path, line)
        for (path, line), each in mutants.items()
        if not any(reach_map.tests_of((path, mutant.statement_line)) for mutant in each)
    ]
    for path, line in missed:
        print(f"NOT RUN  {path}:{line}  {checkout.files[path].splitlines()[line - 1].strip()}")
    run = len(mutants) - len(missed)
    print(
        f"Quick tests run {run} of {len(mutants)} changed lines with a call or a condition ({run / len(mutants):.1%})"
    )


def report_sample(checkout: Checkout, sample: list[tuple[Line, Mutant]], reach_map: ReachMap) -> None:
    caught = 0
    for (path, line), mutant in sample:
        tests = reach_map.tests_of((path, mutant.statement_line))
        if test := catching_test(checkout, path, mutant, tests):
            caught += 1
            print(f"caught   {path}:{line}  by {test}")
        else:
            print(f"SURVIVED {path}:{line}  {mutant}, in {len(tests)} tests")
    print(f"Quick tests caught {caught} of {len(sample)} mutants")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--base", required=True)
    parser.add_argument("--count", type=int, required=True)
    parser.add_argument("--seed", required=True)
    parser.add_argument("--workers", default="0")
    parser.add_argument("paths", nargs="*")
    options = parser.parse_args()
    checkout = Checkout()
    if options.count < 0:
        sys.exit(f"COUNT is {options.count}: use 0 or more")
    for path in options.paths:
        if not Path(path).exists():
            sys.exit(f"PATHS names {path}, which does not exist: use e.g. services/forebay/router")
    mutants = changed_mutants(checkout, options.base, options.paths or PRODUCT)
    if not mutants:
        print(f"No line with a call or a condition has changed since {options.base}")
        return
    lines = defaultdict(set)
    for (path, _), each in mutants.items():
        lines[path].update(mutant.statement_line for mutant in each)
    reach_map = run_outdated_tests(checkout, "quick", ["--quiet", "--numprocesses", options.workers], lines)
    report_lines(checkout, mutants, reach_map)
    generator = random.Random(options.seed)
    chosen = generator.sample(list(mutants), min(options.count, len(mutants)))
    print(f"Trying {len(chosen)} mutants with SAMPLE={options.seed}")
    report_sample(checkout, [(line, generator.choice(mutants[line])) for line in sorted(chosen)], reach_map)


if __name__ == "__main__":
    run_tool(main)
