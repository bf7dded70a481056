"""Applies the query parameters that sort, filter and page a listing, and that select columns. No I/O."""

import math
from collections.abc import Mapping
from typing import Any

from forebay.common.errors import InvalidArgumentError, invalid_field
from forebay.store.access.patterns import compile_once
from forebay.store.management.routes import Json, flag

PAGE_SIZE, MAX_PAGE_SIZE = 100, 500
MAX_COLUMNS = 64
_ABSENT = object()


def shaped(value: Any, query: Mapping[str, str]) -> object:
    """Sort, filter and page a result, and select its columns, as a query asks. Raises `InvalidArgumentError`."""
    if not isinstance(value, list):
        return with_columns([value], query)[0]
    if "page" not in query:
        return with_columns(_sorted(value, query), query)
    page = page_of(value, query)
    return page | {"items": with_columns(page["items"], query)}


def with_columns(items: list[Json], query: Mapping[str, str]) -> list[Json]:
    """Return the columns of `items` that a query selects. Raises `InvalidArgumentError`."""
    columns = [name.split(".") for name in query["columns"].split(",")] if "columns" in query else []
    if len(columns) > MAX_COLUMNS:
        raise invalid_field("columns", f"has {len(columns)} names: use at most {MAX_COLUMNS}")
    return [_select(item, columns) for item in items]


def page_of(items: list[Json], query: Mapping[str, str]) -> Json:
    """Sort and filter `items`, and return the page that a query asks for. Raises `InvalidArgumentError`."""
    items = _sorted(items, query)
    try:
        return _page(items, query)
    except ValueError as error:
        raise InvalidArgumentError(f"page, page_size or name is invalid: {error}") from None


def _sorted(items: list[Json], query: Mapping[str, str]) -> list[Json]:
    if "sort" in query:
        path = query["sort"].split(".")
        items = sorted(items, key=lambda item: _order(_lookup(item, path)))
    return items[::-1] if flag(query, "sort_reverse") else items


def _page(listed: list[Json], query: Mapping[str, str]) -> Json:
    page = int(query["page"])
    size = int(query.get("page_size", PAGE_SIZE))
    text = query.get("name", "")
    if page < 1 or not 1 <= size <= MAX_PAGE_SIZE:
        raise ValueError(f"pages start at 1, and have 1 to {MAX_PAGE_SIZE} items")
    if query.get("use_regex") == "true":
        pattern = compile_once(f"(?i){text}")
        found = [item for item in listed if pattern.search(item.get("name", "").encode())]
    else:
        found = [item for item in listed if text.lower() in item.get("name", "").lower()]
    items = found[(page - 1) * size : page * size]
    counts = {"item_count": len(items), "filtered_count": len(found), "total_count": len(listed)}
    return {"items": items, "page": page, "page_size": size, "page_count": math.ceil(len(found) / size), **counts}


def _lookup(value: object, path: list[str]) -> object:
    for name in path:
        if not isinstance(value, dict):
            return _ABSENT
        value = value.get(name, _ABSENT)
    return value


def _order(value: object) -> tuple[float, str]:
    return (value, "") if isinstance(value, int | float) else (-1, value if isinstance(value, str) else "")


def _select(item: Json, columns: list[list[str]]) -> Json:
    selected: Json = {}
    for path in columns:
        if (value := _lookup(item, path)) is not _ABSENT:
            parent = selected
            for name in path[:-1]:
                parent = parent.setdefault(name, {})
            parent[path[-1]] = value
    return selected if columns else item
