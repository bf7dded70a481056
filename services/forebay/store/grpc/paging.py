"""Splits the results of gRPC list calls into pages.

A page token holds the sort key of the last entry returned. Paging therefore still works if entries are added or removed
between calls.
"""

import base64
import heapq
import json
import secrets
from typing import NamedTuple, Protocol

from google.protobuf.message import Message

from forebay.runtime.errors import AbortedError, invalid_field
from forebay.runtime.grpc.response_size import batches
from forebay.store.broker.listing import Key, Listing

MAX_PAGE_SIZE = 5000
_THIS_PROCESS = secrets.token_hex(8)
_FOREIGN = "is not from this listing: pass the next_page_token of the previous page, or none"


class PageRequest(Protocol):
    """The paging fields that gRPC list requests have in common."""

    page_size: int
    page_token: str


class Page[M](NamedTuple):
    """One page of a listing: its entries, and the token and offset of the next page.

    The offset is 0 on the last page, and on a page that was requested by token.
    """

    entries: list[M]
    next_token: str = ""
    next_offset: int = 0


def cut_page[E, M: Message](listing: Listing[E, M], request: PageRequest, offset: int = 0) -> Page[M]:
    """Return the page of `listing` that `request` asks for, shortened if necessary to fit in one response.

    Raises `InvalidArgumentError` for an invalid token, and `AbortedError` for one that has expired.
    """
    size = min(request.page_size or MAX_PAGE_SIZE, MAX_PAGE_SIZE)
    kind = type(request).__name__
    process = "" if listing.portable else _THIS_PROCESS
    entries = listing.entries
    if request.page_token:
        if offset:
            raise invalid_field("offset", "cannot be combined with page_token: omit it")
        last = _read_token(request.page_token, kind, process)
        try:
            entries = [entry for entry in entries if listing.key(entry) > last]
        except TypeError:
            raise invalid_field("page_token", _FOREIGN) from None
    candidates = heapq.nsmallest(offset + size + 1, entries, key=listing.key)[offset:]
    page = next(batches(map(listing.describe, candidates[:size])))
    if len(page) == len(candidates):
        return Page(page)
    token = _write_token(kind, process, listing.key(candidates[len(page) - 1]))
    return Page(page, token, 0 if request.page_token else offset + len(page))


def _write_token(kind: str, process: str, key: Key) -> str:
    return base64.urlsafe_b64encode(json.dumps([kind, process, *key]).encode()).decode()


def _read_token(token: str, kind: str, process: str) -> Key:
    try:
        own_kind, own_process, *key = json.loads(base64.urlsafe_b64decode(token))
    except ValueError, TypeError, RecursionError:
        raise invalid_field("page_token", _FOREIGN) from None
    if own_kind != kind:
        raise invalid_field("page_token", _FOREIGN)
    if own_process != process:
        problem = "the page token is from before a restart or failover: list again from the first page"
        raise AbortedError(problem, reason="PAGE_TOKEN_EXPIRED")
    return tuple(key)
