"""Tuples of exception classes, for use in `except` clauses.

Giving these exceptions a common base class instead could change which `except` clause catches them in an existing
program.
"""

from forebay.client.conduit.errors import ExpiredError
from forebay.common.errors import DeadlineExceededError, ForebayError
from forebay.protocols.conduit.errors import ConduitError
from forebay.protocols.router.endpoint.errors import NoReplyError

ALL_ERRORS = (ForebayError, ConduitError)
"""A tuple of exception classes that covers every error class that the clients export.

Use it as `except ALL_ERRORS`.
"""

TIMEOUT_ERRORS = (DeadlineExceededError, NoReplyError, ExpiredError, TimeoutError)
"""The exception classes for the clients' timeouts, for use as `except TIMEOUT_ERRORS`.

They include the `TimeoutError` of `asyncio.timeout`. A call that timed out may still have taken effect.
"""
