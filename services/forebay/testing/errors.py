"""The errors of temporary services."""

from forebay.runtime.errors import ForebayError


class StartError(ForebayError):
    """Temporary services did not start. The message names the missing part, or has their output."""


class StoreStartError(ForebayError):
    """A temporary Store did not start. The message has its output, which names any invalid field."""
