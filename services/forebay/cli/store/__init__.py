"""The `forebay store` commands."""
