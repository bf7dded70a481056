"""Checks the passwords of devices outside the event loop."""

import asyncio
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor

from forebay.api.password_file import is_costly, verify_password


class PasswordChecker:
    """Has its own threads, so that logins never delay the disk. Costly hashes take turns, which bounds their memory."""

    def __init__(self) -> None:
        self._cheap = ThreadPoolExecutor(1, "passwords")
        self._costly = ThreadPoolExecutor(1, "costly-passwords")

    async def accepts(self, hashed: str, password: bytes, is_wanted: Callable[[], bool]) -> bool | None:
        """Return whether a password is right, or None if nobody wanted the answer when its turn came."""
        return await asyncio.get_running_loop().run_in_executor(
            self._costly if is_costly(hashed) else self._cheap,
            lambda: verify_password(hashed, password) if is_wanted() else None,
        )
