"""Fails with a remedy unless the package forebay is installed. A source that needs it imports this module first."""

from importlib.util import find_spec

if not find_spec("forebay.msgstore"):
    raise ImportError(
        "this data source reads the files or backlogs of the services, which forebay-client cannot: install the "
        "package forebay instead, or read queues with the source forebay.store"
    )
