"""Chromium, driven by Playwright."""

import shutil
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

from playwright.async_api import Browser, async_playwright

from support.common.prerequisites import missing


@asynccontextmanager
async def run_chromium() -> AsyncIterator[Browser]:
    """Start a browser that can reach nothing but 127.0.0.1."""
    if not (program := shutil.which("chromium")):
        missing("chromium is not installed")
    arguments = ["--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1", "--disable-gpu", "--disable-quic"]
    async with (
        async_playwright() as playwright,
        await playwright.chromium.launch(executable_path=program, args=arguments) as browser,
    ):
        yield browser
