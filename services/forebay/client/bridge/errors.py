"""Errors raised by the conduit-to-zenoh bridge, in addition to those of an embedded node."""

from forebay.common.errors import ForebayError


class BridgeError(ForebayError):
    """Base class of the bridge's errors."""


class BridgeSettingError(BridgeError):
    """A bridge or zenoh setting is invalid. The message names the setting and the valid values."""
