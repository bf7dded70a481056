"""The `forebay announcer` command group."""
