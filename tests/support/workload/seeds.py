"""Runs the workloads of a range of seeds, and prints the plan of each that fails."""

import sys
import time
import traceback


def describe_failure(error: Exception) -> str:
    """Return a report that has the reason and the phase in its first line, which is all that a test summary shows."""
    reason = f"{type(error).__name__}: {error}"
    first_lines = [each.partition("\n")[0] for each in (reason, *getattr(error, "__notes__", ()))]
    details = traceback.format_exception(error, limit=0 if isinstance(error, AssertionError) else None)
    return f"FAILED: {'; '.join(first_lines)}\n{''.join(details)}"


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
            result = f"{describe_failure(error)}{plan}"
        sys.stdout.write(f"seed {seed} ({time.monotonic() - started:.0f} s): {result}\n")
        sys.stdout.flush()
    sys.stdout.write(f"{count} workloads from seed {first}; failed: {failed}\n")
    return bool(failed)
