"""The `forebay detached` commands."""
