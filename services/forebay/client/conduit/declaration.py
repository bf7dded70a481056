"""Defines `Declaration`, with which an application withdraws something that its embedded node has declared.

Examples are a resource (a URI with a numeric ID) and a liveliness token.
"""

from collections.abc import Callable


class Declaration:
    """A handle for something that a conduit node has announced to its peers, such as a resource.

    The announcement stays in effect until this handle or the node is closed.
    """

    def __init__(self, rid: int, withdraw: Callable[[], None]) -> None:
        self.rid = rid
        """The resource ID to publish or subscribe with. For a liveliness token, it is the token's numeric ID."""
        self._withdraw: Callable[[], None] | None = withdraw

    def close(self) -> None:
        """Withdraw the declaration. Further calls do nothing."""
        withdraw, self._withdraw = self._withdraw, None
        if withdraw:
            withdraw()
