"""The `forebay outfeed` and `forebay top` commands."""
