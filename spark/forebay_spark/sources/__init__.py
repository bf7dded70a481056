"""The Spark data sources `forebay.messages`, `forebay.outcomes` and `forebay.spill`, written in Python."""
