"""Runs `kubectl forebay` against the cluster."""

import os

from e2e.news import News
from support.common.commands import Result, run_command


async def plugin(news: News, *words: object, status: int = 0) -> Result:
    environment = {"PATH": os.environ["PATH"], "KUBECONFIG": str(news.cluster.kubeconfig), "HOME": str(news.folder)}
    result = await run_command(["kubectl-forebay", *words, "-n", news.namespace, "-o", "json"], environment, within=400)
    assert result.status == status, result.err
    return result
