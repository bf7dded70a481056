"""Builds the console's URLs."""

from urllib.parse import quote, urlencode

from forebay.console.source import Ref


def list_url(kind: str) -> str:
    """Return the URL of the console page that lists all objects of one kind, such as all queues."""
    return f"/r/{kind}"


def item_url(ref: Ref, action: str = "", **query: object) -> str:
    """Return the URL of an item's page, or of one of its actions."""
    path = "/".join(quote(part, safe=":") for part in (*ref, action) if part)
    return f"/r/{path}?{urlencode(query)}" if query else f"/r/{path}"
