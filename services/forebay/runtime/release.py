"""The version of the running code. Looking it up searches the installed packages, so that is done only once."""

from importlib.metadata import version

VERSION = version("forebay")
