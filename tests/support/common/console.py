"""A signed-in client of the web console that is not a browser."""

import html
import re
from contextlib import asynccontextmanager

import aiohttp
from yarl import URL

from support.common.eventually import eventually


def text_of(page):
    """Return the words of an HTML page."""
    return " ".join(html.unescape(re.sub(r"<[^>]*>", " ", page)).split())


class ConsoleClient:
    def __init__(self, session):
        self.session = session

    async def text(self, path):
        async with self.session.get(path) as response:
            return text_of(await response.text())

    async def sees(self, path, *phrases):
        """Wait until a page has all the phrases, and return its text."""

        async def check():
            text = await self.text(path)
            assert all(phrase in text for phrase in phrases), text
            return text

        return await eventually(check, every=0.25)

    async def submit(self, path, **fields):
        """Fill in the form of an action. Return the status and the text of the page that follows."""
        async with self.session.get(path) as response:
            page = await response.text()
        if response.status != 200:  # It has failed to count the messages.
            return response.status, text_of(page)
        hidden = dict(re.findall(r'name="(csrf|expected|ends|uid)" value="([^"]+)"', page))
        async with self.session.post(path, data=hidden | fields) as response:
            return response.status, text_of(await response.text())


@asynccontextmanager
async def console_session(url):
    """Sign in with the URL that a command printed."""
    async with aiohttp.ClientSession(URL(url).origin(), cookie_jar=aiohttp.CookieJar(unsafe=True)) as session:
        async with session.get(URL(url).relative(), allow_redirects=False) as response:
            assert response.status == 303
        yield ConsoleClient(session)
