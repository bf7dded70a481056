"""Tells what a power loss would leave of a real directory, for code that does not write through a `Disk`."""

import os
import stat
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path
from unittest.mock import patch

Tree = dict[str, bytes | None]
"""The content of each file by relative path, and None for each directory."""


class SyncRecorder:
    """Only a sync of a file makes its content durable, and only a sync of a directory its names, as in POSIX."""

    def __init__(self, root: Path, pins: ExitStack) -> None:
        self.before_syncs: list[tuple[Tree, Tree]] = []
        """The synced content just before each sync: under the synced names, and under the present ones."""
        self._root = root
        self._pins = pins
        self._synced: dict[int, bytes | dict[str, int]] = {}
        """By inode."""
        for path in (root, *root.rglob("*")):
            self._record(path)

    @property
    def interrupted(self) -> list[Tree]:
        """What a power loss before one of the syncs may have left."""
        return [tree for trees in self.before_syncs for tree in trees]

    def current(self) -> Tree:
        """Return the tree as running programs see it."""
        return {self._name(path): None if path.is_dir() else path.read_bytes() for path in self._root.rglob("*")}

    def durable(self) -> Tree:
        """Return what a power loss would leave now."""
        return dict(self._below(self._root.stat().st_ino, ""))

    def copy_durable(self, target: Path) -> Path:
        """Create a directory with what a power loss would leave now, and return it."""
        for name, content in {"": None, **self.durable()}.items():
            if content is None:
                (target / name).mkdir()
            else:
                (target / name).write_bytes(content)
        return target

    def versions(self, name: str) -> set[bytes | None]:
        """Return the contents that a power loss at any time so far may have left in a file, or None for no file."""
        return {tree.get(name) for tree in (*self.interrupted, self.durable())}

    def sync(self, descriptor: int) -> None:
        """Stand in for `fsync`."""
        named = {self._name(path): self._content(self._pin(path)) for path in self._root.rglob("*")}
        self.before_syncs.append((self.durable(), named))
        self._record(Path(f"/proc/self/fd/{descriptor}"))

    def _name(self, path: Path) -> str:
        return str(path.relative_to(self._root))

    def _record(self, path: Path) -> None:
        content = {each.name: self._pin(each) for each in path.iterdir()} if path.is_dir() else path.read_bytes()
        self._synced[self._pin(path)] = content

    def _pin(self, path: Path) -> int:
        """Return the inode of a path, and keep it open so that no later file gets its number."""
        status = path.stat()
        if status.st_ino not in self._synced:
            self._pins.callback(os.close, os.open(path, os.O_PATH))
            self._synced[status.st_ino] = {} if stat.S_ISDIR(status.st_mode) else b""
        return status.st_ino

    def _content(self, inode: int) -> bytes | None:
        content = self._synced[inode]
        return content if isinstance(content, bytes) else None

    def _below(self, directory: int, prefix: str) -> Iterator[tuple[str, bytes | None]]:
        names = self._synced[directory]
        for name, inode in names.items() if isinstance(names, dict) else ():
            yield prefix + name, self._content(inode)
            yield from self._below(inode, f"{prefix}{name}/")


@contextmanager
def recorded_syncs(root: Path) -> Iterator[SyncRecorder]:
    """Record the syncs of this process instead of performing them. What `root` holds already counts as durable."""
    with ExitStack() as stack:
        recorder = SyncRecorder(root, stack)
        stack.enter_context(patch.multiple(os, fsync=recorder.sync, fdatasync=recorder.sync))
        yield recorder
