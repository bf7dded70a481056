"""Enables the fixture `forebay_store`."""

pytest_plugins = ["forebay.testing.plugin"]
