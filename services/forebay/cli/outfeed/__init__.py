"""The `forebay outfeed` commands."""
