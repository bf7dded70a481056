"""The `forebay conduit` commands."""
