from importlib import import_module

import forebay.client


def test_client_package_exports_are_sorted_and_defined():
    assert forebay.client.__all__ == sorted(forebay.client.__all__)
    assert all(hasattr(forebay.client, name) for name in forebay.client.__all__)


def test_all_errors_catches_every_exported_error():
    packages = ["", ".bridge", ".conduit", ".conduitservice", ".router"]
    modules = [import_module(f"forebay.client{each}") for each in packages]
    exports = [getattr(module, name) for module in modules for name in module.__all__]
    errors = [each for each in exports if isinstance(each, type) and issubclass(each, Exception)]
    assert len(errors) > 50
    assert [each for each in errors if not issubclass(each, forebay.client.ALL_ERRORS)] == []
    timeouts = {each.__name__ for each in errors if issubclass(each, forebay.client.TIMEOUT_ERRORS)}
    assert timeouts == {"DeadlineExceededError", "ExpiredError", "NoReplyError", "OutcomeUnknownError"}
    assert issubclass(TimeoutError, forebay.client.TIMEOUT_ERRORS)
