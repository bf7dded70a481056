"""The Spark data sources `forebay.messages` and `forebay.spill`, built on the Python Data Source API."""

from importlib.util import find_spec

if not find_spec("forebay.msgstore"):
    raise ImportError(
        "these data sources read the files and backlogs of the services, which forebay-client lacks: install the "
        "package forebay instead, or read queues with the source forebay.store"
    )
