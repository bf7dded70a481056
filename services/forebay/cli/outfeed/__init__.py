"""`forebay outfeed` and `forebay top`."""
