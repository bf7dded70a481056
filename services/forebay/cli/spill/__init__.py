"""The `forebay spill` commands."""
