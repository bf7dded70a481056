"""The report of a seeded workload."""

from support.workload.seeds import run_seeds


async def test_first_line_of_a_failure_has_the_reason_and_the_phase(capsys):
    async def run(plan):
        error = AssertionError("replica 1 used 200 MiB of 192 MiB\nmore")
        error.add_note("while publishing\nthe log")
        raise error

    assert await run_seeds("plan {}".format, run, 50, 1)
    first, *rest = capsys.readouterr().out.splitlines()
    assert first.endswith("FAILED: AssertionError: replica 1 used 200 MiB of 192 MiB; while publishing")
    assert {"more", "the log", "plan 50"} <= set(rest)
