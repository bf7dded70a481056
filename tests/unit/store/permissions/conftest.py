"""A Store with users, and without sockets."""

import pytest

from support.store.socketless import SocketlessStore

pytest.register_assert_rewrite("unit.store.permissions.table")


@pytest.fixture
def store(tmp_path):
    """A Store that is not running yet."""
    return SocketlessStore(tmp_path)
