"""Renders templates, and loads the static files."""

import hashlib
import re
from importlib.resources import files
from typing import NamedTuple

import jinja2

from forebay.common.printable import printable_line, printable_text
from forebay.console.formats import format_number
from forebay.console.pages import subject
from forebay.console.topology import HEIGHT, WIDTH
from forebay.console.urls import item_url, list_url

_TYPES = {"css": "text/css", "js": "text/javascript", "svg": "image/svg+xml"}
_FILES = {
    "forebay.runtime": ("templates/theme.css",),
    "forebay.console": (
        *("static/console.css", "static/console.js", "static/charts.js", "static/icon.svg"),
        *("static/vendor/uPlot.min.css", "static/vendor/uPlot.iife.min.js", "static/vendor/idiomorph.min.js"),
    ),
}


class Asset(NamedTuple):
    """A static file."""

    content: bytes
    content_type: str
    url: str
    """The file's URL, which includes a digest of the content so that browsers can cache it."""


def load_assets() -> dict[str, Asset]:
    """Return the static files by name. No other file is ever served."""
    assets = {}
    for package, paths in _FILES.items():
        for path in paths:
            name, content = path.rpartition("/")[2], files(package).joinpath(path).read_bytes()
            url = f"/static/{name}?v={hashlib.sha256(content).hexdigest()[:12]}"
            assets[name] = Asset(content, _TYPES[name.rpartition(".")[2]], url)
    return assets


def make_environment() -> jinja2.Environment:
    """Return the console's Jinja2 template environment, which escapes HTML and control characters in text."""
    environment = jinja2.Environment(
        loader=jinja2.PackageLoader("forebay.console"),
        autoescape=True,
        undefined=jinja2.StrictUndefined,
        trim_blocks=True,
        lstrip_blocks=True,
        auto_reload=False,
        finalize=lambda value: printable_text(value) if type(value) is str else value,
    )
    environment.filters |= {"number": format_number, "line": printable_line, "type": lambda value: type(value).__name__}
    environment.filters["code_spans"] = lambda text: re.split(r"`([^`]+)`", text)
    environment.globals |= {"item_url": item_url, "list_url": list_url, "subject": subject, "box_size": (WIDTH, HEIGHT)}
    return environment
