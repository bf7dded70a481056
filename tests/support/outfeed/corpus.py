"""Bulk articles for tests: the Debian changelogs of this machine, and synthetic ones of a wanted size.

The changelogs below /usr/share/doc give thousands of real texts of natural sizes. Every entry becomes one article whose
message-id depends only on its text, so two runs on one machine offer the same articles.
"""

import gzip
import itertools
import random
import re
import time
from collections.abc import Iterator
from email.utils import formatdate
from functools import cache
from hashlib import blake2b
from pathlib import Path

from support.outfeed.articles import Article

DOC_DIRECTORY = Path("/usr/share/doc")
MAX_BODY = 900_000

ENTRY = re.compile(
    rb"^(?P<package>[a-z0-9][a-z0-9+.-]*) \((?P<version>[^\s()]+)\) [^\n]*;[^\n]*\n"
    rb"(?P<changes>(?:(?! -- |[a-z0-9]).*\n)+)"
    rb" -- (?P<name>[^<\n]*) <(?P<address>[^>\n]*)>  ?(?:\w{3}, )?(?P<date>\d{1,2} \w{3} (?:19|20)\d\d "
    rb"\d\d:\d\d:\d\d [+-]\d{4})[ \t]*$",
    re.MULTILINE,
)
UNSAFE = re.compile(rb"[^A-Za-z0-9.+~-]")
NOT_ATEXT = re.compile(rb"[^A-Za-z0-9 .'-]")
CONTROLS = re.compile(rb"[\x00-\x08\x0b-\x1f\x7f]")


def articles(count: int) -> Iterator[Article]:
    """Yield `count` articles with distinct message-ids, the same at every call.

    A machine with fewer entries gives each again as a further revision, with an id of its own; one that keeps no
    documentation at all, as slim containers do, gives synthetic articles.
    """
    yielded = 0
    for revision in itertools.count():
        before = yielded
        for article in itertools.islice(entries(revision), count - yielded):
            yielded += 1
            yield article
        if yielded == count:
            return
        if yielded == before:
            yield from synthetic(count, 1000)
            return


def entries(revision: int = 0) -> Iterator[Article]:
    """Yield one article per changelog entry, in a fixed order."""
    seen: set[bytes] = set()
    for path in changelogs():
        for entry in ENTRY.finditer(gzip.decompress(path.read_bytes())):
            article = article_of(entry, revision)
            if article.message_id not in seen:
                seen.add(article.message_id)
                yield article


@cache
def changelogs() -> tuple[Path, ...]:
    """Return each compressed package changelog once, skipping symlinked documentation directories."""
    directories = sorted(directory for directory in DOC_DIRECTORY.iterdir() if not directory.is_symlink())
    found = (directory / name for directory in directories for name in ("changelog.Debian.gz", "changelog.gz"))
    return tuple(path for path in found if path.is_file() and not path.is_symlink())


def article_of(entry: re.Match[bytes], revision: int = 0) -> Article:
    """Build the article of one changelog entry; its date is the entry's own."""
    package, version = entry["package"], entry["version"]
    digest = blake2b(entry[0], digest_size=8, salt=b"%d" % revision).hexdigest().encode()
    message_id = b"<%b.%b.%b@corpus.forebay.example>" % (package, UNSAFE.sub(b"_", version)[:60], digest)
    head = (
        b"Path: corpus.forebay.example!not-for-mail",
        b'From: "%b" <%b@corpus.forebay.example>' % (NOT_ATEXT.sub(b"?", entry["name"]).strip(), package),
        b"Newsgroups: " + (b"test.feed" if len(entry[0]) % 4 else b"test.feed,test.other"),
        b"Subject: %b (%b)" % (package, version),
        b"Date: " + entry["date"],
        b"Message-ID: " + message_id,
        b"MIME-Version: 1.0",
        b"Content-Type: text/plain; charset=utf-8",
        b"Content-Transfer-Encoding: 8bit",
    )
    return Article(message_id, b"\r\n".join(head) + b"\r\n\r\n" + body_of(entry["changes"]))


def body_of(text: bytes) -> bytes:
    """Strip control characters, split long lines (RFC 5322 allows 998 bytes) and end every line with CRLF."""
    lines = (
        line[start : start + 990]
        for line in CONTROLS.sub(b"", text[:MAX_BODY]).strip(b"\n").split(b"\n")
        for start in range(0, max(len(line), 1), 990)
    )
    return b"\r\n".join(lines) + b"\r\n"


