"""Defines `OutfeedComponents`, which gives access to the storage, intake and peers of a running outfeed."""

from dataclasses import dataclass

from forebay.outfeed.article_storage import ArticleStorage
from forebay.outfeed.masterfeed import Masterfeed
from forebay.outfeed.peer_manager import PeerManager
from forebay.spill import Spill


@dataclass(frozen=True)
class OutfeedComponents:
    """The storage, article intake, Spill client and peers of an outfeed that has a valid configuration."""

    storage: ArticleStorage
    masterfeed: Masterfeed
    spill: Spill
    peers: PeerManager
