"""Counts the replies with which a peer declines articles, grouped by normalized text."""

import re
from collections import Counter
from collections.abc import Iterator
from typing import NamedTuple

from forebay.outfeed.sending.feed import Outcome

COUNTED = (Outcome.REFUSED, Outcome.REJECTED, Outcome.DEFERRED, Outcome.FAILED)
"""Outcomes whose replies are counted."""
MAX_TEXTS = 40
"""Maximum number of different reply texts that are counted separately for one peer.

Replies with further texts are counted together as `OTHER`.
"""
MAX_TEXT_LENGTH = 120
OTHER = "other"

_MAX_REPLY_LENGTH = 400
_MESSAGE_ID = re.compile(r"<[^<>\s]+@[^<>\s]*>?")
_ADDRESS = re.compile(
    r"\[[0-9a-fA-F:.]*:[0-9a-fA-F:.]*\]|\b(?:\d{1,3}\.){3}\d{1,3}\b|\b[0-9a-fA-F]+(?::[0-9a-fA-F]*){3,}"
)
_HOST = re.compile(r"\b(?:[A-Za-z0-9](?:[A-Za-z0-9-]*[A-Za-z0-9])?\.)+[A-Za-z]{2,}\b(?!\.\*)")
_QUOTED = re.compile(r'"(?:([A-Za-z-]*)|[^"]*)"')
"""Matches a quoted string in a peer's reply.

If the string looks like a header name, group 1 captures it and it is kept. Other strings, such as newsgroup names, are
masked, so that similar replies are counted together.
"""
_NUMBER = re.compile(r"\d+")


class ReplyCount(NamedTuple):
    """One reply text from a peer, with its outcome and the number of articles that received it."""

    outcome: Outcome
    text: str
    """The reply with its variable parts masked, such as `439 too large: # octets`.

    It is `OTHER` for the replies that are not counted separately.
    """
    articles: int


def normalized(reply: str) -> str:
    """Return a peer's reply with its variable parts masked, so that similar replies can be counted together.

    Message IDs become `<id>`, quoted strings other than header names become `"..."`, host names and addresses become
    `host`, and numbers other than the reply code become `#`.
    """
    text = reply[:_MAX_REPLY_LENGTH]
    code, rest = (text[:3], text[3:]) if text[:3].isdigit() else ("", text)
    rest = _MESSAGE_ID.sub("<id>", rest)
    rest = _QUOTED.sub(lambda quoted: quoted[0] if quoted[1] else '"..."', rest)
    rest = _HOST.sub("host", _ADDRESS.sub("host", rest))
    return " ".join((code + _NUMBER.sub("#", rest)).split())[:MAX_TEXT_LENGTH]


class ReplyCounter:
    """One peer's reply counts since startup."""

    def __init__(self) -> None:
        self._counts: Counter[tuple[Outcome, str]] = Counter()
        self._others: Counter[Outcome] = Counter()

    def __iter__(self) -> Iterator[ReplyCount]:
        """Yield the count of each reply text, most frequent first.

        Then yield, for each outcome, the total of the replies that were not counted separately, with the text `OTHER`.
        """
        for (outcome, text), articles in self._counts.most_common():
            yield ReplyCount(outcome, text, articles)
        for outcome, articles in self._others.most_common():
            yield ReplyCount(outcome, OTHER, articles)

    def add(self, outcome: Outcome, reply: str, articles: int) -> None:
        """Count articles that received a reply."""
        if outcome not in COUNTED:
            return
        key = outcome, normalized(reply)
        if key in self._counts or len(self._counts) < MAX_TEXTS:
            self._counts[key] += articles
        else:
            self._others[outcome] += articles
