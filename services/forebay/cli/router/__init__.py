"""The `forebay router` commands."""
