"""Finds the tests that run the code of each mutant, and then one of them that catches it."""

import time
from collections import defaultdict
from collections.abc import Iterator, Sequence
from concurrent.futures import Executor
from pathlib import Path

from support.mutation.collection import Collection, CollectionError
from support.mutation.forking import Result
from support.mutation.mutants import Mutant

UNMUTATED_SECONDS = 900
"""The limit of a collection or a test without a mutant, above that of pytest itself."""


def file_of(test: str) -> str:
    return test.partition("::")[0]


class Trials:
    def __init__(self, collection: Collection, tier: str, mutants: Sequence[Mutant], spare_seconds: float) -> None:
        self._collection, self._tier, self._mutants, self._spare_seconds = collection, tier, mutants, spare_seconds
        start = time.monotonic()
        self.tests, self._reached_by_imports = collection.contents(UNMUTATED_SECONDS)
        self._import_seconds = time.monotonic() - start
        self._reached_at_import = set().union(*self._reached_by_imports.values())
        self._seconds: dict[str, float] = {}
        self.reaching: defaultdict[int, set[str]] = defaultdict(set)
        """The tests that pass, and run the code of each mutant."""
        self.left_out: dict[str, str] = {}
        """The outcome of each test that does not pass without a mutant."""

    def record(self, pool: Executor, workers: int) -> None:
        """Run every test without a mutant."""
        share_of = {file: number % workers for number, file in enumerate(dict.fromkeys(map(file_of, self.tests)))}
        shares = [[test for test in self.tests if share_of[file_of(test)] == share] for share in range(workers)]
        for results in pool.map(lambda share: list(self._run_all(share, None)), shares):
            for result in results:
                if result.outcome != "passed":
                    self.left_out[result.test] = result.outcome
                    continue
                self._seconds[result.test] = result.seconds
                for number in result.reached | self._reached_by_imports.get(file_of(result.test), set()):
                    self.reaching[number].add(result.test)
        # Only the first file that imports a module runs its top level, so add the tests that are named after it.
        for number in self._reached_at_import:
            self.reaching[number].update(test for test in self._seconds if self._is_named_after(number, test))

    def catcher(self, number: int) -> Result | None:
        """Return the failure of a test that, on its own, passes without the mutant and fails with it again."""
        files = defaultdict(list)
        for test in sorted(
            self.reaching[number],
            key=lambda test: ("/unit/" not in test, not self._is_named_after(number, test), self._seconds[test]),
        ):
            files[file_of(test)].append(test)
        for result in self._run_all([test for file in files.values() for test in file], number):
            if not result.is_failure:
                continue
            (control,) = self._run({result.test: UNMUTATED_SECONDS}, None)
            if control.outcome != "passed":
                self.left_out[result.test] = f"{control.outcome} on its own"
                continue
            (repeated,) = self._run({result.test: self._limit(control.seconds)}, number)
            if repeated.is_failure:
                return repeated
        return None

    def _is_named_after(self, number: int, test: str) -> bool:
        return Path(self._mutants[number].path).stem in file_of(test)

    def _limit(self, unmutated_seconds: float) -> float:
        return self._spare_seconds + 3 * unmutated_seconds

    def _run_all(self, tests: list[str], number: int | None) -> Iterator[Result]:
        """Continue in a new fork after each failure."""
        while tests:
            limits = {test: UNMUTATED_SECONDS if number is None else self._limit(self._seconds[test]) for test in tests}
            results = self._run(limits, number)
            yield from results
            tests = tests[len(results) :]

    def _run(self, limits: dict[str, float], number: int | None) -> list[Result]:
        if number not in self._reached_at_import:
            return self._collection.run(limits, number, UNMUTATED_SECONDS)
        # A fork would keep what the imports have computed without the mutant.
        arguments = ["-m", self._tier, *dict.fromkeys(map(file_of, limits))]
        with Collection(arguments, len(self._mutants), number) as collection:
            try:
                return collection.run(limits, number, self._limit(self._import_seconds))
            except CollectionError:
                pass
        # This raises the error again if the mutant is not its cause.
        with Collection(arguments, len(self._mutants)) as control:
            control.run({}, None, UNMUTATED_SECONDS)
        return [Result(next(iter(limits)), "failed")]
