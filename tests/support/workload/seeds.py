"""Runs the workloads of a range of seeds, and prints the plan of each that fails."""

import sys
import time
import traceback


async def run_seeds(make_plan, run, first: int, count: int) -> bool:
    """Return whether any has failed."""
    failed = []
    for seed in range(first, first + count):
        plan = make_plan(seed)
        started = time.monotonic()
        try:
            result = await run(plan)
        except Exception as error:  # noqa: BLE001 - reported here
            failed.append(seed)
            details = traceback.format_exception(error, limit=0 if isinstance(error, AssertionError) else None)
            result = f"FAILED\n{''.join(details)}{plan}"
        sys.stdout.write(f"seed {seed} ({time.monotonic() - started:.0f} s): {result}\n")
        sys.stdout.flush()
    sys.stdout.write(f"{count} workloads from seed {first}; failed: {failed}\n")
    return bool(failed)
