"""Former location of `with_options`."""

from forebay.spill.address import with_options

__all__ = ["with_options"]
