"""Tuples for `except`. A common base class would change which of a program's `except` clauses catches an error."""

from forebay.client.conduit.errors import ExpiredError
from forebay.protocols.conduit.errors import ConduitError
from forebay.protocols.router.endpoint.errors import NoReplyError
from forebay.runtime.errors import DeadlineExceededError, ForebayError

ALL_ERRORS = (ForebayError, ConduitError)
"""Catches every error class that the clients export: `except ALL_ERRORS`."""

TIMEOUT_ERRORS = (DeadlineExceededError, NoReplyError, ExpiredError, TimeoutError)
"""Catches every timeout, including that of `asyncio.timeout`. The call may still have taken effect."""
