"""The table in docs/reference/store.md shows the shares that a Store uses."""

import importlib
from dataclasses import fields

import pytest

from forebay.store.budgets.memory_shares import MemoryShares
from support.common.manual import DOCS


@pytest.fixture
def generator(monkeypatch):
    monkeypatch.syspath_prepend(DOCS / "_generate")
    return importlib.import_module("generate_memory")


def test_memory_table_is_up_to_date(generator):
    assert generator.PAGE.read_text() == generator.page(), "run `make docs`"


def test_memory_table_has_every_share(generator):
    limits = {field.name for field in fields(MemoryShares)} - {"check_after", "budget", "shortfall", "mqtt_weight"}
    assert {field for field, _, _ in generator.SHARES} == limits


def test_memory_table_shows_sizes_and_counts_for_each_limit(generator):
    page = generator.page()
    assert "| One message or AMQP transaction | 16 MiB | 80 MiB | 336 MiB |" in page
    assert "| Used only for gRPC streams | 2,940 | 16,400 | 68,900 |" in page
