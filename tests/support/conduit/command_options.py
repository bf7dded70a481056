"""Typical options of the commands that publish and subscribe."""

from forebay.cli.conduit.choices import ModeChoice
from forebay.cli.conduit.publish import PublishOptions
from forebay.cli.conduit.subscribe import SubscribeOptions

PUB = PublishOptions("/a", None, 0, None, None, False, 0, False, 10.0)
SUB = SubscribeOptions("/a", 1, 0, ModeChoice.PUSH, None)
