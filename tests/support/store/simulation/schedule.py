"""Runs the schedule of a seed. `python -m support.store.simulation.schedule FIRST COUNT` runs many."""

import gc
import sys
import traceback
from collections import Counter

from support.store.simulation.faults import Schedule
from support.store.simulation.forks import ForkedHistory
from support.store.simulation.variants import DamagedReplica, ManyQueues
from support.store.simulation.world import simulate

KINDS = {3: ForkedHistory, 6: ManyQueues, 7: DamagedReplica, 8: DamagedReplica}
"""By the last digit of the seed. Pinned seeds depend on it."""


def run(seed):
    """Run one schedule, and return its event counts."""
    kind = KINDS.get(seed % 10, Schedule)
    return simulate(lambda world: kind(world).run(), seed, mirrors=(2, 2, 2, 1, 2, 2, 1, 3)[seed % 8])


def main(first, count):
    gc.freeze()
    gc.set_threshold(50_000)
    totals, failed = Counter(), []
    for seed in range(first, first + count):
        try:
            totals += run(seed)
        except Exception:  # noqa: BLE001 - reported below
            failed.append(seed)
            traceback.print_exc()
    sys.stdout.write(f"{count} schedules from seed {first}: {dict(sorted(totals.items()))}; failed: {failed}\n")
    return bool(failed)


if __name__ == "__main__":
    sys.exit(main(*map(int, sys.argv[1:])))
