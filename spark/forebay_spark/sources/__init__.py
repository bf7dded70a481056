"""The Spark data sources `forebay.messages` and `forebay.spill`, built on the Python Data Source API."""
