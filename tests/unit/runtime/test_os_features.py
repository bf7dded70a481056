import errno
import os
from unittest.mock import Mock

import pytest

from forebay.runtime.os_features import ZERO_BLOCK, allocate, read_ahead


@pytest.mark.parametrize("lacking", ["build", "file system"])
def test_allocate_and_read_ahead_work_without_fallocate_and_fadvise(tmp_path, monkeypatch, lacking):
    for name in ("posix_fallocate", "posix_fadvise"):
        if lacking == "build":
            monkeypatch.delattr(os, name)
        else:
            monkeypatch.setattr(os, name, Mock(side_effect=OSError(errno.EOPNOTSUPP, "unsupported")))
    with (tmp_path / "file").open("w+b") as file:
        allocate(file.fileno(), ZERO_BLOCK + 5)
        read_ahead(file.fileno())
        assert file.read() == bytes(ZERO_BLOCK + 5)
