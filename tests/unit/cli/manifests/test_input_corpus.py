"""Whole directories of input files: ours, and the one that FOREBAY_CORPUS names, if it is set.

A corpus has any of the subdirectories `innfeed`, `newsfeeds`, `forwarders` and `articles` (in NNTP wire format).
"""

import os
from pathlib import Path

import pytest

from forebay.api import read_files
from forebay.cli.manifests.importers import import_files
from forebay.cli.options import Output
from forebay.outfeed.errors import ArticleError
from forebay.outfeed.incoming.article import ArticleLimits, parse
from support.common.environment import DATA

EXTERNAL = os.environ.get("FOREBAY_CORPUS")
CORPORA = [DATA / "inputs", *([Path(EXTERNAL).resolve(strict=True)] if EXTERNAL else [])]


def files(*kinds):
    paths = [path for corpus in CORPORA for kind in kinds for path in sorted(corpus.glob(f"{kind}/*"))]
    return [pytest.param(path, id=path.name) for path in paths]


@pytest.mark.quick("globals.newsfeeds", "comments.yml")
@pytest.mark.parametrize("path", files("innfeed", "newsfeeds", "forwarders"))
def test_an_import_yields_valid_manifests(path, tmp_path):
    import_files([path], tmp_path, "imported", Output.JSON)
    assert "imported" in {resource.metadata.name for resource in read_files([tmp_path]).resources}


@pytest.mark.parametrize("path", files("articles"))
def test_an_article_passes_unchanged_or_is_rejected_with_a_reason(path):
    wire, reason = path.read_bytes(), None
    try:
        assert parse(wire, limits=ArticleLimits(), wire=True).wire == wire
    except ArticleError as error:
        reason = error.reason
    assert reason != ""
