"""A full queue with default settings, and jobs that never succeed; see `support.store.workload.bad_jobs`."""

import pytest

from support.store.workload.bad_jobs import make_bad_jobs_plan, run_bad_jobs
from support.suite.cases import long_except

pytestmark = pytest.mark.slow


@pytest.mark.parametrize("seed", long_except([6], [6, 16, 26], "a further seed"))
async def test_each_confirmed_job_is_finished_or_set_aside(seed):
    await run_bad_jobs(make_bad_jobs_plan(seed))
