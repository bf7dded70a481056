"""The errors of temporary services."""

from forebay.common.errors import ForebayError


class StartError(ForebayError):
    """The temporary services for a test failed to start.

    The message says what is missing, or includes the services' output.
    """


class StoreStartError(ForebayError):
    """A temporary Store did not start. The message has its output, which names any invalid field."""
