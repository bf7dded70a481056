"""Splits the results of gRPC list calls into pages.

A page token holds the sort key of the last entry returned. Paging therefore still works if entries are added or removed
between calls.
"""

import base64
import heapq
import json
import secrets
from itertools import takewhile
from typing import NamedTuple, Protocol

from google.protobuf.message import Message

from forebay.common.errors import AbortedError, invalid_field
from forebay.common.turns import map_in_turns
from forebay.runtime.grpc.response_size import BATCH_BYTES, batches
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


async def cut_page[E, M: Message](listing: Listing[E, M], request: PageRequest, offset: int = 0) -> Page[M]:
    """Return the page of `listing` that `request` asks for, shortened if necessary to fit in one response.

    Other tasks can run in between, and entries that they remove may be left out. Raises `InvalidArgumentError` for an
    invalid token, and `AbortedError` for one that has expired.
    """
    wanted, has_more = _select(listing, request, offset)
    described: list[E] = []
    size = 0

    def describe(entry: E) -> M:
        nonlocal size
        described.append(entry)
        size += (description := listing.describe(entry)).ByteSize()
        return description

    remaining = takewhile(lambda _: size <= BATCH_BYTES, filter(listing.exists, wanted))
    page = next(batches(await map_in_turns(describe, remaining)))
    is_cut = len(page) < len(described) or (size > BATCH_BYTES and described[-1] is not wanted[-1])
    if not (is_cut or has_more):
        return Page(page)
    last = described[len(page) - 1] if is_cut else wanted[-1]
    token = _write_token(type(request).__name__, _process_of(listing), listing.key(last))
    return Page(page, token, 0 if request.page_token else offset + len(page))


def _select[E, M](listing: Listing[E, M], request: PageRequest, offset: int) -> tuple[list[E], bool]:
    """Return the entries that a request asks for, and whether further ones follow."""
    size = min(request.page_size or MAX_PAGE_SIZE, MAX_PAGE_SIZE)
    entries = listing.entries
    if request.page_token:
        if offset:
            raise invalid_field("offset", "cannot be combined with page_token: omit it")
        last = _read_token(request.page_token, type(request).__name__, _process_of(listing))
        try:
            entries = [entry for entry in entries if listing.key(entry) > last]
        except TypeError:
            raise invalid_field("page_token", _FOREIGN) from None
    candidates = heapq.nsmallest(offset + size + 1, entries, key=listing.key)[offset:]
    return candidates[:size], len(candidates) > size


def _process_of[E, M](listing: Listing[E, M]) -> str:
    return "" if listing.portable else _THIS_PROCESS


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
