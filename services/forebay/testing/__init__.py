"""A real, temporary Store for the tests of an application. `forebay.testing.plugin` offers it as a pytest fixture."""

from forebay.testing.temporary_store import StoreStartError, TemporaryStore

__all__ = ["StoreStartError", "TemporaryStore"]
