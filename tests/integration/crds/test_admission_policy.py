"""The chart's admission policy gives the same warnings as `forebay validate` does for each resource alone."""

import pytest

from support.kube.admission_policy import check_policy

pytestmark = pytest.mark.slow


async def test_policy_warns_like_validate_about_files_and_their_exports(apiserver, server):
    await check_policy(apiserver, server)
