"""Raises an error with installation advice on import, unless the full `forebay` package is installed.

A data source that needs the full package imports this module before any other.
"""

from importlib.util import find_spec

if not find_spec("forebay.msgstore"):
    raise ImportError(
        "this data source reads the files or backlogs of the services, which forebay-client cannot: install the "
        "package forebay instead, or read queues with the source forebay.store"
    )
