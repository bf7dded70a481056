"""`python -m support.conduit.simulation FIRST COUNT` runs many seeds, and prints how many took each branch.

It fails if a seed does, or if 10,000 seeds leave a branch unreached. With a count of 1, it prints the log of the seed.
"""

import gc
import sys
from collections import Counter

from support.conduit.simulation.branches import counted_branches
from support.conduit.simulation.world import simulate

SEEDS_FOR_ALL_BRANCHES = 10_000


def main(first, count):
    gc.freeze()
    confirmed_calls = 0
    failed = []
    seeds_by_branch = Counter()
    for seed in range(first, first + count):
        with counted_branches() as branches:
            result = simulate(seed)
        seeds_by_branch.update({branch: int(times > 0) for branch, times in branches.items()})
        confirmed_calls += result.confirmed_calls
        if result.violations:
            failed.append(seed)
            print(f"seed {seed}: {result.violations[0]}", flush=True)  # noqa: T201
    table = (f"{seeds:6} {branch}" for branch, seeds in seeds_by_branch.most_common())
    print(*(result.log if count == 1 else table), sep="\n")  # noqa: T201
    print(f"{count} seeds from {first}: {confirmed_calls} calls were confirmed; failed: {failed}")  # noqa: T201
    return bool(failed) or (count >= SEEDS_FOR_ALL_BRANCHES and 0 in seeds_by_branch.values())


if __name__ == "__main__":
    sys.exit(main(*map(int, sys.argv[1:])))
