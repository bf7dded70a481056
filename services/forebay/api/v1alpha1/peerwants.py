"""Article filters of a Peerfeed: newsgroups, distributions, article types, originators and hash ranges."""

from enum import StrEnum
from typing import Annotated, ClassVar

from pydantic import Field

from forebay.api.model import Items, Model
from forebay.api.rules import NotAbove, Rule, SomePositive
from forebay.api.v1alpha1.metadata import BLANKS
from forebay.api.values import Flag, Text, Whole

Pattern = Annotated[
    str,
    Text(
        # The alternatives must not overlap, or a long input could backtrack exponentially.
        rf"^[!@]?(\\[^{BLANKS}]|\[\^?(\]|[^\]{BLANKS},^])[^\]{BLANKS},]*\]|[^{BLANKS},\\\[!@])+$",
        "one pattern per item, with balanced brackets, e.g. misc.*, !misc.jobs or @*.binaries",
        longest=512,
    ),
]
Distribution = Annotated[str, Text(rf"^!?[^{BLANKS},!@/]+$", "one distribution per item, e.g. world or !local")]
ArticleType = Annotated[
    str,
    Text(
        r"^!?(all|approved|binary|base64|binhex|cancel|control|html|mime|multipart|partial|pgp|postscript|text|uuencode|yenc)$",
        "all, text, binary, yenc, uuencode, base64, binhex, mime, multipart, partial, html, pgp, postscript, control, "
        "cancel or approved, with an optional ! prefix to exclude it",
    ),
]
PathIdentity = Annotated[str, Text(r"^[0-9A-Za-z._:-]+$", "a path identity, e.g. news.example.com")]


class Originators(Model):
    """Filter on the site that injected an article: the first word of Injection-Info, or else of X-Trace."""

    rules: ClassVar[tuple[Rule, ...]] = (SomePositive("patterns"),)

    patterns: Annotated[Items[Pattern], Field(min_length=1)]
    """Uwildmat patterns matched against the first word of the Injection-Info header, or else of X-Trace.

    The last match decides, and the prefix `!` or `@` excludes.
    """
    unnamed: Flag = False
    """Whether to also send articles that name no originator."""


class HashMethod(StrEnum):
    """Hash function applied to a message-id."""

    MD5 = "md5"
    """32 bits of the MD5 digest."""
    SUM = "sum"
    """The sum of the bytes, as used by old servers. It distributes articles unevenly."""


class HashShare(Model):
    """A share of articles: those for which `hash(message-id) % modulus + 1` is between `first` and `last`."""

    rules: ClassVar[tuple[Rule, ...]] = (NotAbove("first", "last"), NotAbove("last", "modulus"))

    first: Annotated[int, Whole(1, 1_000_000, "")]
    """First bucket of the range. An article's bucket is its message-id hash modulo `modulus`, plus one."""
    last: Annotated[int, Whole(1, 1_000_000, "")]
    """Last bucket of the range, inclusive."""
    modulus: Annotated[int, Whole(1, 1_000_000, "")]
    """Total number of buckets."""
    offset: Annotated[int, Whole(0, 12, "bytes")] = 0
    """Byte offset of the 32 bits taken from the MD5 digest, counted from the least significant end."""
    method: HashMethod = HashMethod.MD5
    """Hash function.

    `md5` uses 32 bits of the message-id's MD5 digest. `sum` adds its bytes, which distributes unevenly; use it only to
    split a feed with old servers.
    """


class HashRange(HashShare):
    """One or more shares of articles, selected by message-id hash."""

    further: Annotated[Items[HashShare], Field(max_length=50)] = ()
    """Additional shares to send to the peer."""
