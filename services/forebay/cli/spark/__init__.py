"""The `forebay spark` commands."""
