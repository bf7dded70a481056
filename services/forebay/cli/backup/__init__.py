"""The `forebay backup` and `forebay restore` commands."""
