"""Real, temporary services for the tests of an application. `forebay.testing.plugin` offers them as pytest fixtures."""

from forebay.testing.errors import StartError, StoreStartError
from forebay.testing.temporary_services import TemporaryServices
from forebay.testing.temporary_store import TemporaryStore

__all__ = ["StartError", "StoreStartError", "TemporaryServices", "TemporaryStore"]
