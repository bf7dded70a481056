"""Checks the passwords of devices outside the event loop."""

import asyncio
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor

from forebay.api.password_file import is_costly, verify_password


class PasswordChecker:
    """Verifies password hashes in dedicated threads, so that logins never delay disk I/O.

    Costly hashes are computed one at a time, which bounds their memory.
    """

    def __init__(self) -> None:
        self._cheap = ThreadPoolExecutor(1, "passwords")
        self._costly = ThreadPoolExecutor(1, "costly-passwords")

    async def accepts(self, hashed: str, password: bytes, is_wanted: Callable[[], bool]) -> bool | None:
        """Check `password` against the hash `hashed` in a worker thread, and return whether it matches.

        Returns None without checking if `is_wanted` returns False when the check is about to start.
        """
        return await asyncio.get_running_loop().run_in_executor(
            self._costly if is_costly(hashed) else self._cheap,
            lambda: verify_password(hashed, password) if is_wanted() else None,
        )
