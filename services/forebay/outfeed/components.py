"""A record that bundles the parts of a running outfeed, such as its storage, masterfeed and peers."""

from dataclasses import dataclass

from forebay.outfeed.article_storage import ArticleStorage
from forebay.outfeed.masterfeed import Masterfeed
from forebay.outfeed.peer_manager import PeerManager
from forebay.spill import Spill


@dataclass(frozen=True)
class OutfeedComponents:
    """The objects that exist once the service has a valid configuration."""

    storage: ArticleStorage
    masterfeed: Masterfeed
    spill: Spill
    peers: PeerManager
