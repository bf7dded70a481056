"""The outfeed's `/status` page."""
