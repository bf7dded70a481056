"""The fake services of these tests leave batches without an outcome, for which closing would wait."""

from functools import partial

import pytest

from forebay.runtime.ending import hand_over


@pytest.fixture(autouse=True)
def short_handover(monkeypatch):
    for module in "attachment", "publisher":
        monkeypatch.setattr(f"forebay.client.conduitservice.{module}.hand_over", partial(hand_over, seconds=0.05))
