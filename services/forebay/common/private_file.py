"""Makes secret bytes available under a file path, for libraries such as `ssl` that load keys only from files."""

import os
import tempfile
import weakref

_DESCRIPTORS = "/proc/self/fd"


class PrivateFile:
    """A temporary file for secret data, which is deleted together with this object.

    On Linux it has no directory entry, so nothing is left behind even after SIGKILL.
    """

    def __init__(self, content: bytes) -> None:
        can_reopen = os.path.isdir(_DESCRIPTORS)
        create = tempfile.TemporaryFile if can_reopen else tempfile.NamedTemporaryFile
        file = create(buffering=0)
        self.close = weakref.finalize(self, file.close)
        file.write(content)
        self.path = f"{_DESCRIPTORS}/{file.fileno()}" if can_reopen else str(file.name)
