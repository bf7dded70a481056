"""Defines `AddressedArticle`: a Usenet article that is sent to named peers, regardless of their feed rules."""

from collections.abc import Iterable
from typing import Self

from forebay.common.misuse import refuse_text


class AddressedArticle(bytes):
    """A Usenet article that `OutfeedClient.offer` queues for the named peers.

    The peers' feed rules and the outfeed's check for duplicate articles do not apply to it.

    Args:
        content: The article, with CRLF line endings and no dot-stuffing.
        peers: Peerfeed names. At least one is required.

    Raises:
        ValueError: `peers` is empty or a single string.
    """

    peers: tuple[str, ...]

    def __new__(cls, content: bytes, peers: Iterable[str]) -> Self:  # noqa: D102
        article = super().__new__(cls, refuse_text("content", content))
        article.peers = tuple(peers)
        if not article.peers or isinstance(peers, str):
            raise ValueError("peers must be a list of at least one Peerfeed name")
        return article

    def __getnewargs__(self) -> tuple[bytes, tuple[str, ...]]:  # type: ignore[override]
        return bytes(self), self.peers
