"""The outfeed service: accepts news articles once and fans them out to many peers over streaming NNTP."""

from forebay.outfeed.configuration import OutfeedEnvironment, Surroundings
from forebay.outfeed.service import OutfeedService

__all__ = ["OutfeedEnvironment", "OutfeedService", "Surroundings"]
