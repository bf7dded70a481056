"""The `forebay losses` commands."""
