import pytest


@pytest.fixture
def without_syncs(monkeypatch):
    """Skip the syncs, which take most of the time. `test_power_loss.py` tests them."""
    monkeypatch.setattr("os.fsync", lambda _: None)
