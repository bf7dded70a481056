"""`python -m support.conduit.simulation FIRST COUNT` runs many seeds. With a count of 1, it prints the seed's log."""

import gc
import sys

from support.conduit.simulation.world import simulate


def main(first, count):
    gc.freeze()
    confirmed_calls = 0
    failed = []
    for seed in range(first, first + count):
        result = simulate(seed)
        confirmed_calls += result.confirmed_calls
        if count == 1:
            print(*result.log, sep="\n")  # noqa: T201
        if result.violations:
            failed.append(seed)
            print(f"seed {seed}: {result.violations[0]}", flush=True)  # noqa: T201
    print(f"{count} seeds from {first}: {confirmed_calls} calls were confirmed; failed: {failed}")  # noqa: T201
    return bool(failed)


if __name__ == "__main__":
    sys.exit(main(*map(int, sys.argv[1:])))
