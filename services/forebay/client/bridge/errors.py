"""Errors raised by the bridge, in addition to those of a node.

ForebayError
└── BridgeError
    └── BridgeSettingError    a bridge or zenoh setting is invalid
"""

from __future__ import annotations

from forebay.runtime import ForebayError


class BridgeError(ForebayError):
    """Base class of the bridge's errors."""


class BridgeSettingError(BridgeError):
    """A bridge or zenoh setting is invalid. The message names the setting and the valid values."""