def recent(count: int, size: int) -> Iterator[Article]:
    """Yield synthetic articles whose dates are spread over the last hour, as in a live feed."""
    now = time.time()
    dates = [b"%b +0000" % formatdate(now - age)[:-6].encode() for age in range(3600)]
    for (message_id, content), date in zip(synthetic(count, size), itertools.cycle(dates)):
        yield Article(message_id, content.replace(b"Wed, 1 Jan 2025 00:00:00 +0000", date, 1))


def varied(count: int, size: int) -> Iterator[Article]:
    """Yield current articles of about `size` bytes with the headers of a real text feed, which defeat most caches.

    Each has 16 headers, its own Path of 4 to 15 sites, a date within the last day, and one of 5,000 newsgroups.
    """
    rng, now = random.Random(1), time.time()
    sites = [f"news{number}.site-{number * 7919 % 1000}.example" for number in range(400)]
    zones = {"+0000": 0, "-0000 (UTC)": 0, "+0100": 3600, "-0500": -18_000, "GMT": 0}
    line = "The quick water finds its own way past every stone that was laid in its bed.\r\n"
    for number in range(count):
        path, posted = rng.sample(sites, rng.randint(4, 15)), now - rng.randrange(86_400)
        zone, site = rng.choice(list(zones)), path[-1]
        message_id = f"<{rng.getrandbits(48):x}${number}@{site}>"
        references = [f"<{rng.getrandbits(64):x}@{each}>" for each in rng.sample(sites, rng.randint(1, 4))]
        headers = {
            "Path": "!".join([*path, ".POSTED", "not-for-mail"]),
            "From": f"Poster {rng.randrange(9999)} <poster{number}@{site}>",
            "Newsgroups": f"test.feed,test.topic{int(5000 * rng.random() ** 3)}",
            "Subject": f"Re: topic {rng.randrange(99_999)} and what follows from it",
            "Date": formatdate(posted + zones[zone])[:-5] + zone,
            "Organization": f"The users of {site}",
            "Lines": str(size // len(line)),
            "Message-ID": message_id,
            "References": "\r\n ".join(references),
            "MIME-Version": "1.0",
            "Content-Type": "text/plain; charset=UTF-8; format=flowed",
            "Content-Transfer-Encoding": "8bit",
            "Injection-Date": formatdate(posted + 2)[:-5] + "+0000 (UTC)",
            "Injection-Info": f'{site}; posting-host="{rng.getrandbits(128):x}";\r\n\tlogging-data="{number}"',
            "User-Agent": f"Newsreader/{rng.randrange(200)}.0",
            "Cancel-Lock": f"sha1:{rng.getrandbits(112):x}",
        }
        head = "".join(f"{name}: {value}\r\n" for name, value in headers.items())
        body = line * max(1, (size - len(head)) // len(line))
        yield Article(message_id.encode(), f"{head}\r\n{body}".encode())


def binaries(count: int, size: int) -> Iterator[Article]:
    """Yield `varied` articles whose bodies resemble yEnc: lines of 128 random bytes, some with a leading dot."""
    noise = random.Random(1).randbytes(size).translate(None, b"\0\r\n")
    body = b"".join(noise[start : start + 128] + b"\r\n" for start in range(0, size * 128 // 130 - 128, 128))
    for message_id, content in varied(count, 0):
        yield Article(message_id, content + body)


def synthetic(count: int, size: int, start: int = 0) -> Iterator[Article]:
    """Yield `count` articles of exactly `size` bytes each (at least 400), numbered from `start`."""
    line = b"The quick water finds its own way past every stone that was laid in its bed.\r\n"
    for number in range(start, start + count):
        message_id = b"<synthetic.%d.%d@bench.forebay.example>" % (size, number)
        head = (
            b"Path: bench.forebay.example!not-for-mail\r\nFrom: bench@forebay.example\r\nNewsgroups: test.feed\r\n"
            b"Subject: article %d of %d octets\r\nDate: Wed, 1 Jan 2025 00:00:00 +0000\r\nMessage-ID: %b\r\n\r\n"
        ) % (number, size, message_id)
        body_size = size - len(head)
        rest = body_size % len(line)
        # Padding that would leave less than a line end borrows a whole line.
        padding = rest if rest >= 2 else rest + len(line)
        body = line * ((body_size - padding) // len(line)) + b"x" * (padding - 2) + b"\r\n"
        yield Article(message_id, head + body)
